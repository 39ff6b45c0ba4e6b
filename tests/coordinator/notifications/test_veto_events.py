# SPDX-License-Identifier: Apache-2.0
"""Tests the notifications about a veto, and that none of them advises releasing vetoed files."""

import pytest

from coordinator.notifications.request_events import VETO_REASON_HINT
from tests.coordinator.notifications.harness import EVERYBODY, Notifier
from tests.harness.documents import DAY, HOUR, MINUTE
from tests.harness.findings import org_with_findings

LATE_VETO = {
    "Vetoed after its approval: widget 1.0": EVERYBODY,
    "Urgent action needed: widget 1.0": "alice bob carol dan rita",
}


def test_everyone_learns_who_vetoed_and_where_to_read_the_reason() -> None:
    org = org_with_findings()
    notifier = Notifier(org)
    org.submit_request()
    org.veto(why="LURE")

    assert notifier.dispatch() == {"widget 1.0 was rejected by carol": EVERYBODY}

    message = notifier.message("rita")
    assert VETO_REASON_HINT in message.notification.paragraphs[0]
    assert message.command == "quorumseal show widget@1.0"
    assert "LURE" not in repr(message)


def test_a_veto_without_a_request_is_first_mentioned_when_approvers_are_invited() -> None:
    org = org_with_findings()
    notifier = Notifier(org)
    org.veto()
    assert notifier.dispatch() == {}

    org.submit_request()
    notifier.dispatch()
    assert "This request follows a veto by carol." in notifier.message("bob").notification.paragraphs[0]


def test_a_vetoer_is_told_of_an_override_once_unless_they_approved_it() -> None:
    org = org_with_findings()
    notifier = Notifier(org)
    org.veto("carol")
    org.veto("dan")
    org.release(by="alice dan")

    assert notifier.dispatch(MINUTE)["Approved after your veto: widget 1.0"] == "carol"
    assert notifier.dispatch(HOUR) == {}


def test_everyone_learns_of_a_late_veto_of_a_release_that_was_already_announced() -> None:
    org = org_with_findings()
    notifier = Notifier(org)
    org.release()
    notifier.dispatch(MINUTE)
    org.force("note", org.signed_veto("dan").to_json())

    assert notifier.dispatch(MINUTE) == LATE_VETO
    assert "vetoed by dan" in notifier.message("bob", "vetoed").notification.paragraphs[0]
    assert notifier.message("bob", "duties").command == "quorumseal hold widget@1.0 --reason TEXT"


@pytest.mark.slow
def test_a_vetoed_emergency_release_is_not_announced_as_approved_or_as_needing_ratification() -> None:
    org = org_with_findings()
    notifier = Notifier(org)
    org.release(action="break-glass")
    org.veto("dan")
    assert notifier.dispatch(MINUTE) == LATE_VETO

    org.submit_request()
    assert notifier.dispatch() == {"Please review widget 1.0": "alice bob carol dan"}
    assert notifier.message("bob").command == "quorumseal review widget@1.0"


def test_nobody_is_advised_to_reuse_vetoed_files_after_a_second_request_expires() -> None:
    org = org_with_findings()
    notifier = Notifier(org)
    org.submit_request()
    org.veto()
    org.submit_request()
    notifier.dispatch()

    notifier.dispatch(4 * DAY)

    assert notifier.message("rita").command == "quorumseal request widget@1.0 FILE"


def test_nobody_is_advised_to_resume_a_request_that_was_vetoed_after_a_policy_change() -> None:
    org = org_with_findings()
    notifier = Notifier(org)
    org.submit_request()
    org.change()
    org.veto()

    assert notifier.dispatch(HOUR)["Vetoed: widget 1.0"] == EVERYBODY
    assert "quorumseal request" not in repr(notifier.inbox.messages)
