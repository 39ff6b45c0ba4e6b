# SPDX-License-Identifier: Apache-2.0
"""Tests that a regular request and the emergency that escalates it are announced as one release."""

from typing import Any

import pytest

from quorumseal.frozen import replace
from quorumseal.statements.notes import RequestNotes
from tests.coordinator.notifications.harness import EVERYBODY, Notifier
from tests.harness.documents import DAY, HOUR, MINUTE, need, signer
from tests.harness.findings import org_with_findings
from tests.harness.in_memory_org import POLICY, witnessed_log
from tests.harness.publishers import PYPI, with_targets

APPROVE = "quorumseal approve widget@1.0"
BY_ENGINEERS = (
    *POLICY.rules[:2],
    replace(POLICY.rules[2], quorum=(need("engineering", 2),)),
    POLICY.rules[3],
)


@pytest.mark.slow
def test_one_command_approves_an_emergency_and_later_ratifies_it() -> None:
    notifier = Notifier(org := org_with_findings())
    regular = org.submit_request()
    assert notifier.dispatch() == {"Please review widget 1.0": "alice bob carol dan"}
    emergency = org.escalate(regular, "rita")
    assert notifier.dispatch() == {
        "Break-glass: review widget 1.0 now": "alice bob carol dan",
        "Break-glass: widget 1.0 was requested": "audit rita",
    }
    assert notifier.message("carol").command == APPROVE
    org.approve(regular, "alice")
    org.approve(emergency)
    org.wait(10 * MINUTE)
    org.cosign_checkpoint()
    invitation = "Please ratify the break-glass release of widget 1.0"
    assert notifier.dispatch()[invitation] == "carol dan"
    assert {message.command for message in notifier.inbox.messages if message.subject == invitation} == {
        APPROVE
    }
    assert notifier.dispatch(2 * DAY)[f"Reminder: {invitation}"] == "carol dan"


def test_approvers_get_one_invitation_each_and_still_get_the_reminders_of_the_regular_request() -> None:
    notifier = Notifier(org := org_with_findings(rules=BY_ENGINEERS))
    regular = org.submit_request(notes=RequestNotes(deadline=org.now + 4 * HOUR).to_json())
    org.escalate(regular, "rita")
    assert notifier.dispatch() == {
        "Break-glass: review widget 1.0 now": "alice bob",
        "Break-glass: widget 1.0 was requested": "audit carol dan rita",
        "Please review widget 1.0": "carol dan",
    }
    assert notifier.dispatch(2 * HOUR) == {
        "Still waiting for approval: the release of widget 1.0": "rita",
        "Please review widget 1.0": "alice bob",
        "Reminder: Please review widget 1.0": "carol dan",
    }


def test_the_regular_request_is_announced_once_its_emergency_is_vetoed() -> None:
    notifier = Notifier(org := org_with_findings())
    emergency = org.escalate(org.submit_request(), "rita")
    notifier.dispatch()
    org.reject(emergency, "bob")
    assert notifier.dispatch() == {
        "The break-glass release of widget 1.0 was rejected by bob": EVERYBODY,
        "Please review widget 1.0": "alice bob carol dan",
    }


def test_everyone_hears_once_that_a_veto_ended_both_requests() -> None:
    notifier = Notifier(org := org_with_findings())
    org.escalate(regular := org.submit_request())
    org.reject(regular, "carol")
    assert notifier.dispatch() == {"widget 1.0 was rejected by carol": EVERYBODY}
    assert "Its emergency release will not take place." in notifier.message("bob").notification.paragraphs[0]


def test_everyone_hears_that_the_regular_approvals_overtook_the_emergency() -> None:
    notifier = Notifier(org := org_with_findings())
    org.escalate(regular := org.submit_request())
    org.approve(regular)
    assert notifier.dispatch() == {"Break-glass is no longer needed for widget 1.0": EVERYBODY}


@pytest.mark.parametrize(
    ("witnesses", "changes", "prediction"),
    [
        ("alice pub", {}, "it is due to be published to widget-pypi after that time."),
        ("alice", {}, "it is due to be published to widget-pypi after that time, as soon as"),
        ("alice pub", {"manual": True}, "one approver alone can have it published to widget-pypi"),
        ("alice", {"break_glass": None}, "will not be published to widget-pypi unless it is ratified"),
        ("alice", {"files": ("*.whl",)}, "will not be published to widget-pypi, because the release lacks"),
    ],
)
def test_a_veto_alert_says_whether_the_emergency_is_uploaded_if_nobody_objects(
    witnesses: str, changes: dict[str, Any], prediction: str
) -> None:
    target = replace(replace(PYPI, break_glass=True), **changes)
    org = org_with_findings(log=witnessed_log(witnesses), **with_targets(target))
    notifier = Notifier(org)
    org.approve(org.submit_request(action="break-glass"))

    notifier.dispatch()

    text = " ".join(notifier.message("dan").notification.paragraphs)
    assert prediction in text
    assert text.count("widget-pypi") == 1


def test_a_phone_gets_a_link_to_the_request_whose_veto_stops_the_most() -> None:
    phones = (*POLICY.signers, signer("erin/phone", "security"), signer("finn/phone", "engineering"))
    notifier = Notifier(org := org_with_findings(signers=phones))
    regular = org.submit_request(notes=RequestNotes(deadline=org.now + HOUR).to_json())
    emergency = org.escalate(regular)
    notifier.dispatch()
    assert notifier.message("erin").link == notifier.phone_link(regular.digest, "erin")
    assert notifier.message("finn").link == notifier.phone_link(emergency.digest, "finn")
    notifier.dispatch(HOUR)  # The regular request expires, and the emergency goes on.
    assert notifier.message("erin").link == notifier.phone_link(emergency.digest, "erin")


@pytest.mark.parametrize("was_invited", [True, False])
def test_an_emergency_is_announced_only_to_those_who_got_no_invitation(was_invited: bool) -> None:
    notifier = Notifier(org := org_with_findings())
    emergency = org.submit_request(action="break-glass")
    if was_invited:
        notifier.dispatch()
    org.approve(emergency, "alice")

    sent = notifier.dispatch()
    if was_invited:
        assert sent == {}
    else:
        assert sent["Break-glass: widget 1.0 was requested"] == "alice audit bob rita"


def test_the_reminders_of_an_expiry_and_of_its_ratification_are_due_together() -> None:
    notifier = Notifier(org := org_with_findings())
    regular = org.submit_request(notes=RequestNotes(deadline=org.now + 3 * DAY).to_json())
    org.approve(org.escalate(regular, "rita"))
    org.wait(30 * MINUTE)
    org.cosign_checkpoint()
    notifier.dispatch()

    subjects = " ".join(notifier.dispatch(35 * HOUR + 31 * MINUTE))
    assert "Reminder: Please ratify" in subjects
    assert "Reminder: Break-glass: widget 1.0 expires" in subjects
