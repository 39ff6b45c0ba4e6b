# SPDX-License-Identifier: Apache-2.0
"""Tests the rules for an emergency that escalates a regular request, and the attacks on that link."""

import random
from datetime import timedelta
from typing import Any, Final

import pytest

from quorumseal.frozen import replace
from quorumseal.kernel.statements import Request
from quorumseal.replay.ceremony_state import EndReason, ceremonies_of
from quorumseal.replay.escalation import find_partner, find_regular, stops_emergency
from quorumseal.rules.break_glass import reports_due
from quorumseal.rules.delivery import DeliveryReason, predict_emergency
from quorumseal.rules.job_resumption import find_predecessors
from quorumseal.rules.pending_approvers import invited_approvers
from quorumseal.rules.work import list_interrupted_work
from quorumseal.statements.notes import DecisionNotes, RequestNotes
from quorumseal.statements.policy_settings import Target
from tests.harness.documents import DAY, HOUR, MINUTE, names, need, rejection, rule, signer, subject
from tests.harness.in_memory_org import InMemoryOrg, witnessed_log
from tests.harness.keys import key
from tests.kernel.results import OK, answer
from tests.rules.delivery_helpers import INDEX, SECOND, notes_with, publish, report, status
from tests.rules.submission_helpers import approves, asks, rejects, verdict

ALL: Final = "engineering security release everyone"
WINDOW: Final = 10 * MINUTE
TARGET: Final = replace(INDEX, break_glass=True)


def team(*, counts: bool = True, veto: str = "engineering release security", **changes: Any) -> InMemoryOrg:
    """Return the CI tutorial's organization, with the addition of erin, who has no approving role."""
    people = {"alice": "engineering", "bob": "security", "carol": "release", "erin": ""}
    signers = [signer(name, f"{role} everyone") for name, role in people.items()]
    signers += [signer("ci", "jobs", machine=True), signer("pub", "publishers", machine=True)]
    three = (need("engineering"), need("release"), need("security"))
    two = (need("everyone", 2),)
    rules = (
        rule(
            "release",
            three,
            "everyone jobs",
            veto=names(veto),
            requester_counts=True,
            waivable=names("tests"),
        ),
        rule("revoke", two, "everyone", requester_counts=True),
        rule(
            "break-glass",
            two,
            "everyone",
            veto=names("everyone"),
            requester_counts=counts,
            waivable=names("tests"),
        ),
    )
    return InMemoryOrg(**{"signers": tuple(signers), "rules": rules, "notes": notes_with(TARGET), **changes})


def link(org: InMemoryOrg, regular: Request) -> dict[str, Any]:
    return dict(RequestNotes(deadline=org.now + DAY, escalates=regular.digest).to_json())


def pair(org: InMemoryOrg, by: str = "alice", approvers: str = "") -> tuple[Request, Request]:
    """Return CI's request on behalf of alice and its emergency, both of which the approvers have approved."""
    regular = org.submit_request("ci", on_behalf_of="alice")
    emergency = org.submit_request(by, "break-glass", notes=link(org, regular))
    for name in approvers.split():
        org.approve(regular, name, ALL)
        org.approve(emergency, name, ALL)
    return regular, emergency


def shipped(org: InMemoryOrg) -> tuple[Request, Request]:
    regular, emergency = pair(org, approvers="alice bob")
    org.wait(WINDOW)
    org.cosign_checkpoint()
    return regular, emergency


def commit_early(org: InMemoryOrg, emergency: Request) -> None:
    org.force("commit", None, emergency)
    org.force("status", {"head": org.state.witness_state.head})
    org.cosign_checkpoint()


def ends(org: InMemoryOrg, *requests: Request) -> tuple[EndReason | None, ...]:
    return tuple(org.ceremony_state_of(request).ending for request in requests)


def with_new_key(org: InMemoryOrg, name: str) -> dict[str, Any]:
    """Return the policy changes that give one person a new signing key."""
    new = (key(f"{name}/new"),)
    return {
        "signers": tuple(
            replace(member, keys=new) if member.name == name else member
            for member in org.state.policy.signers
        )
    }


@pytest.mark.slow
def test_an_emergency_is_delivered_and_one_more_approval_ratifies_it_without_a_second_delivery() -> None:
    org = team()
    regular, emergency = shipped(org)
    assert status(org, emergency) == "pending due"
    report(org, emergency, "started delivered")
    org.wait(2 * DAY)
    org.approve(regular, "carol", ALL)
    org.cosign_checkpoint()
    assert verdict(org, regular) == OK
    assert status(org, regular) == "delivered"


def test_a_regular_quorum_during_the_veto_window_uses_no_quota_and_needs_no_report() -> None:
    org = team()
    regular, emergency = pair(org, approvers="alice bob")
    org.approve(regular, "carol", ALL)
    assert ends(org, regular, emergency) == (EndReason.COMMITTED, EndReason.SUPERSEDED)
    assert not reports_due("widget", org.state, org.store)


def test_a_veto_of_the_regular_request_ends_the_emergency() -> None:
    org = team()
    regular, emergency = pair(org, "bob", "alice bob")
    org.reject(regular, "carol", ALL)
    assert ends(org, regular, emergency) == (EndReason.REJECTED, EndReason.REJECTED)


@pytest.mark.parametrize(("by", "roles"), [("alice", ""), ("carol", ALL)])
def test_a_cancellation_of_the_regular_request_ends_the_emergency_without_vetoing_the_version(
    by: str, roles: str
) -> None:
    org = team()
    regular, emergency = pair(org, "bob", "alice bob")
    org.submit(rejection(by, regular, org.now, roles, notes=DecisionNotes(cancels=True).to_json()))
    assert ends(org, regular, emergency) == (EndReason.CANCELED, EndReason.CANCELED)
    assert "vetoes" not in (org.submit_request("bob").notes or {})


@pytest.mark.parametrize("notes", [None, {"cancels": True}])
def test_no_reader_accepts_the_commit_of_an_emergency_whose_regular_request_was_stopped(notes: Any) -> None:
    org = team()
    regular, emergency = pair(org, "bob", "alice bob")
    org.force("statement", rejection("carol", regular, org.now, ALL, notes=notes).to_json(), regular)
    expected = "break_glass.called_off" if notes else "request.vetoes"
    assert answer(org.force, "commit", None, emergency) == approves(org, emergency, "erin", ALL) == expected


def test_a_veto_over_emergencies_gives_no_veto_over_the_regular_request() -> None:
    org = team()
    regular, emergency = pair(org, approvers="alice bob")
    assert rejects(org, emergency, "erin", ALL) == OK
    assert rejects(org, regular, "erin", ALL) == "decision.not_allowed no_role"
    assert ends(org, regular, emergency) == (None, EndReason.REJECTED)


@pytest.mark.parametrize("by", ["erin", "bob"])
def test_canceling_a_decoy_for_the_same_files_does_not_end_the_emergency(by: str) -> None:
    org = team()
    regular, emergency = pair(org, approvers="alice bob")
    decoy = org.cancel(org.submit_request("erin"), by)
    assert ends(org, decoy, regular, emergency) == (EndReason.CANCELED, None, None)


def test_a_canceled_request_from_before_the_regular_request_does_not_call_the_emergency_off() -> None:
    org = team()
    org.cancel(org.submit_request("ci", on_behalf_of="alice"), "alice")
    assert status(org, shipped(org)[1]) == "pending due"


def test_blocking_an_absent_approver_ends_only_the_regular_request() -> None:
    org = team()
    regular, emergency = pair(org, approvers="alice bob")
    org.block("carol", "alice bob")
    org.wait(WINDOW)
    assert ends(org, regular, emergency) == (EndReason.VOID, EndReason.COMMITTED)
    assert asks(org, "alice", "break-glass", "2.0") == OK


@pytest.mark.parametrize("requester", [{"by": "erin"}, {"by": "ci", "on_behalf_of": "erin"}])
def test_blocking_the_author_of_the_regular_request_ends_both_requests(requester: dict[str, Any]) -> None:
    org = team()
    regular = org.submit_request(**requester)
    emergency = org.submit_request("alice", "break-glass", notes=link(org, regular))
    org.block("erin", "alice bob")
    assert ends(org, regular, emergency) == (EndReason.VOID, EndReason.CANCELED)


def test_a_job_that_a_blocked_person_started_is_neither_admitted_nor_approved() -> None:
    org = team()
    org.block("erin", "alice bob")
    assert asks(org, "ci", on_behalf_of="erin") == "request.not_allowed blocked"
    forced = org.force_request("ci", on_behalf_of="erin")
    assert approves(org, forced, "bob", ALL) == "request.not_allowed blocked"


def test_the_policy_that_replaces_a_stolen_key_does_not_revive_the_job_that_the_thief_started() -> None:
    org = team()
    stolen = org.submit_request("ci", on_behalf_of="erin")
    org.change(**with_new_key(org, "erin"))
    org.resume(stolen)
    found = ceremonies_of(org.store, "widget", "1.0")
    assert not find_predecessors(found[-1], found)


@pytest.mark.parametrize(
    ("action", "changes"),
    [
        ("break-glass", {"artifacts": (subject(content=b"evil"),)}),
        ("break-glass", {"waivers": names("tests")}),
        ("break-glass", {"version": "2.0", "artifacts": (subject(),)}),
        ("release", {}),
    ],
)
def test_an_invalid_link_is_refused_and_gets_no_approval_if_the_coordinator_logs_it(
    action: str, changes: dict[str, Any]
) -> None:
    org = team()
    notes = link(org, org.submit_request("ci", on_behalf_of="alice"))
    assert asks(org, "erin", action, notes=notes, **changes) == "request.mismatch link"
    forced = org.force_request("erin", action, notes=notes, **changes)
    assert find_regular(forced, org.store) is None
    assert approves(org, forced, "bob", ALL) == "break_glass.called_off"


def test_a_request_that_has_expired_cannot_be_escalated() -> None:
    org = team()
    regular = org.submit_request("ci", on_behalf_of="alice")
    org.wait(3 * DAY)
    assert asks(org, "bob", "break-glass", notes=link(org, regular)) == "request.mismatch link"


def test_a_vetoed_request_cannot_be_escalated_although_the_coordinator_keeps_it_open() -> None:
    org = team()
    regular = org.submit_request("ci", on_behalf_of="alice")
    org.force("statement", rejection("carol", regular, org.now, ALL).to_json(), regular)

    assert ends(org, regular) == (None,)
    assert asks(org, "bob", "break-glass", notes=link(org, regular)) == "request.mismatch link"


def test_an_escalation_does_not_make_the_author_an_approver() -> None:
    org = team(counts=False)
    _, emergency = pair(org, "bob")
    org.submit_request("erin")
    assert approves(org, emergency, "alice", ALL) == "decision.not_allowed requester"
    assert invited_approvers(org.ceremony_state_of(emergency), org.state) == {"everyone": ("carol", "erin")}


def test_whoever_rejected_the_regular_request_cannot_approve_the_emergency() -> None:
    org = team(veto="security")
    regular, emergency = pair(org)
    org.reject(regular, "carol", ALL)
    assert approves(org, emergency, "carol", ALL) == "decision.final"
    assert approves(org, emergency, "bob", ALL) == OK


def test_an_early_commit_is_not_delivered_early_and_a_veto_still_stops_the_delivery() -> None:
    org = team()
    regular, emergency = pair(org, approvers="alice bob")
    commit_early(org, emergency)
    org.wait(WINDOW - SECOND)
    assert status(org, emergency) == "pending veto-window"
    org.reject(regular, "carol", ALL)
    org.wait(WINDOW)
    assert status(org, emergency) == "paused vetoed"


def test_a_backdated_approval_does_not_shorten_the_publishers_veto_window() -> None:
    org = team()
    _, emergency = pair(org, approvers="alice")
    org.approve(emergency, "bob", ALL, signed_at=org.now - HOUR)
    commit_early(org, emergency)
    assert status(org, emergency) == "pending veto-window"


def test_a_surplus_approval_does_not_restart_the_publishers_veto_window() -> None:
    org = team()
    _, emergency = pair(org, approvers="alice bob")
    org.wait(WINDOW - MINUTE)
    org.approve(emergency, "erin", ALL)
    org.wait(MINUTE)
    org.cosign_checkpoint()
    assert status(org, emergency) == "pending due"


def test_a_veto_of_a_parallel_request_stops_the_delivery_of_an_emergency_without_a_link() -> None:
    org = team()
    regular = org.submit_request("ci", on_behalf_of="alice")
    emergency = org.approve(org.submit_request("alice", "break-glass"), "alice bob", ALL)
    commit_early(org, emergency)
    org.reject(regular, "carol", ALL)
    org.wait(WINDOW)
    assert status(org, emergency) == "paused vetoed"


@pytest.mark.parametrize(
    ("stop", "expected"), [("reject", "paused vetoed"), ("cancel", "skipped called-off")]
)
def test_stopping_the_resumed_request_stops_the_delivery(stop: str, expected: str) -> None:
    org = team()
    regular, emergency = shipped(org)
    org.change()
    getattr(org, stop)(org.resume(regular), "bob")
    org.cosign_checkpoint()
    publish(org, emergency)
    assert status(org, emergency) == expected


def test_an_emergency_that_lists_an_earlier_veto_is_delivered() -> None:
    org = team()
    org.reject(org.submit_request("erin"), "carol", ALL)
    assert status(org, shipped(org)[1]) == "pending due"


def test_the_regular_request_can_be_resumed_across_a_policy_change_after_the_emergency() -> None:
    org = team()
    regular, _ = shipped(org)
    org.change()
    org.resume(regular)
    found = ceremonies_of(org.store, "widget", "1.0")
    assert find_predecessors(found[-1], found) == [found[0]]


def test_the_regular_request_cannot_be_resumed_after_its_emergency_was_vetoed() -> None:
    org = team()
    regular, emergency = pair(org, approvers="alice bob")
    org.reject(emergency, "erin", ALL)
    org.change()
    org.resume(regular)
    found = ceremonies_of(org.store, "widget", "1.0")
    assert not find_predecessors(found[-1], found)


def test_a_request_is_no_longer_listed_as_interrupted_once_its_release_is_approved() -> None:
    org = team()
    pair(org)
    org.change()
    assert len(list(list_interrupted_work(org.state, org.store, at=org.now))) == 2
    org.approve(org.submit_request("erin"), "alice bob carol", ALL)
    assert not list(list_interrupted_work(org.state, org.store, at=org.now))


def test_the_expiry_of_the_regular_request_does_not_end_the_emergency() -> None:
    org = team()
    regular = org.submit_request("ci", on_behalf_of="alice")
    org.wait(3 * DAY - 3 * MINUTE)
    emergency = org.approve(
        org.submit_request("alice", "break-glass", notes=link(org, regular)), "alice bob", ALL
    )
    org.wait(WINDOW)
    assert ends(org, regular, emergency) == (EndReason.EXPIRED, EndReason.COMMITTED)


@pytest.mark.parametrize(
    ("target", "settings", "witnesses", "reason"),
    [
        (TARGET, {}, "alice pub", None),
        (TARGET, {}, "alice", DeliveryReason.WITNESS),
        (INDEX, {}, "alice pub", DeliveryReason.BREAK_GLASS),
        (replace(TARGET, manual=True), {}, "alice pub", DeliveryReason.MANUAL),
        (TARGET, {"veto_window": 2 * HOUR}, "alice pub", DeliveryReason.WINDOW),
        (TARGET, {"veto_window": 3 * HOUR}, "alice pub", DeliveryReason.WINDOW),
        (TARGET, {"demo": True}, "alice pub", DeliveryReason.DEMO),
    ],
)
def test_the_prediction_for_an_emergency_is_what_happens_while_all_laptops_are_closed(
    target: Target, settings: dict[str, Any], witnesses: str, reason: DeliveryReason | None
) -> None:
    org = team(notes=notes_with(target, **settings), log=witnessed_log(witnesses))
    _, emergency = pair(org, approvers="alice bob")
    assert predict_emergency(emergency, org.state) == {target: reason}
    org.wait(org.settings.veto_window + SECOND)
    org.cosign_checkpoint("pub" if "pub" in witnesses else "")
    assert status(org, emergency).partition(" ")[2] == (reason or "due")


def test_nothing_is_predicted_if_the_settings_are_unreadable() -> None:
    org = team()
    _, emergency = pair(org)
    org.change_by_newer_version()
    assert not predict_emergency(emergency, org.state)


@pytest.mark.slow
@pytest.mark.parametrize("seed", range(20))
def test_a_stopped_regular_request_never_leaves_an_emergency_that_is_open_or_due(seed: int) -> None:
    chance = random.Random(seed)
    org = team(veto=chance.choice(["security", "engineering release security"]))
    regular, emergency = pair(org, chance.choice(["alice", "bob", "erin"]))
    for _ in range(10):
        name = chance.choice(["alice", "bob", "carol", "erin"])
        request = chance.choice([regular, emergency])
        org.wait(chance.choice([SECOND, SECOND, WINDOW]))
        chance.choice([approves] * 4 + [rejects])(org, request, name, ALL)
        org.cosign_checkpoint()
        (first, second) = ends(org, regular, emergency)
        stopped = org.ceremony_state_of(regular)
        if first is EndReason.CANCELED or stopped.vetoed_by:
            expected = "paused vetoed" if stopped.vetoed_by else "skipped called-off"
            assert second is not None
            assert second is not EndReason.COMMITTED or status(org, emergency) == expected


def test_an_emergencys_partner_is_its_regular_request_or_else_a_later_one_for_the_same_files() -> None:
    def partner_of(request: Request) -> Request | None:
        found = find_partner(org.ceremony_state_of(request), ceremonies_of(org.store, "widget", "1.0"))
        return found.request if found else None

    org = team()
    regular = org.submit_request("ci", on_behalf_of="alice")
    org.wait(3 * DAY - HOUR)
    emergency = org.submit_request("alice", "break-glass", notes=link(org, regular))
    assert partner_of(emergency) == regular
    assert partner_of(org.submit_request("bob", "break-glass")) is None
    org.wait(HOUR)
    org.submit_request("bob", artifacts=(subject(content=b"other"),))
    assert partner_of(emergency) == regular
    later = org.submit_request("carol")
    assert partner_of(emergency) == later


def test_only_one_of_two_emergencies_whose_veto_windows_have_ended_is_committed() -> None:
    org = team()
    _, first = pair(org, approvers="alice bob")
    second = org.approve(org.submit_request("bob", "break-glass", notes=first.notes), "alice bob", ALL)
    org.wait(WINDOW)
    assert ends(org, first, second) == (EndReason.COMMITTED, EndReason.SUPERSEDED)


def test_only_the_escalated_request_and_its_continuations_stop_an_emergency() -> None:
    org = team()
    regular, emergency = pair(org)
    assert stops_emergency(regular, emergency, org.store)
    assert not stops_emergency(org.submit_request("erin"), emergency, org.store)


@pytest.mark.parametrize(("delay", "ending"), [(HOUR, EndReason.SUPERSEDED), (DAY, None)])
def test_a_hold_supersedes_a_later_request_only_if_it_lasts_almost_as_long(
    delay: timedelta, ending: EndReason | None
) -> None:
    org = InMemoryOrg()
    org.release()
    first = org.submit_request("alice", "hold")
    org.wait(delay)
    second = org.submit_request("bob", "hold")
    org.approve(first, "bob carol")
    assert org.ceremony_state_of(first).is_committed
    assert org.ceremony_state_of(second).ending is ending
