# SPDX-License-Identifier: Apache-2.0
"""From the coordinator's pages to the replica.  An entry is kept once a signed checkpoint covers it."""

from collections.abc import Iterable, Iterator
from datetime import UTC, datetime
from itertools import islice
from typing import Final

from quorumseal.errors import ProofError, QuorumsealError, UserFacingError
from quorumseal.frozen import Frozen
from quorumseal.kernel.documents import MAX_CLOCK_SKEW
from quorumseal.kernel.entries import read_entry
from quorumseal.kernel.signers import load_key
from quorumseal.proofs.log.merkle import Frontier, leaf_hash
from quorumseal.proofs.log.signed_note import (
    Checkpoint,
    note_key_id,
    open_checkpoint,
    signature_line,
    split_note,
)
from quorumseal.proofs.signatures.keys import PublicKey
from quorumseal.rules.log_store import StoredLog
from quorumseal.rules.state import LogState, append_entry, start_log
from quorumseal.terminal.screen import count_meter
from quorumseal.wire.time_budget import CoordinatorTimeBudget
from quorumseal.wire.transfer_files import MAX_FORK_LEAVES, SplitViewProof, check_split_view_proof
from quorumseal.wire.transport import Transport
from signer_agent.replica import errors
from signer_agent.replica.download_buffer import DownloadBuffer, LogSegment, open_spool
from signer_agent.replica.replica import Replica

_BEYOND_ANY_END: Final = 1 << 40
_NOT_COVERED: Final = "sent entries that its checkpoint does not cover"


class PinnedOrganization(Frozen):
    """Whose log a home reads."""

    organisation: str
    pinned: str | None
    """None until its owner has confirmed a root."""

    def fits(self, state: LogState) -> bool:
        """The pinned root vouches for those before it by their digests, so a log is read from its start."""
        if self.pinned is None:
            return state.root.organisation == self.organisation
        return self.pinned in state.signed.root_digests


class _ForkError(Exception):
    def __init__(self, origin: str, proof: SplitViewProof) -> None:
        self.origin, self.proof = origin, proof


def read_log(
    replica: Replica,
    transport: Transport,
    pinned: PinnedOrganization,
    wait_seconds: float,
    time_budget: CoordinatorTimeBudget,
) -> None:
    """Keep what is new; refuse a coordinator that has lost or forked what the replica has."""
    home, had = replica.file.home, replica.state
    origin, start = (had.policy.log.origin, had.witness_state.tree.size) if had else (None, 0)
    known = {log.origin for log in replica.logs()}
    with time_budget.running(), open_spool(home, time_budget) as buffer:
        # Nothing in a forked log matters any more, and its end leads to the next one.
        buffer.fill(transport, origin, _BEYOND_ANY_END if replica.has_split_view else start, wait_seconds)
        try:
            _take(replica, buffer, pinned)
        except _ForkError as fork:
            with replica.file.writing():
                replica.save_split_view_proof(fork.origin, fork.proof)
            _take(replica, buffer, pinned)
    if replica.has_split_view:
        raise errors.split_view_error(home)
    is_as_far = any(
        segment.end >= start
        if segment.origin == origin
        else segment.origin not in known and segment.start == 0 < segment.end
        for segment in buffer.stretches
    )
    if had is not None and not is_as_far:
        raise errors.behind(home)


def _take(replica: Replica, buffer: DownloadBuffer, pinned: PinnedOrganization) -> None:
    with replica.write_transaction() if buffer.count else replica.file.reading():
        for segment in buffer.stretches:
            _keep(replica, segment, *_find_new(replica, segment, buffer.entries(segment)))
        if replica.state is not None and not pinned.fits(replica.state):
            raise errors.foreign_log(pinned.organisation)


def _find_new(replica: Replica, segment: LogSegment, entries: Iterator[bytes]) -> tuple[int, Iterable[bytes]]:
    """Return the index of the first entry that the replica lacks, and the entries from there on.

    It may have more than when it asked: ``agent run`` and a command read the same entries at the same time.
    """
    logs, nothing = replica.logs(), (segment.end, ())
    if replica.state is None or all(log.origin != segment.origin for log in logs):
        return (0, entries) if segment.start == 0 else nothing
    log = logs[-1]
    if log.origin != segment.origin or replica.has_split_view:
        return nothing
    try:
        if segment.end <= log.size:
            proof = find_split_view_proof(replica, log, segment.end, segment.checkpoint)
        else:
            proof = _compare_longer(replica, log, segment, entries)
        if proof is None:
            return min(log.size, segment.end), entries if segment.end > log.size else ()
        check_split_view_proof(proof, log.origin, [log_key_of(replica.state)])
    except (ProofError, ValueError):
        raise errors.unproved("sent a log that does not fit yours, without its signature") from None
    raise _ForkError(log.origin, proof)


def find_split_view_proof(replica: Replica, log: StoredLog, size: int, note: bytes) -> SplitViewProof | None:
    """Return what would prove a fork if the log's key signed this checkpoint of an earlier size."""
    past = replica.tree_at(log, size)
    if split_note(note)[0] == Checkpoint(log.origin, size, past.root()).text:
        return None
    leaves = _leaves_of(replica.entries(log, size, log.size))
    return SplitViewProof(smaller=note, larger=log.checkpoint, frontier=past.nodes, leaves=leaves)


def _compare_longer(
    replica: Replica, log: StoredLog, segment: LogSegment, entries: Iterator[bytes]
) -> SplitViewProof | None:
    """Use up the entries that the replica has too; return what would prove a fork if the trees differ."""
    if segment.start > log.size:
        raise ValueError("entries are missing in between")
    theirs = Frontier(segment.start, segment.frontier or replica.tree_at(log, segment.start).nodes)
    for data in islice(entries, log.size - segment.start):
        theirs, _ = theirs.extend([leaf_hash(data)])
    if theirs == replica.tree_at(log, log.size):
        return None
    leaves = _leaves_of(entries)
    return SplitViewProof(
        smaller=log.checkpoint, larger=segment.checkpoint, frontier=theirs.nodes, leaves=leaves
    )


def _leaves_of(entries: Iterable[bytes]) -> tuple[bytes, ...]:
    return tuple(islice(map(leaf_hash, entries), MAX_FORK_LEAVES))


def _keep(replica: Replica, segment: LogSegment, start: int, entries: Iterable[bytes]) -> None:
    state, at, show = replica.state, datetime.now(UTC), count_meter("Checking the log")
    try:
        for index, data in enumerate(entries, start):
            show(index, segment.end)
            state = _fold(replica, state, data, at)
            if state.policy.log.origin != segment.origin:
                raise errors.unproved(_NOT_COVERED)
    finally:
        show(segment.end, segment.end)
    if state is not None and state is not replica.state:
        replica.keep_state(state, _open_own_checkpoint(segment.checkpoint, state))


def _fold(replica: Replica, state: LogState | None, data: bytes, at: datetime) -> LogState:
    try:
        entry = read_entry(data)
        if entry.at - MAX_CLOCK_SKEW > at:  # W1, and more often the fault of this machine
            raise errors.from_the_future()
        if state is None:
            return start_log(entry, replica, pinned=None, at=at)
        return append_entry(state, entry, replica, at=at)
    except UserFacingError:
        raise
    except QuorumsealError as error:
        raise errors.broken_rule(error, replica.file.home) from None


def _open_own_checkpoint(note: bytes, state: LogState) -> bytes:
    """Return the state's checkpoint with the log's line, and none of what else a note may carry."""
    origin = state.policy.log.origin
    try:
        key = log_key_of(state)
        if open_checkpoint(note, origin, [key]) != state.checkpoint:
            raise errors.unproved(_NOT_COVERED)
    except ProofError:
        raise errors.unproved("sent a checkpoint that the log's key has not signed") from None
    text, lines = split_note(note)
    own = next(blob for name, blob in lines if name == origin and blob.startswith(note_key_id(origin, key)))
    return f"{text}\n{signature_line(origin, own)}".encode()


def log_key_of(state: LogState) -> PublicKey:
    """Only the key in force counts: the thief of a retired one could otherwise stop an agent for good."""
    key = load_key(state.policy.log.key)
    if key is None:
        raise ProofError("the log's key is of an unknown kind")
    return key
