# SPDX-License-Identifier: Apache-2.0
"""Tests for how ceremonies end, and for who is expected to decide until then."""

from typing import Any

import pytest

from quorumseal.replay.ceremony_state import EndReason
from quorumseal.rules.pending_approvers import invited_approvers, who_could_veto
from quorumseal.rules.state_machine import next_timer_at
from quorumseal.rules.termination import find_end_reason
from quorumseal.statements.notes import RequestNotes
from tests.harness.documents import DAY, HOUR, MINUTE, START, approval, need, subject
from tests.harness.in_memory_org import ROLES, InMemoryOrg
from tests.kernel.results import OK, TICK
from tests.rules.submission_helpers import approves, org_releasing, org_with, rejects

WINDOW = 10 * MINUTE
ALL = {"quorum": (need("engineering", 2), need("security", 2))}


@pytest.mark.parametrize(
    ("rule", "acts", "expected"),
    [
        ({}, "+alice", None),
        ({}, "+alice +carol", EndReason.COMMITTED),
        ({}, "+alice -carol", EndReason.REJECTED),
        ({}, "+alice -rita", EndReason.CANCELLED),
        ({}, "+alice -alice +carol", None),
        ({}, "-alice +carol +bob/phone", EndReason.COMMITTED),
        ({}, "-alice -bob", EndReason.REJECTED),
        (ALL, "-alice", EndReason.REJECTED),
        ({}, "!rita", EndReason.VOID),
        ({}, "+carol !carol +alice", None),
        ({}, "+carol !carol +alice +dan", EndReason.COMMITTED),
        ({}, "!carol !dan", EndReason.VOID),
    ],
)
def test_a_request_ends_as_soon_as_approvals_rejections_or_blocks_decide_its_outcome(
    rule: dict[str, Any], acts: str, expected: EndReason | None
) -> None:
    org = org_releasing(**rule)
    asked = org.submit_request()
    for act in acts.split():
        if act[0] == "!":
            org.block(act[1:], "alice bob")
        else:
            (org.approve if act[0] == "+" else org.reject)(asked, act[1:])
    assert org.ceremony_state_of(asked).ending is expected


def test_a_request_timeout_occurs_at_its_deadline_or_when_the_policy_expires() -> None:
    for org, end in (
        (InMemoryOrg(), START + MINUTE + 3 * DAY),
        (InMemoryOrg(expires=START + HOUR), START + HOUR),
    ):
        asked = org.submit_request()
        org.wait(end - org.now - TICK)
        assert (org.ceremony_state_of(asked).ending, next_timer_at(org.state)) == (None, end)
        org.wait(TICK)
        assert (org.ceremony_state_of(asked).ending, org.ceremony_state_of(asked).ended_at) == (
            EndReason.EXPIRED,
            end,
        )


def test_an_approval_logged_after_the_timeout_does_not_approve_the_request() -> None:
    org = InMemoryOrg()
    asked = org.approve(org.submit_request(), "alice")
    org.now += 3 * DAY
    org.force("statement", approval("carol", asked, org.now, ROLES).to_json(), asked)
    assert (
        find_end_reason(org.ceremony_state_of(asked), org.state, org.store, at=org.now) is EndReason.EXPIRED
    )


def test_the_first_commit_ends_the_other_requests_for_its_version() -> None:
    org = InMemoryOrg()
    others = (
        org.submit_request("bob"),
        org.submit_request("dan", artifacts=(subject(content=b"evil"),)),
        org.submit_request("bob", "break-glass"),
    )
    later = org.submit_request("bob", version="2.0")
    org.release()
    assert [org.ceremony_state_of(request).ending for request in (*others, later)] == [
        EndReason.SUPERSEDED
    ] * 3 + [None]


def test_a_revocation_ends_a_request_for_its_bytes_and_a_hold_does_not() -> None:
    org = InMemoryOrg()
    org.release()
    asked = org.submit_request(version="2.0", artifacts=(subject(),))
    org.release(action="hold")
    assert org.ceremony_state_of(asked).ending is None
    org.release(action="revoke")
    assert org.ceremony_state_of(asked).ending is EndReason.SUPERSEDED


def test_the_break_glass_veto_window_starts_at_the_quorum_and_later_approvals_do_not_move_it() -> None:
    org = InMemoryOrg()
    asked = org.approve(org.submit_request(action="break-glass"), "alice")
    org.wait(HOUR)
    met = org.now
    org.approve(asked, "carol")
    org.wait(WINDOW - TICK)
    org.approve(asked, "dan")
    assert who_could_veto(org.ceremony_state_of(asked).ceremony, frozenset()) == ("bob",)
    assert (org.ceremony_state_of(asked).ending, next_timer_at(org.state)) == (None, met + WINDOW)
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


def test_roles_are_invited_in_approval_order_but_all_at_once_for_break_glass() -> None:
    org = org_with(turns=("absent", "engineering", "security"))
    asked, urgent = org.submit_request(), org.submit_request(action="break-glass", version="2")
    engineers, security = ("alice", "bob"), ("carol", "dan")
    assert invited_approvers(org.ceremony_state_of(asked), org.state) == {
        "engineering": engineers,
        "security": (),
    }
    assert invited_approvers(org.ceremony_state_of(urgent), org.state) == {
        "engineering": engineers,
        "security": security,
    }
    org.approve(asked, "alice")
    assert invited_approvers(org.ceremony_state_of(asked), org.state) == {
        "engineering": (),
        "security": security,
    }
    org.reject(asked, "rita")
    assert invited_approvers(org.ceremony_state_of(asked), org.state) == {"engineering": (), "security": ()}


def test_a_signer_with_a_blocked_key_stays_a_pending_approver_only_with_another_key() -> None:
    org = InMemoryOrg()
    asked = org.approve(org.submit_request(), "dan")
    org.block("dan", "dan")
    org.block("carol", "carol")
    assert invited_approvers(org.ceremony_state_of(asked), org.state)["security"] == ("dan",)
    org.wait(MINUTE)
    assert (approves(org, asked, "dan"), approves(org, asked, "dan/spare")) == ("key.blocked", OK)


@pytest.mark.parametrize(("by", "objectors"), [("carol", {"carol"}), ("rita", set())])
def test_a_requester_who_cancels_is_not_listed_as_an_objector(by: str, objectors: set[str]) -> None:
    org = InMemoryOrg()
    assert org.ceremony_state_of(org.reject(org.submit_request(), by)).objectors == objectors
