# SPDX-License-Identifier: Apache-2.0
"""Tests how the dashboard shows vetoes, key blocks, and endings that nobody signed."""

from quorumseal.statements.notes import RequestNotes
from tests.coordinator.dashboard.harness import FOUNDED, showing
from tests.harness.documents import DAY
from tests.harness.findings import org_with_findings
from tests.harness.in_memory_org import InMemoryOrg
from tests.harness.rebuilders import org_with_rebuilders, reject_emergency

HOLD = "quorumseal hold widget@1.0 --reason TEXT"


def text_of(org: InMemoryOrg, path: str = "/releases/widget/1.0") -> str:
    with showing(org, behind_sign_in=True) as pages:
        return pages.get(path).text


def test_an_emergency_that_a_rebuilder_has_rejected_has_a_badge_and_the_advice_to_hold() -> None:
    org = org_with_rebuilders()
    reject_emergency(org)

    text = text_of(org)

    assert "was rejected by left after a rebuild, but stays valid until" in text
    assert HOLD in text
    assert "Rejected, still valid" in text_of(org, "/releases")


def test_a_late_veto_has_a_badge_a_banner_and_the_advice_to_hold() -> None:
    org = org_with_findings()
    org.release()
    org.force("note", org.signed_veto("dan").to_json())

    text = text_of(org)

    assert "was vetoed by dan after its approval, but stays valid" in text
    assert "Malware." in text
    assert HOLD in text
    assert "Vetoed, still valid" in text_of(org, "/releases")


def test_a_vetoed_emergency_release_needs_a_hold_and_a_report_but_no_ratification() -> None:
    org = org_with_findings()
    org.release(action="break-glass")
    org.veto("dan")

    text = text_of(org)

    assert text.count(HOLD) == 1
    assert "quorumseal report widget@1.0" in text
    assert "quorumseal request" not in text
    assert "regular approvals" not in text


def test_a_request_after_a_veto_has_a_banner_before_anyone_has_reviewed_it() -> None:
    org = org_with_findings()
    org.veto()
    org.submit_request()

    assert "was requested after a veto by carol." in text_of(org)


def test_an_invented_rejection_is_attributed_to_the_coordinator() -> None:
    org = org_with_findings()
    org.force("abort", {"ending": "rejected"}, org.submit_request())

    text = text_of(org)

    assert "Ended by coordinator" in text
    assert "Canceled" not in text


def test_the_audit_page_finds_vetoes_from_earlier_periods_and_vetoes_without_requests() -> None:
    org = org_with_findings(at=FOUNDED)
    org.submit_request()
    org.veto()
    org.wait(5 * DAY)
    org.release(by="alice dan")
    org.veto(why="Erased.", version="2.0")
    del org.attachments[org.attach("Erased.")]

    text = text_of(org, "/audit")

    assert "alice and dan approved widget@1.0, which carol had vetoed" in text
    assert "carol's comments on widget@2.0 are missing or unreadable" in text


def test_a_rejected_version_has_the_date_of_its_last_request_in_the_period_as_in_the_audit() -> None:
    org = org_with_findings(at=FOUNDED)
    days = []
    for _ in range(3):
        days.append(org.now)
        org.reject(org.submit_request(), "carol")
        org.wait(2 * DAY)
    first, second, third = days

    with showing(org) as pages:
        in_period = pages.get(f"/releases?since={first:%F}&until={second:%F}").text
        in_search = pages.get("/search?q=widget").text

    assert f"rejected by carol {second.day} {second:%b}" in in_period
    assert f"rejected by carol {third.day} {third:%b}" in in_search


def test_a_ticket_is_shown_once_if_a_repeated_request_has_the_same_one() -> None:
    org = org_with_findings()
    for ticket in ("REL-8", "REL-8", "REL-9"):
        notes = RequestNotes(deadline=org.now + DAY, ticket=ticket)
        org.cancel(org.submit_request(notes=notes.to_json()), "rita")

    text = text_of(org)

    assert text.count("Ticket for the release REL-8") == 1
    assert text.count("Ticket for the release REL-9") == 1


def test_a_release_that_needs_a_blocked_key_has_a_badge_and_a_banner() -> None:
    org = org_with_findings()
    org.release()
    org.block("carol", "alice bob")

    text = text_of(org)

    assert "widget 1.0 is approved, but depends on a blocked key." in text
    assert "Your users trust that key until it is revoked." in text
    assert "Key blocked" in text_of(org, "/releases")
