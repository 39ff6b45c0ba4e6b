# SPDX-License-Identifier: Apache-2.0
"""Requests and approves releases that have an SBOM."""

from io import StringIO

import pytest

from quorumseal.frozen import replace
from quorumseal.statements.sbom_files import HOW_TO_EXEMPT
from quorumseal.terminal.screen import Screen
from signer_agent.service.auto_approval import AutoApprover
from tests.harness.cli_org import CliOrg
from tests.harness.documents import ARTIFACT, GOOD, MINUTE, names, need, rule, signer, subject
from tests.harness.in_memory_org import POLICY, REQUESTER_ROLES
from tests.harness.publishers import PYPI, with_targets
from tests.signer_agent.inspection.archives import widget_archive
from tests.signer_agent.inspection.releases import package
from tests.signer_agent.inspection.sample_sboms import cyclonedx, spdx

pytestmark = pytest.mark.slow
NAME = "sbom.cdx.json"
NEEDS_SBOM = rule("release", (need("security", 1, "sbom"),), REQUESTER_ROLES)
EMERGENCY = rule("break-glass", (need("engineering", 2),), REQUESTER_ROLES)
SHORT_WINDOW = with_targets(veto_window=MINUTE)
DETAILS = f"widget@1.0 {ARTIFACT} --reason 'The site is down for everyone.'"


def ship_emergency(people: CliOrg, options: str = "") -> None:
    people.run("alice", f"break-glass {DETAILS} {options}", "yes")
    people.run("bob", "approve widget@1.0", "yes")
    people.org.wait(MINUTE)
    people.org.cosign_checkpoint()
    assert people.org.record().verdict.break_glass


def test_an_sbom_gets_its_conventional_name_once_and_a_repeated_request_keeps_it(people: CliOrg) -> None:
    people.build(GOOD, f"dist/{ARTIFACT}")
    people.build(spdx("a@1"), "dist/sbom.json")
    shown = people.run("rita", "request widget@1.0 dist --sbom dist/sbom.json --yes")
    assert "as public as the release" in shown.text

    people.run("rita", "request widget@1.0 --ticket T-1", "yes")
    first, repeated = people.ceremony_states()
    assert [file.name for file in first.request.artifacts] == ["sbom.spdx.json", ARTIFACT]
    assert repeated.request.artifacts == first.request.artifacts


@pytest.mark.parametrize(
    "line",
    [
        f"request widget@1.0 {ARTIFACT} {NAME} --no-approve",
        f"request widget@1.0 {ARTIFACT} --sbom other.json",
        f"request widget@1.0 {ARTIFACT} --sbom {NAME} --as-job acme@host:1",
        f"break-glass widget@1.0 {ARTIFACT} --sbom {NAME} --reason 'The site is down for everyone.'",
    ],
)
def test_an_archive_cannot_be_requested_as_an_sbom(people: CliOrg, line: str) -> None:
    people.build(package("1.0"), NAME)
    people.build(package("1.0"), "other.json")
    assert people.refused("rita", f"{line} --yes").code == "artifact.sbom"


@pytest.mark.inspected
@pytest.mark.policy(rules=(rule("release", (need("engineering"),), REQUESTER_ROLES),))
def test_the_text_of_an_earlier_sbom_does_not_count_as_reviewed_in_a_script(people: CliOrg) -> None:
    script = b'{"serialNumber":"$(echo hidden)",' + cyclonedx("a@1")[1:]
    people.build(script, "install-1.1-with.cdx.json")
    people.run("rita", "request widget@1.1-with.cdx.json install-1.1-with.cdx.json --yes")
    people.run("alice", "approve widget@1.1-with.cdx.json --yes")

    people.build(script, "install-1.2")
    people.run("rita", "request widget@1.2 install-1.2 --yes --accept-warnings other-version")
    assert "$(echo hidden)" in people.run("alice", "review widget@1.2 --diff", exit_code=None).text


def test_no_option_approves_a_malformed_sbom(people: CliOrg) -> None:
    people.build(b"{}", NAME)
    people.org.submit_request(artifacts=(subject(NAME, b"{}"), subject()))
    refused = people.refused("alice", "approve widget@1.0 --yes --accept-warnings sbom-invalid --reason Fine")
    assert refused.code == "artifact.sbom"


def test_the_option_is_not_ignored_when_an_open_request_could_be_joined(people: CliOrg) -> None:
    people.org.submit_request()
    refused = people.refused("rita", f"request widget@1.0 --sbom {NAME} --yes", exit_code=2)
    assert "--sbom needs the files" in refused.text


@pytest.mark.inspected
@pytest.mark.policy(rules=(rule("release", (need("engineering", 1, "sbom"),), REQUESTER_ROLES),))
def test_a_script_downloads_a_required_sbom_of_5_mb_and_sees_the_added_component(people: CliOrg) -> None:
    components = [f"component-{number}@1" for number in range(56_000)]
    assert len(cyclonedx(*components)) > 5_000_000

    archive = widget_archive("widget")
    people.build(archive)
    shown = ""
    for version, added in {"1.0": [], "1.1": ["new@1"]}.items():
        people.build(cyclonedx(*components, *added), "sbom.json")
        people.run("rita", f"request widget@{version} {ARTIFACT} --sbom sbom.json --yes")
        shown = people.run("alice", f"approve widget@{version} {ARTIFACT} --yes").text
    assert "» 1 added component, according to rita's SBOM │ npm/new 1" in shown
    assert "The SBOM was downloaded" in shown

    people.org.submit_request(version="1.2", artifacts=(subject(content=archive),))
    refused = people.refused("alice", "approve widget@1.2 --yes --check sbom --accept-warnings sbom-missing")
    assert refused.code == "decision.checks"


@pytest.mark.policy(
    rules=(rule("release", (need("engineering", 1, "sbom"), need("builders")), REQUESTER_ROLES),),
    signers=(*POLICY.signers[:-1], signer("ci", "builders", machine=True)),
)
@pytest.mark.parametrize(
    ("arguments", "built", "approvers"),
    [
        (f"{ARTIFACT} {NAME}", [ARTIFACT], ["ci"]),
        (f"{ARTIFACT} {NAME}", [], []),
        (f"{ARTIFACT} {NAME}", [ARTIFACT, NAME], ["ci"]),
        (f"{ARTIFACT} {NAME} --no-upload", [ARTIFACT], []),
        (NAME, [], []),
    ],
)
def test_a_rebuilder_downloads_only_an_sbom_that_accompanies_its_own_build(
    people: CliOrg, arguments: str, built: list[str], approvers: list[str]
) -> None:
    people.build(cyclonedx("a@1"), NAME)
    people.run("rita", f"request widget@1.0 {arguments} --yes")
    for name in built:
        people.build(GOOD, f"builds/widget@1.0/{name}")

    run_rebuilder(people)
    assert people.signers() == approvers

    downloads = people.agent_factory.home("ci").downloads_directory.glob("*")
    assert any(path.stat().st_size for path in downloads) == bool(approvers)


def run_rebuilder(people: CliOrg) -> str:
    home = people.agent_factory.home("ci")
    builds = people.directory / "builds"
    home.write_settings(replace(home.read_settings(), artifacts=builds, approve_matching=True))
    output = StringIO()
    AutoApprover(Screen(output)).approve_matching(people.agent_factory.synced("ci"))
    return " ".join(output.getvalue().split())


@pytest.mark.policy(
    rules=(rule("release", (need("engineering"), need("builders")), REQUESTER_ROLES),),
    signers=(*POLICY.signers[:-1], signer("ci", "builders", machine=True)),
)
def test_rebuilders_and_scripts_refuse_an_extra_sbom_that_the_policy_does_not_require(people: CliOrg) -> None:
    people.build(cyclonedx("$(evil)@1"), NAME)
    people.run("rita", f"request widget@1.0 {ARTIFACT} {NAME} --yes")
    people.build(GOOD, f"builds/widget@1.0/{ARTIFACT}")

    assert HOW_TO_EXEMPT in run_rebuilder(people)
    assert HOW_TO_EXEMPT in people.refused("alice", f"approve widget@1.0 {ARTIFACT} --yes").text
    assert people.signers() == []


def test_an_oversized_sbom_is_not_downloaded(people: CliOrg, monkeypatch: pytest.MonkeyPatch) -> None:
    people.build(cyclonedx("a@1"), "sbom.json")
    people.run("rita", f"request widget@1.0 {ARTIFACT} --sbom sbom.json --yes")
    monkeypatch.setattr("signer_agent.review.stored_artifacts.MAX_SBOM_BYTES", 10)
    assert "An SBOM is larger than" in people.refused("alice", "approve widget@1.0 --yes").text


@pytest.mark.policy(rules=(NEEDS_SBOM, EMERGENCY), **SHORT_WINDOW)
@pytest.mark.parametrize("command", ["request", "break-glass"])
def test_nothing_is_signed_without_a_required_sbom(people: CliOrg, command: str) -> None:
    refused = people.refused("alice", f"{command} {DETAILS} --yes")
    assert "add --sbom FILE" in refused.text
    assert "--waive" not in refused.text


@pytest.mark.policy(rules=(NEEDS_SBOM, EMERGENCY), **SHORT_WINDOW)
def test_an_open_request_without_a_required_sbom_is_not_escalated(people: CliOrg) -> None:
    people.org.submit_request()
    assert people.refused("alice", f"break-glass {DETAILS} --yes").code == "artifact.sbom"


@pytest.mark.policy(rules=(replace(NEEDS_SBOM, waivable=names("sbom")), EMERGENCY), **SHORT_WINDOW)
def test_an_emergency_needs_no_sbom_if_its_regular_request_waives_it(people: CliOrg) -> None:
    refused = people.refused("alice", f"break-glass {DETAILS} --yes")
    assert '"quorumseal request" with --waive sbom' in refused.text

    people.run("alice", f"request {DETAILS} --waive sbom --yes")
    ship_emergency(people)


@pytest.mark.inspected
@pytest.mark.policy(rules=(NEEDS_SBOM, EMERGENCY), **SHORT_WINDOW)
def test_an_emergency_with_a_required_sbom_is_ratified(people: CliOrg) -> None:
    people.build(widget_archive("widget"))
    people.build(cyclonedx("a@1"), NAME)
    ship_emergency(people, f"--sbom {NAME}")

    people.run("carol", "approve widget@1.0", "yes")
    assert [ceremony.is_committed for ceremony in people.ceremony_states()] == [True, True]
    assert not people.org.record().verdict.break_glass


@pytest.mark.policy(
    rules=(POLICY.rules[0], EMERGENCY),
    **with_targets(
        replace(PYPI, name="downloads", location=None, files=(ARTIFACT, "*.cdx.json")),
        PYPI,
        veto_window=MINUTE,
    ),
)
def test_a_ratification_does_not_promise_a_target_that_needs_a_missing_sbom(people: CliOrg) -> None:
    ship_emergency(people)
    people.run("alice", "request widget@1.0", "yes")
    assert "will be published to widget-pypi" in people.run("carol", "review widget@1.0").text


@pytest.mark.policy(rules=(*POLICY.rules[:2], EMERGENCY), **SHORT_WINDOW)
def test_someone_who_revokes_an_emergency_is_not_told_to_get_it_ratified(people: CliOrg) -> None:
    ship_emergency(people)
    assert "To get it ratified" in people.run("alice", "show widget@1.0", exit_code=None).text

    shown = people.run("alice", "revoke widget@1.0 --reason 'It deletes the cache.'", "yes")
    assert "To get it ratified" not in shown.text


@pytest.mark.policy(
    rules=(POLICY.rules[0], rule("break-glass", (need("engineering", 2, "sbom"),), REQUESTER_ROLES))
)
def test_an_emergency_needs_an_sbom_if_only_its_own_rule_requires_one(people: CliOrg) -> None:
    assert "--sbom" in people.refused("alice", f"break-glass {DETAILS} --yes").text


def test_nothing_is_signed_if_the_sbom_reader_fails(people: CliOrg, monkeypatch: pytest.MonkeyPatch) -> None:
    people.build(cyclonedx("a@1"), NAME)
    monkeypatch.setattr("signer_agent.review.sboms._MAX_ANSWER_BYTES", 1)
    refused = people.refused("rita", f"request widget@1.0 {ARTIFACT} {NAME} --yes")
    assert refused.code == "artifact.sbom"
    assert "failed or timed out" in refused.text
