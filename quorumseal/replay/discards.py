# SPDX-License-Identifier: Apache-2.0
"""Works out what is lost if one history of an organization is discarded in favor of another (ADR 60).

After a split view, a recovery must choose one history. A program cannot make that choice safely, because the
attacker decides how long each history is, and which members see it. ``coordinator restore`` and ``join``
therefore both use ``find_losses``, and ask a person unless the result is empty.

An effective entry counts as kept only if the same entries precede it in its log. Otherwise, a forged history
could repeat every effective entry, but omit the cosignatures or insert an entry that invalidates a note.

The policy that starts the new log lists the affected versions in the setting ``discarded``, so that approvers
are warned even if they never saw the discarded history.
"""

from collections.abc import Callable, Iterable, Iterator
from hashlib import sha256
from typing import Literal

from quorumseal.frozen import Frozen
from quorumseal.kernel.entries import EntryType, read_body
from quorumseal.kernel.policy import Action
from quorumseal.kernel.statements import Rejection
from quorumseal.proofs.signatures.dsse import Envelope
from quorumseal.replay import index_keys
from quorumseal.replay.ceremony_state import approved_request, load_ceremony, release_name
from quorumseal.replay.key_blocks import keys_of
from quorumseal.replay.log_state import LogState
from quorumseal.replay.log_store import LogHistory, StoredEntry, find_backward
from quorumseal.replay.policy_lookup import LoggedPolicy
from quorumseal.replay.seals import is_effective
from quorumseal.replay.statement_checks import read_statement
from quorumseal.replay.vetoes import read_veto
from quorumseal.statements.policy_settings import discarded_of


class History(Frozen, kw_only=False):
    """A verified copy of all of an organization's logs."""

    state: LogState
    store: LogHistory
    read_entries: Callable[[], Iterable[bytes]]
    """Returns every entry, starting at the first entry of the first log."""


class Loss(Frozen):
    """One thing that only a discarded history has."""

    kind: Literal["policy", "block", "rejection", "outcome", "warning", "other"]
    release: str = ""
    """``PRODUCT@VERSION``, for a rejection, an outcome, or an earlier recovery's warning."""
    action: Action | None = None
    """For an outcome, what was approved."""
    signer: str = ""
    """The signer of a rejection, or the owner of blocked keys."""
    keys: frozenset[str] = frozenset()
    """For a block, the IDs of the keys that would work again."""
    rejection: Envelope | None = None
    is_confirmed: bool = False
    """Whether the discarded history confirms a stop, or has the cosignatures for a release's bundle."""


def find_losses(discarded: History, kept: History) -> list[Loss]:
    """Return what only ``discarded`` has. The result is empty only if ``kept`` has every effective entry."""
    losses: list[Loss] = []
    kept_prefixes = (prefix for prefix, _ in _effective_entries(kept))
    has_split = False
    for prefix, stored in _effective_entries(discarded):
        if not has_split:
            has_split = prefix != next(kept_prefixes, None)
        if has_split:
            losses += _describe(stored, discarded)

    if losses:
        losses += _find_lost_blocks(discarded.state, kept.state)
    return losses


def _find_lost_blocks(discarded: LogState, kept: LogState) -> Iterator[Loss]:
    """Yield a loss for each signer whose blocked or revoked keys would work again."""
    revived = discarded.distrusted - kept.blocked
    names = {signer.name for signer in (*kept.policy.signers, *kept.root.signers)}
    for name in sorted(names):
        if keys := revived & keys_of(name, kept.policy, kept.root):
            yield Loss(kind="block", signer=name, keys=keys)


def _effective_entries(history: History) -> Iterator[tuple[bytes, StoredEntry]]:
    """Yield each effective entry, with a hash of its log up to and including that entry."""
    log_starts = {stored.position for stored in history.store.find(index_keys.LOGS)}
    prefix = b""
    for position, data in enumerate(history.read_entries()):
        if position in log_starts:
            prefix = b""
        prefix = sha256(prefix + data).digest()

        stored = StoredEntry(position, data)
        if is_effective(stored.entry):
            yield prefix, stored


def _describe(stored: StoredEntry, discarded: History) -> Iterator[Loss]:
    """Describe an entry from after the split.

    A decision is lost even if the kept history repeats it, because it may come too late there.
    """
    match stored.entry.type:
        case EntryType.POLICY:
            yield Loss(kind="policy")
            for release in sorted(discarded_of(LoggedPolicy.of(stored).policy)):
                yield Loss(kind="warning", release=release)
        case EntryType.NOTE if _is_stop(stored, discarded.store):
            yield _describe_veto(stored, discarded)
        case EntryType.COMMIT:
            yield _describe_commit(stored, discarded)
        case EntryType.STATEMENT:
            yield _describe_statement(stored, discarded)
        case _:
            yield Loss(kind="other")


def _describe_veto(stored: StoredEntry, discarded: History) -> Loss:
    veto = read_veto(stored, discarded.store)
    return Loss(
        kind="rejection",
        release=release_name(veto),
        signer=veto.signer,
        rejection=read_body(stored.entry, Envelope),
        is_confirmed=discarded.state.is_confirmed(stored),
    )


def _describe_commit(stored: StoredEntry, discarded: History) -> Loss:
    action = approved_request(discarded.store, stored).action
    ceremony = load_ceremony(discarded.store, stored.entry.ceremony or "")
    is_confirmed = ceremony.is_witnessed if action.releases else discarded.state.is_confirmed(stored)
    return Loss(kind="outcome", release=ceremony.release, action=action, is_confirmed=is_confirmed)


def _describe_statement(stored: StoredEntry, discarded: History) -> Loss:
    envelope = read_body(stored.entry, Envelope)
    statement = read_statement(envelope.payload)
    if not isinstance(statement, Rejection):
        return Loss(kind="other")

    ceremony = load_ceremony(discarded.store, stored.entry.ceremony or "")
    return Loss(
        kind="rejection",
        release=ceremony.release,
        signer=statement.signer,
        rejection=envelope,
        is_confirmed=discarded.state.is_confirmed(stored),
    )


def _is_stop(stored: StoredEntry, history: LogHistory) -> bool:
    newest_stop = history.find(index_keys.STOPS, newest=1, before=stored.position + 1)
    return any(stop.position == stored.position for stop in newest_stop)


def is_discarded(history: LogHistory, product: str, version: str) -> bool:
    """Return whether a recovery discarded a decision on a version, and no quorum has decided on it since.

    A hold or a break-glass release does not settle the matter, because neither needs the regular quorum.
    """
    recoveries = history.find(index_keys.discarded(f"{product}@{version}"), newest=1)
    if not recoveries:
        return False

    requests = find_backward(history, index_keys.requests(product, version), after=recoveries[0].position)
    later = (load_ceremony(history, stored.entry.ceremony or "") for stored in requests)
    return not any(ceremony.is_committed and not ceremony.request.action.is_temporary for ceremony in later)
