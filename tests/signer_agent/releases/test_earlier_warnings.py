# SPDX-License-Identifier: Apache-2.0
"""A person must accept a warning that was signed on an earlier, unapproved request for the same bytes."""

from pathlib import Path

import pytest

from quorumseal.kernel.statements import Request
from quorumseal.record.finding_types import Finding, critical, warning
from tests.harness.cli_org import CliOrg
from tests.harness.documents import ARTIFACT, GOOD, rule, subject
from tests.harness.in_memory_org import QUORUM, REQUESTER_ROLES, InMemoryOrg
from tests.signer_agent.service.harness import approves

pytestmark = pytest.mark.slow

APPROVE = "approve widget@1.0 --yes"
FAILED_TEST = warning("tests-failed", "A test failed")


def report(people: CliOrg, request: Request, finding: Finding = FAILED_TEST, by: str = "alice") -> Request:
    """Log approvals that record a finding."""
    people.org.approve(request, by, notes=people.org.decision_notes(finding))
    people.link.attachments |= people.org.attachments
    return request


def cancel_with_warning(people: CliOrg, finding: Finding = FAILED_TEST) -> None:
    people.org.cancel(report(people, people.org.submit_request(), finding), "rita")


def warnings_of(people: CliOrg, request: Request) -> list[str]:
    findings = people.run("bob", f"review widget@1.0 --request {request.digest} --json").json["findings"]
    warnings = [finding for finding in findings if finding["severity"] in ("warning", "critical")]
    return [f"{finding['severity']}:{finding['code']}" for finding in warnings]


def test_yes_does_not_accept_an_earlier_warning_and_the_audit_names_who_did(people: CliOrg) -> None:
    cancel_with_warning(people)
    people.org.submit_request()

    refused = people.refused("bob", APPROVE)
    assert refused.code == "review.warnings"
    assert "This request has 1 warning." in refused.text
    assert "--accept-warnings colleague-warned" in refused.text

    for name in "bob", "carol":
        people.run(name, f"{APPROVE} --accept-warnings colleague-warned")

    audit = people.run("alice", "audit query warnings").text
    assert "bob and carol approved widget@1.0, accepting 1 warning: colleague-warned" in audit
    assert "tests-failed" in audit


@pytest.mark.policy(rules=(rule("release", QUORUM, REQUESTER_ROLES, requester_counts=True),))
def test_a_requester_who_approves_their_new_request_must_accept_an_earlier_warning(people: CliOrg) -> None:
    cancel_with_warning(people)

    refused = people.refused("bob", f"request widget@1.0 {ARTIFACT} --yes")

    assert refused.code == "review.warnings"
    assert "--accept-warnings colleague-warned" in refused.text


@pytest.mark.parametrize(
    ("name", "content", "expected"),
    [("renamed.tar.gz", GOOD, ["warning:colleague-warned"]), (ARTIFACT, b"fixed", [])],
)
def test_an_earlier_warning_follows_the_bytes_and_not_the_names(
    people: CliOrg, name: str, content: bytes, expected: list[str]
) -> None:
    cancel_with_warning(people)
    people.build(content, name)

    assert warnings_of(people, people.org.submit_request(artifacts=(subject(name, content),))) == expected


def test_an_earlier_critical_finding_stays_critical(people: CliOrg) -> None:
    cancel_with_warning(people, critical("install-script", "A script is new"))

    assert warnings_of(people, people.org.submit_request()) == ["critical:colleague-warned"]


def test_a_coordinator_cannot_remove_an_earlier_warning_by_withholding_it(people: CliOrg) -> None:
    cancel_with_warning(people)
    people.link.attachments.clear()

    assert warnings_of(people, people.org.submit_request()) == ["critical:findings-missing"]


@pytest.mark.parametrize(
    "code", ["colleague-warned", "baseline-missing", "not-approved-by-you", "not-rebuilt"]
)
def test_an_earlier_warning_that_is_not_about_the_request_is_ignored(people: CliOrg, code: str) -> None:
    cancel_with_warning(people, warning(code, "A warning"))

    assert warnings_of(people, people.org.submit_request()) == []


def test_a_warning_that_a_quorum_has_accepted_needs_no_second_acceptance(people: CliOrg) -> None:
    org = people.org
    emergency = report(people, org.submit_request(action="break-glass"), by="alice carol")
    org.wait(org.settings.veto_window)
    assert org.ceremony_state_of(emergency).is_committed

    assert warnings_of(people, org.submit_request()) == []


def test_a_warning_on_a_later_request_is_not_added_to_an_earlier_one(people: CliOrg) -> None:
    regular = people.org.submit_request()
    report(people, people.org.escalate(regular, "rita"))

    assert warnings_of(people, regular) == []


@pytest.mark.parametrize("action", ["hold", "revoke"])
def test_a_hold_or_a_revocation_takes_no_warning_from_an_earlier_request(people: CliOrg, action: str) -> None:
    cancel_with_warning(people)
    people.org.release()

    assert warnings_of(people, people.org.submit_request(action=action)) == []


def test_a_release_takes_no_warning_from_a_request_for_a_hold(people: CliOrg) -> None:
    org = people.org
    org.release(action="break-glass")
    org.cancel(report(people, org.submit_request(action="hold")), "rita")

    assert warnings_of(people, org.submit_request()) == []


def test_a_rebuilder_approves_despite_a_critical_finding_on_an_earlier_request(tmp_path: Path) -> None:
    def ask(org: InMemoryOrg) -> Request:
        notes = org.decision_notes(critical("install-script", "A script is new"))
        org.cancel(org.approve(org.submit_request("bob"), "alice", notes=notes), "bob")
        return org.submit_request("bob")

    assert approves(tmp_path, ask)
