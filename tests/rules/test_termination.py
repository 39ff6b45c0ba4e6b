# SPDX-License-Identifier: Apache-2.0
"""How ceremonies end, and who is awaited until then."""

from typing import Any

from quorumseal.rules.ceremony_state import EndReason
from quorumseal.rules.notes import RequestNotes
from quorumseal.rules.pending_approvers import who_could_veto, whose_turn
from quorumseal.rules.state_machine import next_change
from quorumseal.rules.termination import find_ending
from tests.harness.documents import DAY, HOUR, MINUTE, START, approval, need, subject
from tests.harness.in_memory_org import ROLES, InMemoryOrg
from tests.harness.table_tests import for_each_row
from tests.kernel.results import OK, TICK
from tests.rules.submission_helpers import approves, office_releasing, office_with, rejects

WINDOW = 10 * MINUTE
ALL = {"quorum": (need("engineering", 2), need("security", 2))}


@for_each_row(
    "rule, acts, expected",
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
def test_a_ceremony_ends_as_soon_as_its_end_is_certain(
    rule: dict[str, Any], acts: str, expected: EndReason | None
) -> None:
    office = office_releasing(**rule)
    asked = office.ask()
    for act in acts.split():
        if act[0] == "!":
            office.block(act[1:], "alice bob")
        else:
            (office.approve if act[0] == "+" else office.reject)(asked, act[1:])
    assert office.case(asked).ending is expected


def test_a_request_expires_at_its_deadline_or_with_the_policy() -> None:
    for office, end in (
        (InMemoryOrg(), START + MINUTE + 3 * DAY),
        (InMemoryOrg(expires=START + HOUR), START + HOUR),
    ):
        asked = office.ask()
        office.wait(end - office.now - TICK)
        assert (office.case(asked).ending, next_change(office.state)) == (None, end)
        office.wait(TICK)
        assert (office.case(asked).ending, office.case(asked).ended_at) == (EndReason.EXPIRED, end)


def test_approvals_that_a_coordinator_took_after_the_deadline_commit_nothing() -> None:
    office = InMemoryOrg()
    asked = office.approve(office.ask(), "alice")
    office.now += 3 * DAY
    office.force("statement", approval("carol", asked, office.now, ROLES).to_json(), asked)
    assert find_ending(office.case(asked), office.state, office.store, at=office.now) is EndReason.EXPIRED


def test_the_first_commit_ends_the_other_requests_for_its_version() -> None:
    office = InMemoryOrg()
    others = (
        office.ask("bob"),
        office.ask("dan", artifacts=(subject(content=b"evil"),)),
        office.ask("bob", "break-glass"),
    )
    later = office.ask("bob", version="2.0")
    office.release()
    assert [office.case(each).ending for each in (*others, later)] == [EndReason.SUPERSEDED] * 3 + [None]


def test_a_revocation_ends_a_request_for_its_bytes_and_a_hold_does_not() -> None:
    office = InMemoryOrg()
    office.release()
    asked = office.ask(version="2.0", artifacts=(subject(),))
    office.release(action="hold")
    assert office.case(asked).ending is None
    office.release(action="revoke")
    assert office.case(asked).ending is EndReason.SUPERSEDED


def test_the_veto_window_runs_from_the_quorum_and_no_further_approval_moves_it() -> None:
    office = InMemoryOrg()
    asked = office.approve(office.ask(action="break-glass"), "alice")
    office.wait(HOUR)
    met = office.now
    office.approve(asked, "carol")
    office.wait(WINDOW - TICK)
    office.approve(asked, "dan")
    assert who_could_veto(office.case(asked).ceremony, frozenset()) == ("bob",)
    assert (office.case(asked).ending, next_change(office.state)) == (None, met + WINDOW)
    office.wait(TICK)
    assert office.case(asked).is_committed


def test_the_window_ends_once_nobody_is_left_who_could_veto() -> None:
    office = InMemoryOrg()
    asked = office.approve(office.ask("bob", "break-glass"))
    assert office.case(asked).ending is None
    assert office.case(office.approve(asked, "dan")).is_committed


def test_a_quorum_that_a_block_broke_gets_a_new_window() -> None:
    office = InMemoryOrg()
    asked = office.approve(office.ask(action="break-glass"))
    office.block("carol", "carol")
    office.wait(HOUR)
    office.approve(asked, "dan")
    assert next_change(office.state) == office.now + WINDOW


def test_a_window_outlasts_the_deadline_and_not_the_expiry() -> None:
    office = InMemoryOrg()
    notes = RequestNotes(deadline=START + HOUR).to_json()
    vetoed, kept = (office.ask(action="break-glass", version=each, notes=notes) for each in "12")
    short = office.ask(action="break-glass", version="3", notes=None, expires=START + HOUR)
    office.now = START + HOUR - TICK
    for each in vetoed, kept, short:
        office.approve(each)
    office.wait(WINDOW - TICK)
    assert rejects(office, vetoed, "bob") == OK
    office.wait(TICK)
    assert [office.case(each).ending for each in (vetoed, kept, short)] == [
        EndReason.REJECTED,
        EndReason.COMMITTED,
        EndReason.EXPIRED,
    ]


def test_roles_are_invited_in_turn_but_in_an_emergency_all_at_once() -> None:
    office = office_with(turns=("absent", "engineering", "security"))
    asked, urgent = office.ask(), office.ask(action="break-glass", version="2")
    engineers, security = ("alice", "bob"), ("carol", "dan")
    assert whose_turn(office.case(asked), office.state) == {"engineering": engineers, "security": ()}
    assert whose_turn(office.case(urgent), office.state) == {"engineering": engineers, "security": security}
    office.approve(asked, "alice")
    assert whose_turn(office.case(asked), office.state) == {"engineering": (), "security": security}
    office.reject(asked, "rita")
    assert whose_turn(office.case(asked), office.state) == {"engineering": (), "security": ()}


def test_whoever_is_blocked_is_awaited_only_if_they_have_another_key() -> None:
    office = InMemoryOrg()
    asked = office.approve(office.ask(), "dan")
    office.block("dan", "dan")
    office.block("carol", "carol")
    assert whose_turn(office.case(asked), office.state)["security"] == ("dan",)
    office.wait(MINUTE)
    assert (approves(office, asked, "dan"), approves(office, asked, "dan/spare")) == ("key.blocked", OK)


@for_each_row("by, objectors", [("carol", {"carol"}), ("rita", set())])
def test_a_requester_who_cancels_is_no_objector(by: str, objectors: set[str]) -> None:
    office = InMemoryOrg()
    assert office.case(office.reject(office.ask(), by)).objectors == objectors
