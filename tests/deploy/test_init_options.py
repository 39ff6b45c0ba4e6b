# SPDX-License-Identifier: Apache-2.0
"""Tests the options with which ``coordinator init`` completes the first policy and prints a workflow."""

import shutil
import subprocess
import tomllib
from pathlib import Path
from typing import Any

import pytest
import yaml

from quorumseal.policy.policy_file_reader import read_policy_config
from tests.harness.process_org import OPERATOR, ProcessOrg

pytestmark = pytest.mark.slow
INIT = "coordinator init acme --product widget --signer alice=engineering --signer bob=security"
PUBLISHER = "--publisher 'pypi:widget https://pypi.acme.example/simple'"
IMAGE_PUBLISHER = "--publisher 'oci:registry.acme.example/widget ci.acme.example:5000/widget'"
JOB = "--job github.com/acme/widget=456789 --account alice=583231"
HOLDERS = "--holder eng-1 --holder sec-1 --holder rel-1"


def read_toml(team: ProcessOrg, name: str) -> dict[str, Any]:
    return tomllib.loads((team.computer(OPERATOR) / "quorumseal-coordinator" / name).read_text())


def test_init_with_a_url_sets_the_status_url_and_warns_that_verification_depends_on_it(
    team: ProcessOrg,
) -> None:
    shown = team.run(OPERATOR, f"{INIT} --url https://releases.acme.example/").text
    status_url = "https://releases.acme.example/bundles/status.json"
    assert f"{status_url}. While that server is down" in shown
    assert read_toml(team, "policy.toml")["settings"]["status_url"] == status_url
    settings = read_toml(team, "coordinator.toml")
    assert settings["address"] == "releases.acme.example:7443"
    assert settings["dashboard"] == {"url": "https://releases.acme.example", "behind_sign_in": True}


def test_init_without_a_url_warns_that_revoked_releases_will_still_verify(team: ProcessOrg) -> None:
    assert "a release that you withdraw will still verify" in team.run(OPERATOR, INIT).text
    assert not {"ci", "dashboard"} & read_toml(team, "coordinator.toml").keys()


@pytest.mark.parametrize(
    ("package", "files"),
    [
        ("pypi:Acme.My-Widget", ["acme_my_widget-{version}-*.whl", "acme_my_widget-{version}.tar.gz"]),
        ("npm:@acme/widget", ["acme-widget-{version}.tgz"]),
    ],
)
def test_a_publisher_gets_an_invitation_and_a_target(
    team: ProcessOrg, package: str, files: list[str]
) -> None:
    location = f"{package} https://registry.acme.example/packages"
    invitations = team.run(OPERATOR, f"{INIT} --publisher '{location}' --json").json["invitations"]
    assert invitations.keys() == {"alice", "bob", "publisher"}
    policy = read_toml(team, "policy.toml")
    (target,) = policy["targets"].values()
    delivery = {"publisher": "publisher", "break_glass": True}
    assert target == {"product": "widget", "files": files, "location": location, **delivery}
    assert policy["witnesses"]["members"] == ["alice", "bob", "publisher"]


def test_init_says_which_files_a_target_requires_and_where_to_change_that(team: ProcessOrg) -> None:
    shown = team.run(OPERATOR, f"{INIT} {PUBLISHER}").text
    assert "widget-pypi requires widget-{version}-*.whl and widget-{version}.tar.gz in every release" in shown
    assert 'edit "files" in' in shown
    assert "before you start the coordinator" in shown


@pytest.mark.parametrize("options", ["", IMAGE_PUBLISHER])
def test_init_mentions_no_required_files_if_no_target_has_any(team: ProcessOrg, options: str) -> None:
    assert 'edit "files"' not in team.run(OPERATOR, f"{INIT} {options}").text


def test_holders_are_invited_as_servers_and_are_not_witnesses_by_default(team: ProcessOrg) -> None:
    shown = team.run(OPERATOR, f"{INIT} {PUBLISHER} {HOLDERS}").text

    for_others, _, for_holders = shown.partition("These are for the key share holders.")
    assert "sec-1@acme@" not in for_others
    assert for_holders.count("-1@acme@") == 3
    assert "quorumseal join --no-passphrase" in for_holders
    assert "The only witnesses" not in shown

    policy = read_toml(team, "policy.toml")
    assert policy["machines"]["sec-1"] == ["holders"]
    assert policy["witnesses"] == {"members": ["alice", "bob", "publisher"], "threshold": 1}


def test_init_says_what_depends_on_holders_that_are_witnesses(team: ProcessOrg) -> None:
    shown = team.run(OPERATOR, f"{INIT} {PUBLISHER} {HOLDERS} --holders-as-witnesses").text

    assert "wait unless 2 of them are running" in shown
    assert read_toml(team, "policy.toml")["witnesses"]["members"] == ["eng-1", "rel-1", "sec-1"]


def write_readme_policy(team: ProcessOrg, addition: str = "") -> str:
    """Give the operator the README's policy, with more lines after its release rule."""
    readme = (Path(__file__).parents[2] / "README.md").read_text()
    text = readme.partition("```toml\n")[2].partition("```")[0]
    text = text.replace('veto = ["security"]\n', f'veto = ["security"]\n{addition}\n')
    (team.computer(OPERATOR) / "own.toml").write_text(text)
    return text


@pytest.mark.parametrize("witnesses", ["", "--holders-as-witnesses"])
def test_a_policy_file_keeps_its_rules_and_gets_the_same_setup_as_a_drafted_policy(
    team: ProcessOrg, witnesses: str
) -> None:
    text = write_readme_policy(team)
    expected = tomllib.loads(text)
    options = f"{PUBLISHER} {JOB} {HOLDERS} {witnesses} --url https://releases.acme.example"
    signers = " ".join(f"--signer {name}={role}" for name, (role,) in expected["people"].items())
    team.run(OPERATOR, f"coordinator init acme --product widget {signers} {options} --data-dir drafted")

    team.run(OPERATOR, f"coordinator init acme --policy own.toml {options}")

    drafted = read_toml(team, "../drafted/policy.toml")
    expected |= {table: drafted[table] for table in ("machines", "witnesses", "jobs", "accounts", "targets")}
    expected["settings"]["status_url"] = drafted["settings"]["status_url"]
    expected["rule"][0]["requesters"] = ["everyone", "jobs"]
    completed = read_toml(team, "policy.toml")
    completed["witnesses"].setdefault("threshold", 1)
    assert completed == expected
    assert (team.computer(OPERATOR) / "own.toml").read_text() == text


def test_the_readmes_team_signs_a_policy_with_a_publisher_and_a_job(team: ProcessOrg) -> None:
    original = read_policy_config(write_readme_policy(team))
    place = f"--address {team.address} --listen {team.address}"
    created = team.run(OPERATOR, f"coordinator init acme --policy own.toml {PUBLISHER} {JOB} {place} --json")
    team.serve()

    screens = team.join_initial_signers(created.json["invitations"])

    assert "git tag v1.0" in screens["alice"].text
    config = read_policy_config((team.computer(OPERATOR) / "quorumseal-coordinator/policy.toml").read_text())
    assert config.witnesses == frozenset([*original.people, "publisher"])
    assert config.root == original.people.keys()
    assert config.root_threshold == 4
    assert config.root_roles.keys() == {"engineering", "security", "release"}


@pytest.mark.parametrize(
    ("addition", "options", "message"),
    [
        ('requesters = ["release"]', JOB, 'requesters = ["jobs", "release"]'),
        ('requesters = ["everyone", "holders"]', HOLDERS, "The role holders is reserved"),
        ('[witnesses]\nmembers = ["dan"]', PUBLISHER, 'members = ["dan", "publisher"]'),
        ('[witnesses]\nmembers = ["dan"]', f"{HOLDERS} --holders-as-witnesses", "members in [witnesses]"),
        ("[witnesses]\nthreshold = 2", PUBLISHER, "requires 2 people as witnesses"),
        ('[machines]\npipelines = ["builders"]', JOB, "pipelines in [machines]"),
        ('[machines]\nci = ["jobs"]', JOB, "gives ci the role jobs"),
        ('[accounts."github.com"]\nalice = "1"', JOB, "already has [jobs] or [accounts]"),
        ('[targets.own]\nproduct = "widget"\nfiles = ["*"]', PUBLISHER, "already has [targets]"),
        ('[tag_prefixes]\nwidget = "w"', "--tag-prefix v", "widget in [tag_prefixes]"),
    ],
)
def test_an_option_that_conflicts_with_the_policy_file_creates_nothing(
    team: ProcessOrg, addition: str, options: str, message: str
) -> None:
    write_readme_policy(team, addition)

    refused = team.run(OPERATOR, f"coordinator init acme --policy own.toml {options}", exit_code=2)

    assert message in refused.text
    assert [path.name for path in team.computer(OPERATOR).iterdir()] == ["own.toml"]


def test_a_policy_file_can_name_the_machines_that_the_options_add(team: ProcessOrg) -> None:
    witnesses = '[witnesses]\nmembers = ["publisher", "dan"]\nthreshold = 2'
    write_readme_policy(team, f'requesters = ["release", "jobs"]\n{witnesses}')

    team.run(OPERATOR, f"coordinator init acme --policy own.toml {PUBLISHER} {JOB}")

    policy = read_toml(team, "policy.toml")
    assert policy["witnesses"] == {"members": ["publisher", "dan"], "threshold": 2}
    assert policy["rule"][0]["requesters"] == ["release", "jobs"]


@pytest.mark.skipif(not shutil.which("actionlint"), reason="the GitHub workflow, for lack of actionlint")
def test_the_github_workflow_is_valid_and_its_build_gets_no_token(team: ProcessOrg) -> None:
    created = team.run(OPERATOR, f"{INIT} {JOB} --json").json
    assert created["invitations"].keys() == {"alice", "bob"}
    text = created["workflows"][".github/workflows/release.yml"]
    subprocess.run(["actionlint", "-shellcheck=", "-pyflakes=", "-"], input=text, text=True, check=True)
    jobs = yaml.safe_load(text)["jobs"]
    assert jobs["build"]["permissions"] == {"contents": "read"}
    assert not any("checkout" in step.get("uses", "") for step in jobs["request"]["steps"])


@pytest.mark.parametrize("host", ["github.com", "gitlab.com"])
def test_the_workflow_does_not_install_quorumseal_by_name(team: ProcessOrg, host: str) -> None:
    shown = team.run(OPERATOR, f"{INIT} --job {host}/acme/widget=7 --account alice=8").out
    (install,) = (line for line in shown.splitlines() if "pip" in line and "quorumseal" in line)
    assert '"quorumseal @ $SOURCE"' in install
    assert '"git+https://git.acme.example/quorumseal@COMMIT"' in shown
    assert "Quorumseal is not on PyPI yet" in " ".join(shown.split())


def test_a_repository_on_a_self_managed_gitlab_gets_a_gitlab_job(team: ProcessOrg) -> None:
    job = "--job git.acme.example/acme/tools/widget=7 --provider gitlab --account alice=8 --account bob=9"
    created = team.run(OPERATOR, f"{INIT} {job} --json").json
    pipeline = yaml.safe_load(created["workflows"][".gitlab-ci.yml"])
    (command,) = pipeline["request"]["script"]
    assert command.endswith('"widget@${CI_COMMIT_TAG#v}" dist --ticket "$TICKET" --as-job "$COORDINATOR"')
    assert pipeline["audience"]["script"][0] == f"audience=$({command} --print-audience)"
    assert pipeline[".quorumseal"]["variables"]["COORDINATOR"].startswith(f"acme@{created['address']}/")
    policy = read_toml(team, "policy.toml")
    assert policy["jobs"]["widget"]["issuer"] == "https://git.acme.example"
    assert policy["accounts"] == {"git.acme.example": {"alice": "8", "bob": "9"}}


@pytest.mark.parametrize(
    ("options", "message"),
    [
        ("--url http://releases.acme.example", "such as https://releases.acme.example"),
        ("--url https://team:secret@releases.acme.example", "such as https://releases.acme.example"),
        ("--job github.com/acme/widget --account alice=1", "such as github.com/acme/widget=456789"),
        ("--job github.com/acme/widget=1", "--job and --account must be used together"),
        ("--job git.example/acme/widget=1 --account alice=1", "The CI system at git.example is unknown"),
        (f"{JOB} --provider forgejo", "forgejo does not run at github.com"),
        ("--provider ghes", "--provider needs --job"),
        (f"{JOB} --tag-prefix 'v$(id)'", "the tag prefix of widget must look like"),
        ("--account alice=1", "--job and --account must be used together"),
        (f"{JOB} --account dan=2", "lists dan, but the policy has no such person"),
        ("--publisher pypi:widget", "such as 'pypi:widget https://pypi.acme.example/simple'"),
        ("--publisher 'npm:widget https://team:secret@npm.acme.example'", "without credentials"),
        ("--publisher oci:registry.acme.example/widget", "or 'oci:registry.acme.example/widget registry"),
        ("--publisher 'oci:acme.example/w https://team:secret@acme.example/w'", "or 'oci:registry"),
        ("--publisher 'oci:acme.example/w:1.0 acme.example/staging'", "or 'oci:registry"),
        ("--publisher 'oci:acme.example/w acme.example/w'", "two different repositories"),
        (f"{PUBLISHER} --product gadget", "allow one product"),
        (f"{PUBLISHER} --signer publisher=release", "under both [people] and [machines]"),
        ("--holder eng-1 --holder eng-1", "needs 2 to 10 holders"),
        ("--holder eng-1 --holder sec-1 --holders-as-witnesses", "at least 3 holders"),
        (f"{HOLDERS} --holder alice", "already has the name alice"),
        (f"{HOLDERS} {PUBLISHER} --holder publisher", "already has the name publisher"),
        (f"{HOLDERS} {JOB} --holder pipelines", "already has the name pipelines"),
        (f"{HOLDERS} --signer carol=holders", "The role holders is reserved"),
    ],
)
def test_invalid_options_create_nothing(team: ProcessOrg, options: str, message: str) -> None:
    refused = team.run(OPERATOR, f"{INIT} {options}", exit_code=None)
    assert refused.code in ("usage.arguments", "policy.incorrect")
    assert message in refused.text
    assert "secret" not in refused.text
    assert list(team.computer(OPERATOR).iterdir()) == []


@pytest.mark.parametrize(
    ("job", "issuer", "directory", "permission", "prefix"),
    [
        ("acme.ghe.com/a/w=7", "token.actions.acme.ghe.com", ".github", "id-token", ""),
        ("git.example/a/w=7 --provider ghes", "git.example/_services/token", ".github", "id-token", "w/v"),
        ("codeberg.org/a/w=7", "codeberg.org/api/actions", ".forgejo", "enable-openid-connect", "@a/w@"),
    ],
)
def test_a_server_like_github_gets_its_issuer_and_a_workflow_for_the_tag_prefix(
    team: ProcessOrg, job: str, issuer: str, directory: str, permission: str, prefix: str
) -> None:
    created = team.run(OPERATOR, f"{INIT} --job {job} --account alice=8 --tag-prefix={prefix} --json").json
    policy = read_toml(team, "policy.toml")
    assert policy["jobs"]["widget"]["issuer"] == f"https://{issuer}"
    assert policy["tag_prefixes"] == {"widget": prefix}

    text = created["workflows"][f"{directory}/workflows/release.yml"]
    request = yaml.safe_load(text)["jobs"]["request"]
    assert f'tags: ["{prefix}*"]' in text
    assert permission in str(request)
    assert text.count(permission) == 1

    script = f"GITHUB_REF_NAME={prefix}2.1; echo {request['steps'][-1]['run']}"
    assert " request widget@2.1 dist " in subprocess.check_output(["sh", "-c", script], text=True)


def test_join_suggests_a_first_tag_with_the_products_prefix(team: ProcessOrg) -> None:
    place = f"--address {team.address} --listen {team.address}"
    created = team.run(OPERATOR, f"{INIT} {JOB} --tag-prefix widget-v {place} --json").json
    team.serve()

    screens = team.join_initial_signers(created["invitations"])

    assert "git tag widget-v1.0 && git push origin HEAD widget-v1.0" in screens["alice"].text


def test_the_gitlab_workflow_restricts_only_its_own_jobs_to_release_tags(team: ProcessOrg) -> None:
    created = team.run(OPERATOR, f"{INIT} --job gitlab.com/acme/widget=7 --account alice=8 --json").json
    pipeline = yaml.safe_load(created["workflows"][".gitlab-ci.yml"])

    assert {name: job.get("extends") for name, job in pipeline.items()} == {
        ".release": None,
        "release-build": ".release",
        ".quorumseal": ".release",
        "audience": ".quorumseal",
        "request": ".quorumseal",
    }
    # A project's default after_script would otherwise run with the token.
    assert pipeline[".quorumseal"]["inherit"] == {"default": ["tags"]}


def test_the_gitlab_workflow_matches_the_tag_prefix_literally(team: ProcessOrg) -> None:
    options = "--job gitlab.com/acme/widget=7 --account alice=8 --tag-prefix widget.js/v --json"
    text = team.run(OPERATOR, f"{INIT} {options}").json["workflows"][".gitlab-ci.yml"]
    assert yaml.safe_load(text)[".release"]["rules"] == [{"if": r"$CI_COMMIT_TAG =~ /^widget\.js\/v./"}]
    assert text.count("${CI_COMMIT_TAG#widget.js/v}") == 2


def test_an_image_gets_a_target_and_the_approvers_setting_for_both_registries(team: ProcessOrg) -> None:
    shown = team.run(OPERATOR, f"{INIT} {IMAGE_PUBLISHER}").text
    assert 'registries = ["oci://ci.acme.example:5000", "oci://registry.acme.example"]' in shown

    target = read_toml(team, "policy.toml")["targets"]["widget-image"]
    assert target["staging"] == "ci.acme.example:5000/widget"
    assert target["location"] == "oci:registry.acme.example/widget"


def test_join_suggests_commands_for_an_image(team: ProcessOrg) -> None:
    place = f"--address {team.address} --listen {team.address}"
    created = team.run(OPERATOR, f"{INIT} {IMAGE_PUBLISHER} {place} --json").json
    team.serve()

    shown = team.join_initial_signers(created["invitations"])["alice"].text
    assert "quorumseal request widget@1.0 --image IMAGE" in shown
    assert "quorumseal verify --image registry.acme.example/widget:1.0 " in shown


@pytest.mark.parametrize(
    "job", ["github.com/a/w=7", "git.example/a/w=7 --provider ghes", "codeberg.org/a/w=7", "gitlab.com/a/w=7"]
)
def test_the_workflow_for_an_image_pushes_to_a_unique_staging_tag_and_requests_it(
    team: ProcessOrg, job: str
) -> None:
    created = team.run(OPERATOR, f"{INIT} {IMAGE_PUBLISHER} --job {job} --account alice=8 --json").json
    ((path, text),) = created["workflows"].items()
    workflow = yaml.safe_load(text)
    jobs = workflow.get("jobs", workflow)

    assert "IMAGE: ci.acme.example:5000/widget:build-$" in text
    assert '--image "$IMAGE"' in str(jobs["request"])
    assert "registry.acme.example" not in text
    if path.startswith(".github/") and shutil.which("actionlint"):
        subprocess.run(["actionlint", "-shellcheck=", "-pyflakes=", "-"], input=text, text=True, check=True)
