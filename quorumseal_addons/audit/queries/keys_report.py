# SPDX-License-Identifier: Apache-2.0
"""Whose key was lost or stolen, what rested on it, and what a person or a key has signed."""

from collections import defaultdict
from collections.abc import Iterator, Set
from datetime import datetime
from itertools import takewhile

from quorumseal.errors import UserFacingError
from quorumseal.frozen import Frozen, replace
from quorumseal.governance.fingerprints import fingerprint
from quorumseal.kernel.entries import read_body
from quorumseal.kernel.tally import count
from quorumseal.proofs.signatures.dsse import Envelope
from quorumseal.record.record import ReleaseState
from quorumseal.record.severity import Severity
from quorumseal.rules import index_keys
from quorumseal.rules.ceremony_state import CeremonyState
from quorumseal.rules.key_blocks import all_blocks
from quorumseal.rules.log_store import StoredEntry
from quorumseal.rules.statements import read_statement
from quorumseal.rules.validity import Validity, standing_of
from quorumseal.terminal.formatting import count_text, names_text
from quorumseal.terminal.times import day_text, time_text
from quorumseal.terminal.untrusted_text import shell_quote
from quorumseal_addons.audit.log_verification.context import AuditContext
from quorumseal_addons.audit.log_verification.formatting import request_of, request_text, statement_noun
from quorumseal_addons.audit.log_verification.replay import signed_by
from quorumseal_addons.audit.queries.rows import AuditRow, texts


class KeyIncident(Frozen):
    """What became of a key.  The keys of one laptop share it, and so are told as one."""

    owner: str
    asked_at: datetime | None = None
    blockers: frozenset[str] = frozenset()
    reason: str | None = None
    """The digest of the first that was given."""
    blocked_at: datetime | None = None
    unblocked_at: datetime | None = None
    """Set only if the key was not blocked again afterward."""
    revoked_at: datetime | None = None
    good_until: str | None = None


def list_lost_keys(audit: AuditContext) -> Iterator[AuditRow]:
    together: dict[tuple[str, datetime | None], dict[str, KeyIncident]] = defaultdict(dict)
    for key, loss in _find_losses(audit).items():
        together[loss.owner, loss.asked_at or loss.revoked_at][key] = loss
    for losses in together.values():
        # An agent's key may only have been dropped, so the key that fared worst speaks for all.
        loss = max(losses.values(), key=_severity)
        times = [
            instant
            for instant in (loss.asked_at, loss.blocked_at, loss.unblocked_at, loss.revoked_at)
            if instant
        ]
        if within := [instant for instant in times if audit.period.has(instant)]:
            yield _describe(loss, losses.keys(), within[0], audit)


def _severity(loss: KeyIncident) -> tuple[bool, bool, bool]:
    return bool(loss.revoked_at), bool(loss.blocked_at), not loss.unblocked_at


def _find_losses(audit: AuditContext) -> dict[str, KeyIncident]:
    losses: dict[str, KeyIncident] = {}
    for logged, block in all_blocks(audit.store):
        for key in sorted(block.keys):
            first = KeyIncident(
                owner=block.owner,
                asked_at=logged.entry.at,
                blocked_at=audit.replay.blocked_at.get(key),
                unblocked_at=audit.replay.unblocked_at.get(key),
            )
            loss = losses.get(key, first)
            losses[key] = replace(
                loss, blockers=loss.blockers | {block.signer}, reason=loss.reason or block.reason
            )
    for adopted in audit.policies():
        for revoked in adopted.policy.revoked_keys:
            owner = audit.owners[revoked.id][0] if revoked.id in audit.owners else "somebody unknown"
            loss = losses.get(revoked.id, KeyIncident(owner=owner))
            revoked_at = loss.revoked_at or adopted.entry.at
            losses[revoked.id] = replace(loss, revoked_at=revoked_at, good_until=revoked.good_until)
    return losses


def _describe(loss: KeyIncident, keys: Set[str], at: datetime, audit: AuditContext) -> AuditRow:
    steps = []
    if loss.blockers:
        who = names_text(sorted(loss.blockers))
        steps.append(
            f"{who} blocked it" if loss.blocked_at else f"{who} asked to block it, which was not enough"
        )
    if loss.revoked_at:
        steps.append(f"the root revoked it on {day_text(loss.revoked_at)}")
    elif loss.unblocked_at:
        steps.append(f"the root unblocked it on {day_text(loss.unblocked_at)}")
    elif loss.blocked_at:
        steps.append("it is not revoked, so consumers count all that it signed")
    rested = {
        ceremony_state.release: ceremony_state.request for ceremony_state in _find_resting(loss, keys, audit)
    }
    states = {
        name: audit.record(request.product, request.version).verdict for name, request in rested.items()
    }
    void = tuple(name for name, verdict in states.items() if verdict.condition is Validity.REVOKED_KEY)
    again = tuple(name for name, verdict in states.items() if verdict.state is ReleaseState.PUBLISHED)
    lists = {
        f"{count_text(len(rested), 'release')} rested on it": tuple(rested),
        "Approved again": again,
        "Neither approved again nor revoked": void,
    }
    why, last_good = audit.text(loss.reason), _find_last_good(loss, audit)
    counts = (
        f"What it signed counts up to {time_text(last_good.entry.at)}"
        if last_good
        else "Nothing that it signed counts"
    )
    return AuditRow(
        at=at,
        mark=Severity.CRITICAL
        if void or (loss.blocked_at and not (loss.revoked_at or loss.unblocked_at))
        else Severity.WARNING,
        says=f"{loss.owner}'s key was reported lost or stolen: {'; '.join(steps)}",
        details=(
            *([counts] if loss.revoked_at else []),
            *(f"{what}: {names_text(names)}" for what, names in lists.items() if names),
        ),
        wrote=texts(why),
        cells={
            "owner": loss.owner,
            "keys": tuple(sorted(_fingerprint_of(key, audit) for key in keys)),
            "blockers": tuple(sorted(loss.blockers)),
            "blocked_at": loss.blocked_at,
            "unblocked_at": loss.unblocked_at,
            "revoked_at": loss.revoked_at,
            "good_until": last_good.entry.at if last_good else None,
            "rested_on_it": tuple(rested),
            "approved_again": again,
            "still_void": void,
            "why": why,
        },
    )


def _fingerprint_of(key: str, audit: AuditContext) -> str:
    """People know a key by what ``join`` and ``policy show`` print, and not by its id."""
    return fingerprint(audit.owners[key][1]) if key in audit.owners else key


def _find_last_good(loss: KeyIncident, audit: AuditContext) -> StoredEntry | None:
    found = audit.store.find(index_keys.head(loss.good_until)) if loss.good_until else ()
    return found[-1] if found else None


def _find_resting(loss: KeyIncident, keys: Set[str], audit: AuditContext) -> Iterator[CeremonyState]:
    """Yield the releases between theft and revocation that are not approved without these keys."""
    if loss.good_until is None or (revoked_at := loss.revoked_at) is None:
        return
    start = last_good.position + 1 if (last_good := _find_last_good(loss, audit)) else 0
    commits = takewhile(
        lambda stored: stored.entry.at <= revoked_at, audit.store.scan(index_keys.COMMITS, start)
    )
    for ceremony_state in audit.load(stored.entry.ceremony or "" for stored in commits):
        ceremony = ceremony_state.ceremony
        if ceremony_state.request.action.releases:
            validity = standing_of(ceremony_state, audit.state, audit.store, at=audit.at)
            witnesses = (
                witness.key
                for witness in ceremony.policy.log.witnesses
                if witness.name in ceremony_state.witnessed
            )
            used = {
                key.id
                for key in (
                    ceremony.request_key,
                    *(decision.key for decision in ceremony.decisions),
                    *witnesses,
                )
            }
            falls = not count(ceremony, ceremony.policy, validity.void_keys).is_approved
            if used & keys & validity.void_keys and (falls or validity.condition is Validity.REVOKED_KEY):
                yield ceremony_state


def list_signed(audit: AuditContext, who: str) -> Iterator[AuditRow]:
    """Yield what a signer has signed with any key that they ever had, or what one key has."""
    keys = {key.id for name, key in audit.owners.values() if who in (name, key.id, fingerprint(key))}
    if not keys:
        reason = f"No policy has ever listed a key as {shell_quote(who)}"
        raise UserFacingError("usage.arguments", reason, "Give a signer's name, or a key's fingerprint.")
    rows = [row for key in sorted(keys) for row in _list_statements(key, audit)]
    for logged in audit.policies():
        signing = (listed for listed in logged.root.signers_of(logged.signed.policy) if listed.key.id in keys)
        for signer, key in signing if audit.period.has(logged.entry.at) else ():
            cells = {
                "signer": signer.name,
                "what": "policy",
                "release": None,
                "needed": None,
                "key": fingerprint(key),
            }
            rows.append(AuditRow(at=logged.entry.at, says=f"{signer.name} signed a policy", cells=cells))
    return iter(sorted(rows, key=lambda row: row.at))


def _list_statements(key: str, audit: AuditContext) -> Iterator[AuditRow]:
    for logged in audit.store.scan(signed_by(key)):
        if not audit.period.has(logged.entry.at):
            continue
        said = read_statement(read_body(logged.entry, Envelope).payload)
        ceremony_state = audit.store.case(request) if (request := request_of(said)) else None
        says, is_needed, is_void = f"{said.signer}'s {statement_noun(said)}", False, False
        if ceremony_state is not None:
            says += f": {request_text(ceremony_state.request)}"
        if ceremony_state is not None and ceremony_state.is_committed and logged in ceremony_state.chain:
            is_needed = not count(ceremony_state.ceremony, ceremony_state.ceremony.policy, {key}).is_approved
            is_void = key in standing_of(ceremony_state, audit.state, audit.store, at=audit.at).void_keys
            says += ", which needs it" if is_needed else ", which stands without it"
            says += "; the key was stolen by then" if is_void else ""
        yield AuditRow(
            at=logged.entry.at,
            mark=Severity.WARNING if is_void else Severity.FACT,
            says=says,
            cells={
                "signer": said.signer,
                "what": statement_noun(said),
                "release": ceremony_state.release if ceremony_state else None,
                "needed": is_needed,
                "key": _fingerprint_of(key, audit),
            },
        )
