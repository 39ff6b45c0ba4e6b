# SPDX-License-Identifier: Apache-2.0
"""What a coordinator and a replica do with signed content from a newer version."""

from collections.abc import Callable
from typing import Any

import pytest

from quorumseal.frozen import replace
from quorumseal.kernel.statements import Rejection
from quorumseal.proofs.strict_json.values import digest_of
from quorumseal.rules.ceremony_state import EndReason
from quorumseal.rules.notes import (
    DecisionNotes,
    Extension,
    Reminder,
    RequestNotes,
    Unreadable,
    attachments_of,
)
from quorumseal.rules.pending_approvers import whose_turn
from quorumseal.rules.policy_settings import PolicySettings, agent_keys_of, has_readable_terms, is_drill
from quorumseal.rules.state import read_snapshot, write_snapshot
from quorumseal.rules.termination import commits_at
from tests.harness.documents import DAY, HOUR, START, approval, sign
from tests.harness.in_memory_org import ROLES, ROOT, TERMS, InMemoryOrg
from tests.harness.keys import key
from tests.rules.submission_helpers import attempt

SETTINGS: dict[str, Any] = TERMS.to_json()


@pytest.fixture
def office() -> InMemoryOrg:
    """Return an organization that has released widget 1.0 and then adopted an unknown setting."""
    office = InMemoryOrg()
    office.release()
    office.change_by_newer_version()
    return office


@pytest.mark.parametrize(
    "changes",
    [
        {"future_setting": True},
        {"deadline": "3 fortnights"},
        {"calendar": SETTINGS["calendar"] | {"future_setting": True}},
        {"agents": [agent | {"future_setting": True} for agent in SETTINGS["agents"]]},
    ],
)
def test_one_unknown_field_or_value_makes_the_settings_unreadable_but_not_the_agent_keys(
    changes: dict[str, Any],
) -> None:
    office = InMemoryOrg()
    assert has_readable_terms(office.state.policy)
    office.change_by_newer_version(notes=SETTINGS | changes)
    assert not has_readable_terms(office.state.policy)
    assert attempt(office, office.ask) == "policy.unreadable"
    assert (agent_keys_of(office.state.policy), is_drill(office.state.policy)) == (TERMS.agents, False)
    assert isinstance(read_snapshot(write_snapshot(office.state), office.store).terms, Unreadable)


def test_notes_in_the_root_count_as_unreadable_settings() -> None:
    office, root = InMemoryOrg(), replace(ROOT, notes={"future_setting": True})
    assert attempt(office, office.change, root=root) == "proposal.unreadable"
    office.change_by_newer_version(root=root)
    assert attempt(office, office.ask) == "policy.unreadable"


@pytest.mark.parametrize(
    ("action", "version"), [("release", "2.0"), ("break-glass", "2.0"), ("revoke", "1.0")]
)
def test_nothing_is_requested_or_approved_under_unreadable_settings(
    office: InMemoryOrg, action: str, version: str
) -> None:
    assert attempt(office, office.ask, "rita", action, version) == "policy.unreadable"
    request = office.force_request("rita", action, version)
    assert attempt(office, office.approve, request) == "policy.unreadable"


def test_the_policy_does_not_change_under_unreadable_settings(office: InMemoryOrg) -> None:
    assert attempt(office, office.change, notes=SETTINGS) == "policy.unreadable"


def test_members_still_reject_block_hold_remind_and_cosign(office: InMemoryOrg) -> None:
    request = office.force_request(version="2.0")
    assert whose_turn(office.case(request), office.state)["security"] == ("carol", "dan")
    office.declare(Reminder, "rita", request=request.digest)
    assert office.case(office.reject(request, "carol")).ending is EndReason.REJECTED
    office.block("dan", "alice bob")
    assert {key("dan").id, key("dan/witness").id} <= office.state.blocked
    assert office.case(office.release(action="hold")).is_witnessed


def test_blocks_begin_and_end_in_the_same_way_under_unreadable_settings() -> None:
    office = InMemoryOrg()
    office.block("dan", "alice bob")
    office.change_by_newer_version()
    assert key("dan/witness").id in office.state.blocked
    office.change_by_newer_version(
        notes=SETTINGS | {"future_setting": 1, "unblocks": sorted(office.state.blocked)}
    )
    assert not office.state.blocked


def test_a_coordinator_admits_no_extension_but_a_replica_follows_a_logged_one(office: InMemoryOrg) -> None:
    request, later = office.force_request(version="2.0"), office.now + 4 * DAY
    extension = sign(
        Extension(signer="rita", signed_at=office.now, request=request.digest, deadline=later), "rita"
    )
    assert attempt(office, office.submit, extension) == "policy.unreadable"
    office.force("note", extension.to_json(), request)
    assert office.case(request).deadline == later


def test_a_break_glass_is_not_committed_after_the_default_veto_window(office: InMemoryOrg) -> None:
    request = office.force_request("rita", "break-glass", "2.0")
    for name in ("alice", "carol"):
        office.force("statement", approval(name, request, office.now, ROLES).to_json(), request)
    office.wait(HOUR)
    assert office.case(request).ending is None
    office.wait(3 * DAY)
    assert office.case(request).ending is EndReason.EXPIRED


def test_a_request_with_unreadable_notes_is_neither_approved_nor_committed_and_stops_no_other() -> None:
    office = InMemoryOrg()
    first = office.ask("bob")
    notes = RequestNotes(deadline=office.now + DAY, supersedes=first.digest).to_json() | {"future_field": 1}
    request = office.force_request("bob", notes=notes)
    assert attempt(office, office.approve, request) == "statement.unreadable"
    assert office.case(request).deadline == request.expires
    for name in ("alice", "carol"):
        office.force("statement", approval(name, request, office.now, ROLES).to_json(), request)
    assert commits_at(office.case(request), office.state) is None
    assert office.case(office.approve(first)).is_committed
    assert office.case(request).ending is EndReason.SUPERSEDED


def test_a_rejection_with_unreadable_notes_counts_and_keeps_its_texts() -> None:
    office, reason = InMemoryOrg(), digest_of(b"why")
    request, notes = office.ask(), {"reason": reason, "future_field": "text"}
    rejection = office.declare(
        Rejection, "bob", request=request.digest, roles=frozenset({"engineering"}), notes=notes
    )
    assert (attachments_of(rejection), office.case(request).objectors) == (frozenset({reason}), {"bob"})
    assert office.case(office.approve(request)).is_committed


def test_a_declaration_with_notes_is_refused_unless_it_is_a_block() -> None:
    office, notes = InMemoryOrg(), {"future_field": 1}
    request = office.ask()
    assert (
        attempt(office, office.declare, Reminder, "rita", request=request.digest, notes=notes)
        == "statement.unreadable"
    )
    office.block("dan", "alice bob", notes=notes)
    assert key("dan").id in office.state.blocked


@pytest.mark.parametrize(
    ("write", "fields"),
    [
        (
            PolicySettings().to_json,
            (
                "agents calendar deadline max_extensions turns veto_window_seconds report_within_seconds "
                "break_glass_per_quarter drill"
            ),
        ),
        (RequestNotes(deadline=START).to_json, "deadline evidence"),
        (DecisionNotes().to_json, ""),
    ],
)
def test_writers_omit_new_fields_that_have_their_default_value(
    write: Callable[[], dict[str, Any]], fields: str
) -> None:
    """Do not extend these lists. A field that is always written would stop every older agent."""
    assert write().keys() == set(fields.split())
