# SPDX-License-Identifier: Apache-2.0
"""A record loads a limited number of each signer's texts, and says that the rest is omitted."""

from quorumseal.kernel.statements import Request
from quorumseal.record.attachment_reader import MISSING_TEXT, OMITTED_FINDINGS, OMITTED_TEXT
from quorumseal.record.finding_types import fact
from quorumseal.record.release_record import digests_to_read
from quorumseal.replay.ceremony_state import ceremonies_of
from tests.harness.findings import SCRIPT
from tests.harness.in_memory_org import InMemoryOrg


def fail_requests(org: InMemoryOrg, count: int, action: str = "release") -> None:
    """Have rita make and cancel requests, on each of which bob signs other findings."""
    for number in range(count):
        request = org.submit_request(action=action, notes=org.request_notes(f"Attempt {number}."))
        org.approve(request, "bob", notes=org.decision_notes(fact("attempt", f"{number}")))
        org.cancel(request, "rita")


def submit_with_reason(org: InMemoryOrg, by: str, reason: str) -> Request:
    return org.submit_request(by, notes=org.request_notes(reason))


def test_only_a_signers_newest_eight_failed_requests_keep_their_texts() -> None:
    org = InMemoryOrg()
    fail_requests(org, 10)
    record = org.record()

    reasons = [request.reason for request in record.requests]
    assert reasons == [OMITTED_TEXT] * 2 + [f"Attempt {number}." for number in range(2, 10)]
    assert len(digests_to_read(ceremonies_of(org.store, "widget", "1.0"), org.store)) == 16
    assert record.findings[0].finding == OMITTED_FINDINGS
    assert record.findings[0].signed_by == ("bob",)
    assert record.verdict.warning_count + record.verdict.critical_count == 0


def test_failed_requests_crowd_out_neither_an_open_request_nor_a_colleague() -> None:
    org = InMemoryOrg()
    org.cancel(submit_with_reason(org, "alice", "By a colleague."), "alice")
    org.approve(submit_with_reason(org, "dan", "Still open."), "bob", notes=org.decision_notes(SCRIPT))
    fail_requests(org, 9)
    record = org.record()

    assert [request.reason for request in record.requests[:2]] == ["By a colleague.", "Still open."]
    assert SCRIPT in [shared.finding for shared in record.findings]


def test_findings_on_an_open_request_are_shown_although_an_omitted_request_has_the_same_ones() -> None:
    org = InMemoryOrg()
    notes = org.decision_notes(SCRIPT)
    org.cancel(org.approve(org.submit_request(), "bob", notes=notes), "rita")
    fail_requests(org, 8)
    org.approve(org.submit_request(), "alice", notes=notes)

    assert SCRIPT in [shared.finding for shared in org.record().findings]


def test_failed_requests_do_not_crowd_out_an_approved_request() -> None:
    org = InMemoryOrg()
    org.release()
    org.release(action="hold", notes=org.request_notes("Approved."))
    fail_requests(org, 9, "hold")
    assert org.record().requests[1].reason == "Approved."


def test_every_veto_is_shown_but_only_a_signers_first_eight_keep_their_reasons() -> None:
    org = InMemoryOrg()
    org.submit_request()
    for number in range(9):
        org.veto("carol", f"Reason {number}.")
    org.veto("dan", "Erased.")
    org.attachments.popitem()

    comments = [event.comment for event in org.record().timeline if event.description == "vetoed the version"]
    assert comments == [*(f"Reason {number}." for number in range(8)), OMITTED_TEXT, MISSING_TEXT]
