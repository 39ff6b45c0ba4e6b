# SPDX-License-Identifier: Apache-2.0
"""A record offers the files of an expired request only if a new request could reuse them."""

import pytest
from quorumseal.record.expired_request import ExpiredRequest

from tests.harness.documents import DAY, need, rule, subject
from tests.harness.in_memory_org import InMemoryOrg


def test_the_files_of_an_expired_request_belong_to_their_first_requester_and_are_kept_for_a_week() -> None:
    org = InMemoryOrg()
    org.submit_request("ci", on_behalf_of="bob")
    assert org.record().expired_request is None
    org.wait(3 * DAY)
    org.submit_request("rita")
    org.wait(3 * DAY)
    expected = ExpiredRequest(requester="bob", by_machine=True, files_kept_until=org.now + 7 * DAY)
    assert org.record().expired_request == expected


@pytest.mark.parametrize("obstacle", ["cancellation", "other files", "block", "a week"])
def test_files_that_cannot_be_reused_are_not_offered(obstacle: str) -> None:
    org = InMemoryOrg()
    if obstacle == "cancellation":
        org.cancel(org.submit_request(), "rita")
    if obstacle == "other files":
        org.submit_request("bob", artifacts=(subject(content=b"other"),))
    org.submit_request()
    org.wait(3 * DAY)
    if obstacle == "block":
        org.block("rita", "alice bob")
    org.wait(7 * DAY if obstacle == "a week" else DAY)
    expired = org.record().expired_request
    assert expired is not None
    assert expired.files_kept_until is None


def test_nobody_is_told_to_repeat_an_interrupted_request_that_may_be_a_thiefs() -> None:
    org = InMemoryOrg()
    org.submit_request("rita")
    org.change()
    org.block("rita", "alice bob")
    assert org.record().expired_request is None


def test_an_emergency_that_nobody_can_approve_waits_for_nobody() -> None:
    rules = (
        rule("release", (need("engineering"), need("security")), "engineering security managers"),
        rule("revoke", (need("engineering"), need("security")), "managers"),
        rule("break-glass", (need("engineering", 2),), "managers", requester_counts=False),
    )
    org = InMemoryOrg(rules=rules)
    emergency = org.approve(org.escalate(org.submit_request("alice"), "rita"), "bob")
    assert org.record().request(emergency.digest).is_open
    assert emergency.digest not in {step.request for step in org.record().next_steps}


def test_a_record_shows_the_most_advanced_of_two_equal_revocations() -> None:
    org = InMemoryOrg()
    released = org.release()
    org.submit_request("alice", "revoke")
    second = org.approve(org.submit_request("bob", "revoke"), "bob")
    assert [own.digest for own in org.record().shown_requests] == [released.digest, second.digest]
