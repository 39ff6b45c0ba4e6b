# SPDX-License-Identifier: Apache-2.0
"""The short summary of a first policy omits only what equals the defaults of the signer's own program."""

from contextlib import suppress
from datetime import timedelta
from typing import Any

import pytest

from quorumseal.errors import QuorumsealError
from quorumseal.frozen import replace
from quorumseal.messages.first_policy import describe_first_policy
from quorumseal.policy.bootstrap import draft_first_policy, write_suggested_policy
from quorumseal.policy.defaults import add_holders, suggest_policy_config
from quorumseal.policy.policy_file_writer import write_policy_config
from quorumseal.policy.proposal_checks import check_first_policy
from quorumseal.policy.threshold_keys import holder_machines_of
from quorumseal.proofs.strict_json.values import digest_of
from quorumseal.rules.proposals import Proposal
from quorumseal.statements.policy_settings import (
    CiAccount,
    PolicySettings,
    SourceRepository,
    TagPrefix,
    Target,
    TrustedCiJob,
    require_settings,
)
from signer_agent.organization.screens import draw_first_policy
from tests.harness.documents import START, names
from tests.harness.key_shares import threshold_key
from tests.harness.keys import key
from tests.policy.harness import enrollment, with_policy
from tests.policy.mutants import mutated
from tests.terminal.harness import render

THREE = {"alice": {"engineering"}, "bob": {"security"}, "carol": {"release"}}
TWELVE = {"alice": {"engineering"}} | {
    f"person{number}": {("security", "release", "engineering")[number % 3]} for number in range(11)
}
JOB = TrustedCiJob(
    product="widget",
    machine="ci",
    provider="github",
    issuer="https://token.actions.githubusercontent.com",
    repository="github.com/acme/widget",
    repository_id="456789",
    workflow=".github/workflows/release.yml",
)
TARGET = Target(name="pypi", product="widget", files=("*.whl",), publisher="publisher", break_glass=True)
ACCOUNT = CiAccount(host="github.com", name="alice", number="583231")
PIPELINE = PolicySettings(jobs=(JOB,), accounts=(ACCOUNT,), targets=(TARGET,))
DIGEST = digest_of(b"other")
OTHER_SETTINGS: dict[str, list[Any]] = {
    "agents": [()],
    "deadline": [timedelta(days=3)],
    "max_extensions": [99],
    "veto_window": [timedelta(0), timedelta(minutes=10, seconds=1)],
    "report_within": [timedelta(days=300)],
    "break_glass_per_quarter": [999],
    "unblocks": [frozenset({DIGEST})],
    "demo": [True],
    "sources": [(SourceRepository(product="widget", repository="github.com/mallory/widget"),)],
    "tag_prefixes": [(TagPrefix(product="widget", prefix=prefix),) for prefix in ("", "test-")],
    "threshold_keys": [(threshold_key("alice bob"),)],
    "jobs": [
        (replace(JOB, **change),)
        for change in (
            {"provider": "gitlab"},
            {"issuer": "https://mallory.example"},
            {"repository": "github.com/mallory/widget"},
            {"repository_id": "1"},
            {"workflow": "other.yml"},
        )
    ],
    "accounts": [(replace(ACCOUNT, number="1"),), (ACCOUNT, replace(ACCOUNT, name="bob", number="1"))],
    "targets": [
        (replace(TARGET, **change),)
        for change in (
            {"break_glass": None},
            {"manual": True},
            {"location": "pypi:other https://pypi.acme.example/simple"},
            {"files": ("*",)},
        )
    ],
    "status_url": ["https://mallory.example/status.json"],
    "shipped": [DIGEST],
    "seal": [DIGEST],
    "blocks": [frozenset({DIGEST})],
    "discarded": [frozenset({"widget@1.0"})],
}


def default_proposal(people: dict[str, set[str]], settings: PolicySettings, **changes: Any) -> Proposal:
    config = replace(suggest_policy_config("acme", ["widget"], people, settings), **changes)
    enrollments = [*map(enrollment, config.roles_of)]
    file = write_policy_config(config)
    return draft_first_policy(file, enrollments, origin="acme/1", log_key=key("log"), at=START)


def summary(proposal: Proposal) -> list[tuple[str, str]]:
    """Return what Alice sees, or raise the error with which her program refuses the proposal."""
    root = check_first_policy(proposal, "acme", "alice", (key("alice"), key("alice/witness")), at=START)
    return describe_first_policy(root, proposal.policy, at=START)


def test_a_default_policy_takes_five_rows() -> None:
    assert dict(summary(default_proposal(THREE, PolicySettings()))) == {
        "People": "alice (engineering), bob (security), carol (release)",
        "Releases": "A release of widget needs 1 approval each from engineering, release, and security, who "
        "can include the requester, within 5 days. Each approver can veto it.",
        "Break-glass": "An emergency release needs any 2 people. It is valid for 3 days, and anyone on the "
        "team can veto it.",
        "Withdrawal": "Withdrawing a bad release needs any 2 people.",
        "Changes": "This policy can be changed by any 2 of alice, bob, and carol, "
        "even without engineering, release, or security.",
    }


def test_the_summary_for_twelve_people_names_everyone_and_their_own_defaults_in_few_lines() -> None:
    proposal = default_proposal(TWELVE, PolicySettings())
    rows = dict(summary(proposal))
    root = proposal.root
    assert rows["People"].startswith("alice, person2, person5, person8 (engineering); person0, person3,")
    assert "not counting the requester" in rows["Releases"]
    assert "needs 1 approval each from engineering and security." in rows["Break-glass"]
    assert rows["Withdrawal"].endswith("1 approval each from engineering, release, and security.")
    assert root is not None
    assert (
        len(render(lambda screen: draw_first_policy(screen, root, proposal.policy, at=START)).splitlines())
        <= 17
    )


def test_machines_jobs_and_targets_are_always_shown() -> None:
    rows = summary(default_proposal(THREE, PIPELINE))
    assert [label for label, _ in rows] == [
        *("People", "Machine signer", "Machine signer", "Releases", "Break-glass", "Withdrawal"),
        *("Target", "CI job", "CI accounts", "Changes"),
    ]
    assert dict(rows)["Target"].endswith(
        "emergency releases, those are published too, which cannot be undone."
    )


def test_every_setting_has_a_case_in_which_it_differs() -> None:
    assert OTHER_SETTINGS.keys() == PolicySettings.__annotations__.keys()


@pytest.mark.parametrize(
    ("name", "value"), [(name, value) for name, values in OTHER_SETTINGS.items() for value in values]
)
def test_a_coordinator_cannot_hide_a_setting_in_the_first_policy(name: str, value: Any) -> None:
    honest = default_proposal(THREE, PIPELINE)
    shown = summary(honest)
    notes = replace(require_settings(honest.policy), **{name: value}).to_json()
    if name in ("agents", "unblocks", "threshold_keys", "shipped", "seal", "blocks", "discarded"):
        with pytest.raises(QuorumsealError):
            summary(with_policy(honest, notes=notes))
    else:
        assert summary(with_policy(honest, notes=notes)) != shown


@pytest.mark.parametrize(
    ("changes", "label"),
    [
        ({"witnesses": names("alice")}, "Witnesses"),
        ({"witness_threshold": 2}, "Witnesses"),
        ({"expires": START + timedelta(days=700)}, "Expires"),
    ],
)
def test_a_row_appears_if_it_differs_from_the_default(changes: dict[str, Any], label: str) -> None:
    assert label in dict(summary(default_proposal(THREE, PolicySettings(), **changes)))


def test_a_missing_rule_is_shown() -> None:
    release, *_ = suggest_policy_config("acme", ["widget"], THREE, PolicySettings()).rules
    rows = dict(summary(default_proposal(THREE, PolicySettings(), rules=(release,))))
    assert {rows[label] for label in ("Break-glass", "Withdrawal", "Suspension")} == {
        "This is not possible for widget."
    }


@pytest.mark.slow
@pytest.mark.exploration
def test_a_coordinator_cannot_hide_a_change_to_any_field_of_a_default_policy() -> None:
    honest = default_proposal(THREE, PIPELINE)
    shown = summary(honest)
    unseen = set[str]()
    seen = set[str]()
    for path, proposal in mutated(honest):
        with suppress(QuorumsealError):
            (unseen if summary(proposal) == shown else seen).add(path)
    assert unseen == {"policy.log.key.public", "policy.log.origin"}, "these are the coordinator's own"
    assert {"policy.rules.veto", "policy.rules.quorum.threshold", "policy.log.witnesses"} <= seen


@pytest.mark.parametrize(("count", "as_witnesses", "threshold"), [(3, False, 1), (3, True, 2), (4, True, 3)])
def test_the_summary_shows_the_holders_and_whether_they_replace_the_witnesses(
    count: int, as_witnesses: bool, threshold: int
) -> None:
    holders = frozenset(f"holder-{number}" for number in range(count))
    config = suggest_policy_config("acme", ["widget"], THREE, PolicySettings())
    file = write_suggested_policy(add_holders(config, holders, as_witnesses=as_witnesses))
    enrollments = [enrollment(name) for name in (*THREE, *holders)]

    proposal = draft_first_policy(file, enrollments, origin="acme/1", log_key=key("log"), at=START)

    assert holder_machines_of(proposal.policy) == holders
    assert proposal.policy.log.threshold == threshold
    rows = summary(proposal)
    assert "holder-0" in str(rows)
    assert ("Witnesses" in dict(rows)) == as_witnesses
