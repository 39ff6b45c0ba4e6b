# SPDX-License-Identifier: Apache-2.0
"""Tests the CI jobs and accounts in a policy."""

import pytest

from quorumseal.frozen import replace
from quorumseal.messages.policy_changes import change_text
from quorumseal.messages.policy_summary import describe_policy
from quorumseal.policy.policy_diff import compare_policies
from quorumseal.policy.policy_file_reader import read_policy_config
from quorumseal.policy.policy_file_writer import write_policy_config
from quorumseal.policy.threshold_keys import check_threshold_keys
from quorumseal.statements.policy_settings import require_settings
from tests.harness.documents import names
from tests.harness.key_shares import with_threshold_keys
from tests.harness.oidc_issuer import FakeOidcIssuer
from tests.policy.harness import (
    FILE,
    apply_edit,
    error_of,
    first_proposal,
    org_from_file,
)

WITHOUT = FILE.replace('ci = ["managers"]', 'ci = ["jobs"]').replace(
    'requesters = ["managers"]', 'requesters = ["managers", "jobs"]'
)
WITH = WITHOUT + FakeOidcIssuer().policy_lines("rita", "ci")
JOB = (
    ".github/workflows/release.yml in github.com/acme/widget (repository ID 456789) can request releases of "
    "widget through ci, with a token from https://issuer.example (github)."
)
ACCOUNT = "rita has the account ID 583231 at github.com."


def differences(old: str, new: str) -> list[tuple[str, str, bool]]:
    was = first_proposal(old)
    now = first_proposal(new)
    assert was.root is not None
    found = compare_policies(was.root, was.policy, was.root, now.policy)
    return [(change.about, change_text(change), change.weakens) for change in found]


def test_ci_jobs_and_accounts_survive_a_policy_file_round_trip() -> None:
    more = WITH + 'pat = "7"\n[accounts."git.acme.example:8443"]\nrita = "7"\n'
    config = read_policy_config(
        more.replace("widget", "widget.js").replace("jobs.widget.js", 'jobs."widget.js"')
    )
    assert read_policy_config(write_policy_config(config)) == config
    assert len(config.settings.accounts or ()) == 3


def test_the_first_policy_summary_shows_ci_jobs_and_accounts() -> None:
    first = first_proposal(WITH)
    assert first.root is not None
    assert {("CI job", JOB), ("CI accounts", "At github.com, rita is 583231.")} <= {
        *describe_policy(first.root, first.policy)
    }


def test_adding_a_ci_job_or_account_is_marked_as_weakening() -> None:
    assert differences(WITHOUT, WITH) == [
        ("job", f"Add a trusted CI job: {JOB}", True),
        ("account", f"Add a trusted CI account: {ACCOUNT}", True),
    ]


@pytest.mark.parametrize(
    ("was", "now"),
    [
        ("[jobs.widget]", "[jobs.gadget]"),
        ('provider = "github"', 'provider = "gitlab"'),
        ("issuer.example", "evil.example"),
        ("acme/widget", "evil/widget"),
        ("456789", "456780"),
        ("release.yml", "ci.yml"),
        ('accounts."github.com"', 'accounts."gitlab.com"'),
        ('rita = "583231"', 'pat = "583231"'),
        ("583231", "666"),
    ],
)
def test_a_change_to_any_field_of_a_ci_job_or_account_appears_in_the_diff(was: str, now: str) -> None:
    gone, new = differences(WITH, WITH.replace(was, now))
    assert gone[1].startswith("Remove a trusted CI ")
    assert gone[2] is False
    assert new[2] is True


def test_removing_a_machine_signers_last_ci_job_is_marked_as_weakening() -> None:
    said = "ci", "Stop requiring a CI token for ci, although the coordinator has its key.", True
    assert differences(WITH, WITHOUT)[-1] == said


def test_removing_a_signer_also_removes_their_ci_account() -> None:
    org = org_from_file(WITH.replace('"managers", "jobs"', '"security", "jobs"'))
    apply_edit(org, remove=names("rita"))
    assert org.settings.accounts is None
    assert org.settings.job_machines == names("ci")


@pytest.mark.parametrize(
    ("was", "now", "why"),
    [
        ('ci = ["jobs"]', 'ci = ["jobs", "engineering"]', "its role engineering can do more"),
        ('veto = ["security"]', 'veto = ["jobs"]', "its role jobs can do more"),
        ("{ everyone = 2 }", "{ everyone = 2, jobs = 1 }", "its role jobs can do more"),
        ('duration = "2d"', 'requesters = ["jobs"]', "its role jobs can do more"),
        ("[root]", '[witnesses]\nmembers = ["alice", "ci"]\n[root]', "ci cannot be a witness"),
        ("engineering = 1, security = 1 }\nrequesters", "security = 1 }\nrequesters", "and release alone"),
        ('"managers", "jobs"', '"managers"', "No rule allows ci to request a release of widget"),
        ("[jobs.widget]", "[jobs.gizmo]", "No rule allows ci to request a release of gizmo"),
        ('machine = "ci"', 'machine = "rita"', "no such machine"),
        ('rita = "583231"', 'ci = "583231"', "no such person"),
        ('rita = "583231"', 'rita = "583231"\npat = "583231"', "2 people have the same account ID 583231"),
        ('rita = "583231"', 'rita = "Rita-at-Acme"', "an account must look like"),
        ('accounts."github.com"', 'accounts."https://github.com"', "an account must look like"),
        ("https://issuer.example", "http://issuer.example", "the issuer of the CI job"),
        ("https://issuer.example", "http://127.0.0.1.evil.example", "the issuer of the CI job"),
        ("https://issuer.example", "https://issuer.example@evil.example", "the issuer of the CI job"),
        ("https://issuer.example", "https://issuer.example/", "the issuer of the CI job"),
        ('provider = "github"', 'provider = "gitea"', "gitlab or forgejo"),
        ("release.yml", "release.yml asks for nothing", "the workflow of the CI job"),
        ('provider = "github"', 'provider = "github"\nbranch = "main"', "branch"),
        ('provider = "github"', "", "provider"),
    ],
)
def test_ambiguous_job_settings_or_a_job_signer_that_can_do_more_than_request_are_refused(
    was: str, now: str, why: str
) -> None:
    assert was in WITH
    assert why in error_of(lambda: first_proposal(WITH.replace(was, now)))


def test_a_jobs_machine_signer_cannot_hold_a_release_key_share() -> None:
    policy = first_proposal(WITH).policy

    def check(holders: str) -> None:
        proposed = replace(policy, **with_threshold_keys(require_settings(policy), widget=holders))
        check_threshold_keys("acme", policy, proposed)

    check("alice carol")
    assert "ci cannot hold a key share" in error_of(lambda: check("alice ci"))


def with_prefix(prefix: str, product: str = "widget") -> str:
    return f"{WITH}[tag_prefixes]\n{product} = '{prefix}'\n"


@pytest.mark.parametrize("prefix", ["", "widget-v", "tools/widget.js/v", "@acme/widget@"])
def test_a_tag_prefix_is_saved_and_shown_and_applies_to_one_product(prefix: str) -> None:
    file = with_prefix(prefix)
    config = read_policy_config(file)
    assert read_policy_config(write_policy_config(config)) == config
    assert config.settings.tag_of("widget", "2.1") == f"{prefix}2.1"
    assert config.settings.tag_of("gadget", "2.1") == "v2.1"

    start = "Change the Git tag prefix of widget"
    assert differences(WITH, file) == [("widget", f'{start} from "v" to "{prefix}".', True)]
    assert differences(file, WITH) == [("widget", f'{start} from "{prefix}" to "v".', True)]


@pytest.mark.parametrize(
    "prefix", [*(f"v{character}" for character in '*?+[!$`"}\\ #:é'), "-v", "/v", "1", "a..b", "v" * 81]
)
def test_a_tag_prefix_that_a_shell_a_glob_or_git_would_interpret_is_refused(prefix: str) -> None:
    assert "the tag prefix of widget must look like" in error_of(lambda: first_proposal(with_prefix(prefix)))


def test_a_tag_prefix_of_an_unknown_product_is_refused() -> None:
    assert "no such product" in error_of(lambda: first_proposal(with_prefix("w", "gizmo")))


SHARED_REPOSITORY = '[sources]\ngadget = "github.com/Acme/Widget@refs/tags/*"\n'


@pytest.mark.parametrize("prefix", ["", "v2-", "viewer-v"])
def test_overlapping_tag_prefixes_are_refused_only_within_one_repository(prefix: str) -> None:
    file = with_prefix(prefix) + SHARED_REPOSITORY
    assert "could mean either" in error_of(lambda: first_proposal(file))
    first_proposal(file.replace("Acme/Widget", "acme/gadget"))


@pytest.mark.parametrize("prefix", ["v", "widget-v"])
def test_products_of_one_repository_can_have_equal_or_unrelated_tag_prefixes(prefix: str) -> None:
    policy = first_proposal(with_prefix(prefix) + SHARED_REPOSITORY).policy
    assert require_settings(policy).tag_prefix_of("widget") == prefix
