# SPDX-License-Identifier: Apache-2.0
"""Tests the veto window, the quota, the report, and the ratification of a break-glass release."""

from quorumseal.replay.ceremony_state import EndReason
from quorumseal.replay.log_state import revocations_of
from quorumseal.rules.break_glass import find_ratification_time
from quorumseal.rules.pending_approvers import who_could_veto
from quorumseal.rules.state_machine import next_timer_at
from quorumseal.statements.notes import Report, RequestNotes
from tests.harness.documents import DAY, HOUR, MINUTE, START, subject
from tests.harness.in_memory_org import InMemoryOrg
from tests.kernel.results import FOREIGN, OK, TICK
from tests.rules.submission_helpers import asks, org_with, rejects

WINDOW = 10 * MINUTE


def test_the_break_glass_veto_window_starts_at_the_quorum_and_later_approvals_do_not_move_it() -> None:
    org = InMemoryOrg()
    asked = org.approve(org.submit_request(action="break-glass"), "alice")
    org.wait(HOUR)
    met = org.now
    org.approve(asked, "carol")
    org.wait(WINDOW - TICK)
    org.approve(asked, "dan")
    assert who_could_veto(org.ceremony_state_of(asked).ceremony, frozenset()) == ("bob",)
    assert org.ceremony_state_of(asked).ending is None
    assert next_timer_at(org.state) == met + WINDOW
    org.wait(TICK)
    assert org.ceremony_state_of(asked).is_committed


def test_the_break_glass_veto_window_ends_early_once_nobody_is_left_who_could_veto() -> None:
    org = InMemoryOrg()
    asked = org.approve(org.submit_request("bob", "break-glass"))
    assert org.ceremony_state_of(asked).ending is None
    assert org.ceremony_state_of(org.approve(asked, "dan")).is_committed


def test_the_break_glass_veto_window_restarts_when_a_quorum_lost_to_a_key_block_is_regained() -> None:
    org = InMemoryOrg()
    asked = org.approve(org.submit_request(action="break-glass"))
    org.block("carol", "carol")
    org.wait(HOUR)
    org.approve(asked, "dan")
    assert next_timer_at(org.state) == org.now + WINDOW


def test_the_break_glass_veto_window_may_outlast_the_timeout_but_not_the_request_expiry() -> None:
    org = InMemoryOrg()
    notes = RequestNotes(deadline=START + HOUR).to_json()
    vetoed, kept = (
        org.submit_request(action="break-glass", version=version, notes=notes) for version in "12"
    )
    short = org.submit_request(action="break-glass", version="3", notes=None, expires=START + HOUR)
    org.now = START + HOUR - TICK
    for request in vetoed, kept, short:
        org.approve(request)
    org.wait(WINDOW - TICK)
    assert rejects(org, vetoed, "bob") == OK
    org.wait(TICK)
    assert [org.ceremony_state_of(request).ending for request in (vetoed, kept, short)] == [
        EndReason.REJECTED,
        EndReason.COMMITTED,
        EndReason.EXPIRED,
    ]


def test_break_glass_has_a_quota_for_each_product_and_quarter() -> None:
    org = org_with(break_glass_per_quarter=1)
    waiting = org.submit_request("bob", "break-glass", "2.0")
    first = org.release(action="break-glass")
    assert org.ceremony_state_of(waiting).ending is EndReason.VOID
    org.declare(Report, "alice", request=first.digest, text=FOREIGN)
    assert asks(org, action="break-glass", version="3") == "break_glass.quota"
    assert asks(org, action="break-glass", version="3", product="gadget") == OK
    org.wait(91 * DAY)
    assert asks(org, action="break-glass", version="3") == OK


def test_an_overdue_incident_report_blocks_the_next_break_glass_request() -> None:
    org = InMemoryOrg()
    first = org.release(action="break-glass")
    assert asks(org, action="break-glass", version="2") == OK
    org.wait(3 * DAY)
    assert asks(org, action="break-glass", version="3") == "break_glass.report_due"
    org.declare(Report, "alice", request=first.digest, text=FOREIGN)
    assert asks(org, action="break-glass", version="3") == OK


def test_the_time_for_an_incident_report_starts_at_the_commit_and_not_at_the_request() -> None:
    org = InMemoryOrg()
    emergency = org.submit_request(action="break-glass")
    org.wait(HOUR)
    org.approve(emergency)
    org.wait(WINDOW)

    org.wait(org.settings.report_within - MINUTE)
    assert asks(org, action="break-glass", version="2") == OK
    org.wait(MINUTE)
    assert asks(org, action="break-glass", version="3") == "break_glass.report_due"


def test_break_glass_release_is_ratified_when_the_regular_quorum_approves_its_files() -> None:
    org = InMemoryOrg()
    emergency = org.ceremony_state_of(org.release(action="break-glass"))
    regular = org.submit_request()
    assert find_ratification_time(emergency, org.store) is None
    org.wait(HOUR)
    org.approve(regular)
    assert find_ratification_time(emergency, org.store) == org.now


def test_break_glass_release_is_not_ratified_by_a_regular_request_that_expires() -> None:
    org = InMemoryOrg()
    emergency = org.ceremony_state_of(org.release(action="break-glass"))
    regular = org.approve(org.submit_request(), "alice")
    org.wait(3 * DAY)

    assert org.ceremony_state_of(regular).ending is EndReason.EXPIRED
    assert find_ratification_time(emergency, org.store) is None


def test_break_glass_release_is_not_ratified_by_a_later_release_of_other_files() -> None:
    org = InMemoryOrg()
    emergency = org.ceremony_state_of(org.release(action="break-glass"))
    org.release(action="revoke")
    lifts = frozenset(outcome.commit for outcome in revocations_of(org.state, org.store, "widget"))
    assert org.ceremony_state_of(
        org.release(artifacts=(subject(content=b"other"),), lifts=lifts)
    ).is_committed
    assert find_ratification_time(emergency, org.store) is None


def test_break_glass_request_that_was_never_approved_has_no_ratification() -> None:
    org = InMemoryOrg()
    emergency = org.reject(org.submit_request("bob", "break-glass"), "bob")
    org.release()
    assert find_ratification_time(org.ceremony_state_of(emergency), org.store) is None
