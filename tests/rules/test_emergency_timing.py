# SPDX-License-Identifier: Apache-2.0
"""Tests when an emergency leaves its veto window, is delivered, and is ratified."""

from quorumseal.frozen import replace
from quorumseal.rules.break_glass import find_ratification_time, find_signed_end_of_veto_window
from quorumseal.rules.delivery import MAX_SIGNATURE_AGE, DeliveryReason, predict_emergency
from tests.harness.documents import MINUTE, approval, names, rejection
from tests.harness.in_memory_org import POLICY, ROLES, InMemoryOrg, witnessed_log
from tests.rules.delivery_helpers import INDEX, SIGNERS, notes_with
from tests.rules.staff_changes import change_rule
from tests.rules.submission_helpers import force_approvals


def test_the_date_of_a_rejection_does_not_move_the_veto_window() -> None:
    org = InMemoryOrg()
    change_rule(org, "break-glass", veto=names("security"))
    emergency = org.submit_request(action="break-glass")
    org.submit(rejection("bob", emergency, org.now + MINUTE, ROLES))
    org.approve(emergency)

    end = find_signed_end_of_veto_window(org.ceremony_state_of(emergency).ceremony, org.state)

    assert end == org.now + org.settings.veto_window


def test_an_earlier_regular_approval_does_not_ratify_an_emergency() -> None:
    org = InMemoryOrg()
    org.release()
    emergency = org.force_request(action="break-glass")
    for name in ("alice", "carol"):
        org.force("statement", approval(name, emergency, org.now, ROLES).to_json(), emergency)
    org.now += org.settings.veto_window
    org.force("commit", None, emergency)
    ceremony = org.ceremony_state_of(emergency)
    assert ceremony.is_committed

    assert find_ratification_time(ceremony, org.store) is None


def test_a_regular_approval_during_the_veto_window_does_not_ratify_an_emergency_committed_after_it() -> None:
    org = InMemoryOrg()
    regular = org.submit_request()
    emergency = org.approve(org.escalate(regular))

    # An honest coordinator would end the emergency as superseded.
    org.force("commit", None, force_approvals(org, regular))
    org.now += org.settings.veto_window
    org.force("commit", None, emergency)

    ceremony = org.ceremony_state_of(emergency)
    assert ceremony.is_committed
    assert find_ratification_time(ceremony, org.store) is None


def test_a_long_veto_window_delays_delivery_only_if_a_rule_lets_someone_veto() -> None:
    target = replace(INDEX, break_glass=True)
    notes = notes_with(target, veto_window=MAX_SIGNATURE_AGE)
    org = InMemoryOrg(signers=SIGNERS, notes=notes, log=witnessed_log("pub"))
    draft = org.draft(action="break-glass")
    assert predict_emergency(draft, org.state) == {target: DeliveryReason.WINDOW}

    change_rule(org, "break-glass", veto=frozenset())
    assert predict_emergency(draft, org.state) == {target: None}

    org.change(rules=POLICY.rules[:2])
    assert predict_emergency(draft, org.state) == {target: None}
