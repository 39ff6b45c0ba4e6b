# SPDX-License-Identifier: Apache-2.0
"""What a coordinator and a replica do with signed content from a newer version."""

from collections.abc import Callable
from typing import Any

import pytest

from quorumseal.frozen import replace
from quorumseal.kernel.statements import Rejection
from quorumseal.proofs.strict_json.values import digest_of
from quorumseal.replay.ceremony_state import EndReason
from quorumseal.replay.snapshots import read_snapshot, write_snapshot
from quorumseal.rules.deadlines import commits_at
from quorumseal.rules.pending_approvers import invited_approvers
from quorumseal.statements.notes import (
    DecisionNotes,
    Extension,
    Report,
    RequestNotes,
    Unreadable,
    attachments_of,
)
from quorumseal.statements.policy_settings import (
    PolicySettings,
    agent_keys_of,
    has_readable_settings,
    is_demo,
)
from tests.harness.documents import DAY, HOUR, START, approval, sign
from tests.harness.in_memory_org import ROLES, ROOT, SETTINGS, InMemoryOrg
from tests.harness.keys import key
from tests.rules.submission_helpers import attempt

SIGNED_SETTINGS: dict[str, Any] = SETTINGS.to_json()


@pytest.fixture
def org() -> InMemoryOrg:
    """Return an organization that has released widget 1.0 and then adopted an unknown setting."""
    org = InMemoryOrg()
    org.release()
    org.change_by_newer_version()
    return org


@pytest.mark.parametrize(
    "changes",
    [
        {"future_setting": True},
        {"deadline_seconds": "3 fortnights"},
        {"agents": [agent | {"future_setting": True} for agent in SIGNED_SETTINGS["agents"]]},
    ],
)
def test_one_unknown_field_or_value_makes_the_settings_unreadable_but_not_the_agent_keys(
    changes: dict[str, Any],
) -> None:
    org = InMemoryOrg()
    assert has_readable_settings(org.state.policy)
    org.change_by_newer_version(notes=SIGNED_SETTINGS | changes)
    assert not has_readable_settings(org.state.policy)
    assert attempt(org, org.submit_request) == "policy.unreadable"
    assert agent_keys_of(org.state.policy) == SETTINGS.agents
    assert not is_demo(org.state.policy)
    assert isinstance(read_snapshot(write_snapshot(org.state), org.store).settings, Unreadable)


def test_notes_in_the_root_count_as_unreadable_settings() -> None:
    org = InMemoryOrg()
    root = replace(ROOT, notes={"future_setting": True})
    assert attempt(org, org.change, root=root) == "proposal.unreadable"
    org.change_by_newer_version(root=root)
    assert attempt(org, org.submit_request) == "policy.unreadable"


@pytest.mark.parametrize(
    ("action", "version"), [("release", "2.0"), ("break-glass", "2.0"), ("revoke", "1.0")]
)
def test_nothing_is_requested_or_approved_under_unreadable_settings(
    org: InMemoryOrg, action: str, version: str
) -> None:
    assert attempt(org, org.submit_request, "rita", action, version) == "policy.unreadable"
    request = org.force_request("rita", action, version)
    assert attempt(org, org.approve, request) == "policy.unreadable"


def test_the_policy_does_not_change_under_unreadable_settings(org: InMemoryOrg) -> None:
    assert attempt(org, org.change, notes=SIGNED_SETTINGS) == "policy.unreadable"


def test_members_still_reject_block_hold_and_cosign(org: InMemoryOrg) -> None:
    request = org.force_request(version="2.0")
    assert invited_approvers(org.ceremony_state_of(request), org.state)["security"] == ("carol", "dan")
    assert org.ceremony_state_of(org.reject(request, "carol")).ending is EndReason.REJECTED
    org.block("dan", "alice bob")
    assert {key("dan").id, key("dan/witness").id} <= org.state.blocked
    assert org.ceremony_state_of(org.release(action="hold")).is_witnessed


def test_an_incident_report_is_accepted_under_unreadable_settings() -> None:
    org = InMemoryOrg()
    emergency = org.release(action="break-glass")
    org.change_by_newer_version()

    report = org.declare(Report, "alice", request=emergency.digest, text=org.attach("An outage."))

    assert org.ceremony_state_of(emergency).declarations(Report) == [report]


def test_blocks_begin_and_end_in_the_same_way_under_unreadable_settings() -> None:
    org = InMemoryOrg()
    org.block("dan", "alice bob")
    org.change_by_newer_version()
    assert key("dan/witness").id in org.state.blocked
    org.change_by_newer_version(
        notes=SIGNED_SETTINGS | {"future_setting": 1, "unblocks": sorted(org.state.blocked)}
    )
    assert not org.state.blocked


def test_a_coordinator_admits_no_extension_but_a_replica_follows_a_logged_one(org: InMemoryOrg) -> None:
    request = org.force_request(version="2.0")
    later = org.now + 4 * DAY
    extension = sign(
        Extension(signer="rita", signed_at=org.now, request=request.digest, deadline=later), "rita"
    )
    assert attempt(org, org.submit, extension) == "policy.unreadable"
    org.force("note", extension.to_json(), request)
    assert org.ceremony_state_of(request).deadline == later


def test_a_break_glass_request_is_not_committed_after_the_default_veto_window(org: InMemoryOrg) -> None:
    request = org.force_request("rita", "break-glass", "2.0")
    for name in ("alice", "carol"):
        org.force("statement", approval(name, request, org.now, ROLES).to_json(), request)
    org.wait(HOUR)
    assert org.ceremony_state_of(request).ending is None
    org.wait(3 * DAY)
    assert org.ceremony_state_of(request).ending is EndReason.EXPIRED


def test_a_request_with_unreadable_notes_is_neither_approved_nor_committed_and_stops_no_other() -> None:
    org = InMemoryOrg()
    first = org.submit_request("bob")
    notes = RequestNotes(deadline=org.now + DAY).to_json() | {"future_field": 1}
    request = org.force_request("bob", notes=notes)
    assert attempt(org, org.approve, request) == "statement.unreadable"
    assert org.ceremony_state_of(request).deadline == request.expires
    for name in ("alice", "carol"):
        org.force("statement", approval(name, request, org.now, ROLES).to_json(), request)
    assert commits_at(org.ceremony_state_of(request), org.state) is None
    assert org.ceremony_state_of(org.approve(first)).is_committed
    assert org.ceremony_state_of(request).ending is EndReason.SUPERSEDED


def test_a_rejection_with_unreadable_notes_counts_and_keeps_its_texts() -> None:
    org = InMemoryOrg()
    reason = digest_of(b"why")
    request = org.submit_request()
    notes = {"reason": reason, "future_field": "text"}
    rejection = org.declare(
        Rejection, "bob", request=request.digest, roles=frozenset({"engineering"}), notes=notes
    )
    assert attachments_of(rejection) == frozenset({reason})
    assert org.ceremony_state_of(request).objectors == {"bob"}
    assert org.ceremony_state_of(org.approve(request)).is_committed


def test_a_declaration_with_notes_is_refused_unless_it_is_a_block() -> None:
    org = InMemoryOrg()
    notes = {"future_field": 1}
    request = org.submit_request()
    assert (
        attempt(
            org, org.declare, Extension, "rita", request=request.digest, deadline=START + 4 * DAY, notes=notes
        )
        == "statement.unreadable"
    )
    org.block("dan", "alice bob", notes=notes)
    assert key("dan").id in org.state.blocked


@pytest.mark.parametrize(
    ("write", "fields"),
    [
        (
            PolicySettings().to_json,
            (
                "agents deadline_seconds max_extensions veto_window_seconds "
                "report_within_seconds break_glass_per_quarter drill"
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
