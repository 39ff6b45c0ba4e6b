# SPDX-License-Identifier: Apache-2.0
"""The rows for the rules that end a request. Each story omits the final entry that has become due."""

from datetime import timedelta
from typing import Final

from quorumseal.kernel.entries import Entry, EntryType
from quorumseal.kernel.statements import Request
from quorumseal.statements.notes import KeyBlock
from quorumseal.statements.size_limits import request_bytes
from tests.auditor.broken_rules.decisions import called_off_emergency
from tests.auditor.broken_rules.requests import ONE_EMERGENCY, OTHER_FILES
from tests.auditor.broken_rules.rows import Ending, Unreplayable
from tests.auditor.forced_entries import force_approvals, force_commit, force_rejection
from tests.harness.documents import DAY, HOUR, START, sign
from tests.harness.in_memory_org import InMemoryOrg
from tests.harness.keys import key_ids

ROOM_FOR_ONE_REVOCATION: Final = {
    "replay.log_state.MAX_REVOCATION_BYTES_PER_POLICY": request_bytes(InMemoryOrg().draft(action="revoke"))
}


def _force_own_block(org: InMemoryOrg, name: str) -> None:
    policy = org.state.policy.digest
    block = KeyBlock(signer=name, signed_at=org.now, policy=policy, owner=name, keys=key_ids(name))
    org.force("note", sign(block, name).to_json())


def _still_open_after(org: InMemoryOrg, time: timedelta) -> Request:
    request = org.submit_request()
    org.now += time
    org.force("status", {"head": org.state.witness_state.head})
    return request


def _requester_is_blocked(org: InMemoryOrg) -> Request:
    request = org.submit_request("rita")
    _force_own_block(org, "rita")
    return request


def _last_approver_is_blocked(org: InMemoryOrg) -> Request:
    org.block("dan", "alice bob")
    request = org.submit_request()
    _force_own_block(org, "carol")
    return request


def _version_is_vetoed(org: InMemoryOrg) -> Request:
    request = org.submit_request()
    org.force("note", org.signed_veto().to_json())
    return request


def _other_files_are_approved(org: InMemoryOrg) -> Request:
    request = org.submit_request("bob", artifacts=OTHER_FILES)
    force_commit(org, force_approvals(org, org.submit_request()))
    return request


def _last_emergency_is_used(org: InMemoryOrg) -> Request:
    request = org.submit_request(action="break-glass")
    other = org.approve(org.submit_request(action="break-glass", version="2.0"))
    org.now += org.settings.veto_window
    force_commit(org, other)
    return request


def _another_hold_is_approved(org: InMemoryOrg) -> Request:
    org.release()
    request = org.submit_request("bob", "hold")
    force_commit(org, force_approvals(org, org.submit_request(action="hold")))
    return request


def _last_room_is_used(org: InMemoryOrg) -> Request:
    org.release()
    org.release("2.0")
    request = org.submit_request(action="revoke")
    force_commit(org, force_approvals(org, org.submit_request(action="revoke", version="2.0")))
    return request


def _commit_of_called_off_emergency(org: InMemoryOrg) -> Entry:
    emergency = force_approvals(org, called_off_emergency(org))
    return Entry(
        type=EntryType.COMMIT,
        at=org.now,
        policy=emergency.policy,
        ceremony=emergency.digest,
        previous=org.ceremony_state_of(emergency).ceremony.last_entry,
    )


ROWS: Final = (
    Ending("_find_unapprovable: EndReason.VOID #1", _requester_is_blocked),
    Ending("_find_unapprovable: EndReason.VOID #2", _last_approver_is_blocked),
    Ending(
        "find_rejected_reason: EndReason.CANCELED",
        lambda org: force_rejection(org, org.submit_request(), "rita"),
    ),
    Ending(
        "find_rejected_reason: EndReason.REJECTED",
        lambda org: force_rejection(org, org.reject(org.submit_request(), "alice"), "bob"),
    ),
    Ending("_find_superseded_reason: EndReason.VOID", _last_emergency_is_used, policy=ONE_EMERGENCY),
    Ending("_find_superseded_reason: EndReason.REJECTED", _version_is_vetoed),
    Ending("_find_superseded_reason: EndReason.SUPERSEDED", _other_files_are_approved),
    Ending("find_end_reason: EndReason.SUPERSEDED", _another_hold_is_approved),
    Ending("find_end_reason: EndReason.CANCELED", called_off_emergency),
    Ending("find_end_reason: EndReason.NO_ROOM", _last_room_is_used, limits=ROOM_FOR_ONE_REVOCATION),
    Ending(
        "find_timed_end: EndReason.EXPIRED #1",
        lambda org: _still_open_after(org, 2 * HOUR),
        policy={"expires": START + HOUR},
    ),
    Ending("find_timed_end: EndReason.EXPIRED #2", lambda org: _still_open_after(org, 4 * DAY)),
    Ending("find_timed_end: EndReason.COMMITTED", lambda org: force_approvals(org, org.submit_request())),
    Unreplayable(
        "_stage_commit: break_glass.called_off",
        _commit_of_called_off_emergency,
        error="break_glass.called_off",
    ),
)
