# SPDX-License-Identifier: Apache-2.0
"""The query for lost or stolen keys."""

from collections import defaultdict
from collections.abc import Iterator, Set
from datetime import datetime

from quorumseal.audit.rows import AuditRow, texts
from quorumseal.audit.scope import AuditScope
from quorumseal.frozen import Frozen, replace
from quorumseal.kernel.tally import count
from quorumseal.policy.fingerprints import fingerprint
from quorumseal.policy.key_and_release_history import offline_key_ids
from quorumseal.record.release_record import ReleaseState
from quorumseal.record.severity import Severity
from quorumseal.replay import index_keys
from quorumseal.replay.ceremony_state import CeremonyState
from quorumseal.replay.key_blocks import all_blocks
from quorumseal.replay.log_store import StoredEntry, find_backward
from quorumseal.replay.policy_lookup import is_planned_log
from quorumseal.rules.release_validity import Validity, validity_of
from quorumseal.statements.policy_settings import blocks_of, unblocks_of
from quorumseal.terminal.formatting import count_text, names_text
from quorumseal.terminal.times import day_text, time_text


class KeyIncident(Frozen):
    """The history of a key that was blocked or revoked, or that someone asked to block."""

    owner: str
    requested_at: datetime | None = None
    blockers: frozenset[str] = frozenset()
    reason: str | None = None
    """The digest of the attachment with the first reason that was given for blocking the key."""
    blocked_at: datetime | None = None
    unblocked_at: datetime | None = None
    """Set only if the key was not blocked again afterward."""
    revoked_at: datetime | None = None
    good_until: str | None = None


def list_lost_keys(audit: AuditScope) -> Iterator[AuditRow]:
    """Yield a row for each lost or stolen key.

    Keys that were lost together, such as on one laptop, share a row.
    """
    together: dict[tuple[str, datetime | None], dict[str, KeyIncident]] = defaultdict(dict)
    for key, incident in _find_incidents(audit).items():
        together[incident.owner, incident.requested_at or incident.revoked_at][key] = incident
    for incidents in together.values():
        # An agent key may have been removed instead of revoked, so describe the key with the worst outcome.
        incident = max(incidents.values(), key=_severity)
        milestones = (incident.requested_at, incident.blocked_at, incident.unblocked_at, incident.revoked_at)
        times = [instant for instant in milestones if instant]
        if within := [instant for instant in times if audit.period.has(instant)]:
            yield _describe(incident, incidents.keys(), within[0], audit)


def _severity(incident: KeyIncident) -> tuple[bool, bool, bool]:
    return bool(incident.revoked_at), bool(incident.blocked_at), not incident.unblocked_at


def _find_incidents(audit: AuditScope) -> dict[str, KeyIncident]:
    incidents: dict[str, KeyIncident] = {}
    for logged, block in all_blocks(audit.store):
        for key in sorted(block.keys):
            first = KeyIncident(
                owner=block.owner,
                requested_at=logged.entry.at,
                blocked_at=next((stored.entry.at for stored in _find_blocks(key, audit)), None),
                unblocked_at=_find_unblock_time(key, audit),
            )
            incident = incidents.get(key, first)
            incidents[key] = replace(
                incident, blockers=incident.blockers | {block.signer}, reason=incident.reason or block.reason
            )
    previous = None
    for adopted in audit.policies():
        old = previous
        previous = adopted.policy
        # A recovery keeps the blocks of a discarded history, but not their votes.
        for key in sorted(blocks_of(adopted.policy)):
            owner = audit.owner_of(key)
            unblocked_at = _find_unblock_time(key, audit)
            first = KeyIncident(owner=owner, requested_at=adopted.entry.at, unblocked_at=unblocked_at)
            incident = incidents.get(key, first)
            incidents[key] = replace(incident, blocked_at=incident.blocked_at or adopted.entry.at)
        for revoked in adopted.policy.revoked_keys:
            is_known = revoked.id in incidents and incidents[revoked.id].good_until
            if old and is_known and (revoked in old.revoked_keys or is_planned_log(old, adopted.policy)):
                continue  # A new log restates a cutoff as a hash that no commit entry is indexed under.
            incident = incidents.get(revoked.id, KeyIncident(owner=audit.owner_of(revoked.id)))
            revoked_at = incident.revoked_at or adopted.entry.at
            incidents[revoked.id] = replace(incident, revoked_at=revoked_at, good_until=revoked.good_until)
    return incidents


def _find_blocks(key: str, audit: AuditScope) -> list[StoredEntry]:
    """Return the entries with which a block of a key took effect, oldest first."""
    labels = index_keys.blocked(key), index_keys.carried_block(key)
    found = (stored for label in labels for stored in audit.store.find(label))
    return sorted(found, key=lambda stored: stored.position)


def _find_unblock_time(key: str, audit: AuditScope) -> datetime | None:
    """Return when a policy ended a key's latest block."""
    for block in _find_blocks(key, audit)[-1:]:
        later = (logged for logged in audit.policies() if logged.position > block.position)
        return next((logged.entry.at for logged in later if key in unblocks_of(logged.policy)), None)
    return None


def _describe(incident: KeyIncident, keys: Set[str], at: datetime, audit: AuditScope) -> AuditRow:
    steps = []
    if incident.blockers:
        who = names_text(sorted(incident.blockers))
        steps.append(
            f"{who} blocked it" if incident.blocked_at else f"{who} voted to block it, without a quorum"
        )
    if incident.revoked_at:
        steps.append(f"the policy administrators revoked it on {day_text(incident.revoked_at)}")
    elif incident.unblocked_at:
        steps.append(f"the policy administrators unblocked it on {day_text(incident.unblocked_at)}")
    elif incident.blocked_at:
        steps.append("it has not been revoked, so consumers still accept all of its signatures")
    ceremonies = _find_dependent_releases(incident, keys, audit)
    dependent = {ceremony.release: ceremony.request for ceremony in ceremonies}
    states = {
        name: audit.record(request.product, request.version).verdict for name, request in dependent.items()
    }
    invalid = tuple(name for name, verdict in states.items() if verdict.validity is Validity.REVOKED_KEY)
    reapproved = tuple(name for name, verdict in states.items() if verdict.state is ReleaseState.APPROVED)
    lists = {
        f"{count_text(len(dependent), 'release')} depended on the key": tuple(dependent),
        "Reapproved": reapproved,
        "Neither reapproved nor revoked": invalid,
    }
    reason = audit.text(incident.reason)
    last_good = _find_last_good(incident, audit)
    counts = "None of the key's signatures are valid"
    if keys <= offline_key_ids(audit.policies()):
        counts = "This offline key could sign only policy changes, and those changes remain valid"
    elif last_good:
        counts = f"The key's signatures are valid up to {time_text(last_good.entry.at)}"
    is_only_blocked = incident.blocked_at and not (incident.revoked_at or incident.unblocked_at)
    return AuditRow(
        at=at,
        severity=Severity.CRITICAL if invalid or is_only_blocked else Severity.WARNING,
        message=f"{incident.owner}'s key was reported lost or stolen: {'; '.join(steps)}",
        details=(
            *([counts] if incident.revoked_at else []),
            *(f"{what}: {names_text(names)}" for what, names in lists.items() if names),
        ),
        wrote=texts(reason),
        cells={
            "owner": incident.owner,
            "keys": tuple(sorted(_fingerprint_of(key, audit) for key in keys)),
            "blocked_by": tuple(sorted(incident.blockers)),
            "blocked_at": incident.blocked_at,
            "unblocked_at": incident.unblocked_at,
            "revoked_at": incident.revoked_at,
            "valid_until": last_good.entry.at if last_good else None,
            "affected_releases": tuple(dependent),
            "reapproved": reapproved,
            "still_invalid": invalid,
            "reason": reason,
        },
    )


def _fingerprint_of(key: str, audit: AuditScope) -> str:
    """Return a key's fingerprint, because ``join`` and ``policy show`` display fingerprints, not key IDs."""
    return fingerprint(audit.owners[key][1]) if key in audit.owners else key


def _find_last_good(incident: KeyIncident, audit: AuditScope) -> StoredEntry | None:
    found = audit.store.find(index_keys.head(incident.good_until)) if incident.good_until else ()
    return found[-1] if found else None


def _find_dependent_releases(
    incident: KeyIncident, keys: Set[str], audit: AuditScope
) -> Iterator[CeremonyState]:
    """Yield the releases that depend on these keys and were approved between the theft and the revocation."""
    if incident.good_until is None or (revoked_at := incident.revoked_at) is None:
        return
    start = last_good.position if (last_good := _find_last_good(incident, audit)) else -1
    later = [*find_backward(audit.store, index_keys.COMMITS, after=start)]
    commits = (stored for stored in reversed(later) if stored.entry.at <= revoked_at)
    for ceremony_state in audit.load(stored.entry.ceremony or "" for stored in commits):
        ceremony = ceremony_state.ceremony
        if ceremony_state.request.action.releases:
            validity = validity_of(ceremony_state, audit.state, audit.store, at=audit.at)
            listed = ceremony.policy.log.witnesses
            witnesses = (witness.key for witness in listed if witness.name in ceremony_state.witnessed)
            decision_keys = (decision.key for decision in ceremony.decisions)
            used = {key.id for key in (ceremony.request_key, *decision_keys, *witnesses)}
            loses_quorum = not count(ceremony, ceremony.policy, validity.void_keys).is_approved
            if used & keys & validity.void_keys and (
                loses_quorum or validity.condition is Validity.REVOKED_KEY
            ):
                yield ceremony_state
