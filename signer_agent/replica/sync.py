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
from quorumseal.rules.state import LogState, advance, begin
from quorumseal.terminal.screen import count_meter
from quorumseal.wire.time_budget import CoordinatorTimeBudget
from quorumseal.wire.transfer_files import MAX_FORK_LEAVES, SplitViewProof, check_fork_proof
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
    link: Transport,
    affiliation: PinnedOrganization,
    wait_seconds: float,
    allowance: CoordinatorTimeBudget,
) -> None:
    """Keep what is new; refuse a coordinator that has lost or forked what the replica has."""
    home, had = replica.file.home, replica.state
    origin, start = (had.policy.log.origin, had.ledger.tree.size) if had else (None, 0)
    known = {log.origin for log in replica.logs()}
    with allowance.running(), open_spool(home, allowance) as spool:
        # Nothing in a forked log matters any more, and its end leads to the next one.
        spool.fill(link, origin, _BEYOND_ANY_END if replica.is_forked else start, wait_seconds)
        try:
            _take(replica, spool, affiliation)
        except _ForkError as fork:
            with replica.file.writing():
                replica.keep_fork(fork.origin, fork.proof)
            _take(replica, spool, affiliation)
    if replica.is_forked:
        raise errors.forked(home)
    is_as_far = any(
        each.end >= start
        if each.origin == origin
        else each.origin not in known and each.start == 0 < each.end
        for each in spool.stretches
    )
    if had is not None and not is_as_far:
        raise errors.behind(home)


def _take(replica: Replica, spool: DownloadBuffer, affiliation: PinnedOrganization) -> None:
    with replica.growing() if spool.count else replica.file.reading():
        for stretch in spool.stretches:
            _keep(replica, stretch, *_find_new(replica, stretch, spool.entries(stretch)))
        if replica.state is not None and not affiliation.fits(replica.state):
            raise errors.foreign_log(affiliation.organisation)


def _find_new(replica: Replica, stretch: LogSegment, entries: Iterator[bytes]) -> tuple[int, Iterable[bytes]]:
    """Return the index of the first entry that the replica lacks, and the entries from there on.

    It may have more than when it asked: ``agent run`` and a command read the same entries at the same time.
    """
    logs, nothing = replica.logs(), (stretch.end, ())
    if replica.state is None or all(log.origin != stretch.origin for log in logs):
        return (0, entries) if stretch.start == 0 else nothing
    log = logs[-1]
    if log.origin != stretch.origin or replica.is_forked:
        return nothing
    try:
        if stretch.end <= log.size:
            proof = find_contradiction(replica, log, stretch.end, stretch.checkpoint)
        else:
            proof = _compare_longer(replica, log, stretch, entries)
        if proof is None:
            return min(log.size, stretch.end), entries if stretch.end > log.size else ()
        check_fork_proof(proof, log.origin, [log_key_of(replica.state)])
    except (ProofError, ValueError):
        raise errors.unproved("sent a log that does not fit yours, without its signature") from None
    raise _ForkError(log.origin, proof)


def find_contradiction(replica: Replica, log: StoredLog, size: int, note: bytes) -> SplitViewProof | None:
    """Return what would prove a fork if the log's key signed this checkpoint of an earlier size."""
    past = replica.tree_at(log, size)
    if split_note(note)[0] == Checkpoint(log.origin, size, past.root()).text:
        return None
    leaves = _leaves_of(replica.entries(log, size, log.size))
    return SplitViewProof(smaller=note, larger=log.checkpoint, frontier=past.nodes, leaves=leaves)


def _compare_longer(
    replica: Replica, log: StoredLog, stretch: LogSegment, entries: Iterator[bytes]
) -> SplitViewProof | None:
    """Use up the entries that the replica has too; return what would prove a fork if the trees differ."""
    if stretch.start > log.size:
        raise ValueError("entries are missing in between")
    theirs = Frontier(stretch.start, stretch.frontier or replica.tree_at(log, stretch.start).nodes)
    for data in islice(entries, log.size - stretch.start):
        theirs, _ = theirs.extend([leaf_hash(data)])
    if theirs == replica.tree_at(log, log.size):
        return None
    leaves = _leaves_of(entries)
    return SplitViewProof(
        smaller=log.checkpoint, larger=stretch.checkpoint, frontier=theirs.nodes, leaves=leaves
    )


def _leaves_of(entries: Iterable[bytes]) -> tuple[bytes, ...]:
    return tuple(islice(map(leaf_hash, entries), MAX_FORK_LEAVES))


def _keep(replica: Replica, stretch: LogSegment, start: int, entries: Iterable[bytes]) -> None:
    state, at, show = replica.state, datetime.now(UTC), count_meter("Checking the log")
    try:
        for index, data in enumerate(entries, start):
            show(index, stretch.end)
            state = _fold(replica, state, data, at)
            if state.policy.log.origin != stretch.origin:
                raise errors.unproved(_NOT_COVERED)
    finally:
        show(stretch.end, stretch.end)
    if state is not None and state is not replica.state:
        replica.keep_state(state, _open_own_checkpoint(stretch.checkpoint, state))


def _fold(replica: Replica, state: LogState | None, data: bytes, at: datetime) -> LogState:
    try:
        entry = read_entry(data)
        if entry.at - MAX_CLOCK_SKEW > at:  # W1, and more often the fault of this machine
            raise errors.from_the_future()
        if state is None:
            return begin(entry, replica, pinned=None, at=at)
        return advance(state, entry, replica, at=at)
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
