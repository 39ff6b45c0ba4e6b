# SPDX-License-Identifier: Apache-2.0
"""Downloads new log entries, verifies them, and stores them in the replica.

Entries are used only if they follow the rules and a checkpoint that was signed with the log's key covers
them. The module also detects a coordinator that has rolled back its log or signed two histories (a split
view). See ``signer_agent.replica`` for an overview.
"""

import os
from collections.abc import Iterable, Iterator
from datetime import UTC, datetime
from functools import partial
from itertools import islice
from typing import Final

from quorumseal.errors import FormatError, ProofError, QuorumsealError, UserFacingError
from quorumseal.frozen import Frozen
from quorumseal.kernel.documents import MAX_CLOCK_SKEW
from quorumseal.kernel.entries import read_entry
from quorumseal.kernel.signers import load_key
from quorumseal.proofs.log.merkle import Frontier, leaf_hash
from quorumseal.proofs.log.signed_note import (
    MAX_NOTE_BYTES,
    Checkpoint,
    note_key_id,
    open_checkpoint,
    signature_line,
    split_note,
)
from quorumseal.proofs.signatures.encodings import decode_base64
from quorumseal.proofs.signatures.keys import PublicKey
from quorumseal.replay.log_state import LogState, append_entry, start_log
from quorumseal.replay.log_store import StoredLog
from quorumseal.rpc.transfer_files import MAX_SPLIT_VIEW_LEAVES, SplitViewProof, check_split_view_proof
from quorumseal.rpc.transport import CoordinatorTimeBudget, LogPage, LogSource
from quorumseal.system.files import read_bytes
from quorumseal.terminal.screen import count_meter
from quorumseal.terminal.untrusted_text import shell_quote
from signer_agent.home.home import AgentHome
from signer_agent.replica import errors
from signer_agent.replica.download_buffer import DownloadBuffer, LogSegment, open_download_buffer
from signer_agent.replica.replica import Replica, end_of

_BEYOND_ANY_END: Final = 1 << 40
_NOT_COVERED: Final = "sent entries that its checkpoint does not cover"


class PinnedOrganization(Frozen):
    """Identifies the organization whose log an agent expects."""

    organization: str
    pinned: str | None
    """The digest of the root of trust that the user confirmed, or None if they have not confirmed one yet."""
    cosigned: Checkpoint | None = None
    """The last checkpoint that the agent cosigned, which even a log that is downloaded again must contain."""

    def fits(self, state: LogState) -> bool:
        """Return whether a log state belongs to the expected organization.

        The pinned root of trust can be anywhere in the log's chain of roots. Each root contains the digest of
        its predecessor, so the pinned root also authenticates the part of the chain that precedes it.
        """
        if self.pinned is None:
            return state.root.organization == self.organization
        return self.pinned in state.signed.root_digests


def read_cosigned(home: AgentHome) -> Checkpoint | None:
    """Return the last checkpoint that the agent cosigned, or None if it has no record of one."""
    if not os.path.lexists(file := str(home.cosigned_file)):
        return None
    try:
        origin, size, root, *_ = split_note(read_bytes(file, MAX_NOTE_BYTES))[0].split("\n")
        return Checkpoint(origin, int(size), decode_base64(root))
    except (FormatError, ProofError, ValueError):
        reason = f"{shell_quote(file)} is corrupted, so this agent cannot check the log"
        next_step = 'Delete the file, and then compare the code in "quorumseal policy show" with a colleague.'
        raise UserFacingError("home.damaged", reason, next_step) from None


def has_checkpoint(replica: Replica, cosigned: Checkpoint | None) -> bool:
    """Return whether one of the replica's logs, finished or not, contains the checkpoint, if there is one."""
    return cosigned is None or any(
        replica.tree_at(log, cosigned.size).root() == cosigned.root
        for log in replica.logs()
        if log.origin == cosigned.origin and cosigned.size <= log.size
    )


def check_contains(replica: Replica, cosigned: Checkpoint | None) -> None:
    """Raise ``log.behind`` unless the replica contains the last checkpoint that the agent cosigned."""
    if not has_checkpoint(replica, cosigned):
        raise errors.not_cosigned_error(replica.database.home)


class _SplitViewError(Exception):
    def __init__(self, origin: str, proof: SplitViewProof) -> None:
        self.origin, self.proof = origin, proof


def read_log(
    replica: Replica,
    transport: LogSource,
    pinned: PinnedOrganization,
    wait_seconds: float,
    time_budget: CoordinatorTimeBudget,
) -> None:
    """Update the replica with the coordinator's new entries.

    Args:
        replica: The replica to update.
        transport: The connection to the coordinator, or a transfer file.
        pinned: The organization that the log must belong to.
        wait_seconds: How long the coordinator may wait for a new entry before it responds.
        time_budget: The time limit for downloading and verifying the entries.

    Raises:
        UserFacingError: The coordinator is missing entries that the replica has (``log.behind``), it has
            signed two histories (``log.fork``), or its response cannot be verified.
    """
    home = replica.database.home
    with time_budget.running(), open_download_buffer(home, time_budget) as buffer:
        page = None
        if not replica.has_split_view and not replica.database.run("SELECT 1 FROM draft"):
            page = transport.read_log(*end_of(replica.state), wait_seconds=wait_seconds)
        if not replica.has_split_view and (page is None or not page.is_last):
            from signer_agent.replica.catch_up import catch_up  # Most commands need only one page.

            store_page = partial(_store_page, pinned, buffer)
            page = catch_up(replica, transport, buffer, page, store_page)
            if page is None:
                return
        previous, known = replica.state, {log.origin for log in replica.logs()}
        origin, start = end_of(previous)
        # After a split view, skip the rest of the current log. Reading past its end returns the next log.
        first = _BEYOND_ANY_END if replica.has_split_view else start
        buffer.fill(transport, page or transport.read_log(origin, first, wait_seconds=wait_seconds))
        try:
            _apply_buffer(replica, buffer, pinned)
        except _SplitViewError as split_view:
            # The transaction was rolled back. Save the proof, and then retry, because the buffer may also
            # contain a new log that replaces this one.
            with replica.database.writing():
                replica.save_split_view_proof(split_view.origin, split_view.proof)
            _apply_buffer(replica, buffer, pinned)
    if replica.has_split_view:
        raise errors.split_view_error(home)
    is_caught_up = any(
        segment.end >= start
        if segment.origin == origin
        else segment.origin not in known and segment.start == 0 < segment.end
        for segment in buffer.segments
    )
    if previous is not None and not is_caught_up:
        raise errors.missing_entries_error(home)


def _store_page(pinned: PinnedOrganization, buffer: DownloadBuffer, draft: Replica, page: LogPage) -> None:
    """Add a page to the draft. After the last page, verify the draft and make it the replica's state."""
    state, at = draft.state, datetime.now(UTC)
    for data in page.entries:
        buffer.check_time_budget()
        state = _apply_entry(draft, state, page.origin, data, at)
    if state is not None and not page.is_last:
        draft.save_draft(state, _open_own_checkpoint(page.checkpoint, state) if page.checkpoint else None)
    elif state is not None and pinned.fits(state):
        draft.save_state(state, _open_own_checkpoint(page.checkpoint, state))
        check_contains(draft, pinned.cosigned)
    else:
        raise errors.wrong_organization_error(pinned.organization)
    draft.state = state


def _apply_buffer(replica: Replica, buffer: DownloadBuffer, pinned: PinnedOrganization) -> None:
    with replica.write_transaction() if buffer.count else replica.database.reading():
        if buffer.count:
            replica.discard_draft()
        for segment in buffer.segments:
            _store_segment(replica, segment, *_find_new_entries(replica, segment, buffer.entries(segment)))
        if replica.state is not None and not pinned.fits(replica.state):
            raise errors.wrong_organization_error(pinned.organization)
        check_contains(replica, pinned.cosigned)


def _find_new_entries(
    replica: Replica, segment: LogSegment, entries: Iterator[bytes]
) -> tuple[int, Iterable[bytes]]:
    """Return the index of the first entry that the replica is missing, and the entries from that index on.

    The replica may have grown since the download started, because another process can store the same
    entries concurrently.
    """
    logs, nothing = replica.logs(), (segment.end, ())
    if replica.state is None or all(log.origin != segment.origin for log in logs):
        return (0, entries) if segment.start == 0 else nothing
    log = logs[-1]
    if log.origin != segment.origin or replica.has_split_view:
        return nothing
    try:
        if segment.end <= log.size:
            proof = _find_split_view_proof(replica, log, segment.end, segment.checkpoint)
        else:
            proof = _compare_longer(replica, log, segment, entries)
        if proof is None:
            return min(log.size, segment.end), entries if segment.end > log.size else ()
        check_split_view_proof(proof, log.origin, [log_key_of(replica.state)])
    except (ProofError, ValueError):
        raise errors.unverifiable_response_error(
            "sent a log that conflicts with your copy and is not validly signed"
        ) from None
    raise _SplitViewError(log.origin, proof)


def _find_split_view_proof(replica: Replica, log: StoredLog, size: int, note: bytes) -> SplitViewProof | None:
    """Compare a signed checkpoint of an earlier size with the replica, and return None if they agree.

    Otherwise, return a split-view proof. This function does not verify the checkpoint's signature, so the
    proof is valid only if the log's key signed ``note``.
    """
    past = replica.tree_at(log, size)
    if split_note(note)[0] == Checkpoint(log.origin, size, past.root()).text:
        return None
    leaves = _leaves_of(replica.entries(log, size, log.size))
    return SplitViewProof(smaller=note, larger=log.checkpoint, frontier=past.nodes, leaves=leaves)


def _compare_longer(
    replica: Replica, log: StoredLog, segment: LogSegment, entries: Iterator[bytes]
) -> SplitViewProof | None:
    """Consume the entries that overlap the replica. If they differ, return an unverified split-view proof."""
    if segment.start > log.size:
        raise ValueError("there is a gap between the replica and the segment")
    remote_tree = Frontier(segment.start, segment.frontier or replica.tree_at(log, segment.start).nodes)
    for data in islice(entries, log.size - segment.start):
        remote_tree, _ = remote_tree.extend([leaf_hash(data)])
    if remote_tree == replica.tree_at(log, log.size):
        return None
    leaves = _leaves_of(entries)
    return SplitViewProof(
        smaller=log.checkpoint, larger=segment.checkpoint, frontier=remote_tree.nodes, leaves=leaves
    )


def _leaves_of(entries: Iterable[bytes]) -> tuple[bytes, ...]:
    return tuple(islice(map(leaf_hash, entries), MAX_SPLIT_VIEW_LEAVES))


def _store_segment(replica: Replica, segment: LogSegment, start: int, entries: Iterable[bytes]) -> None:
    state, at, show_progress = replica.state, datetime.now(UTC), count_meter("Checking the log")
    try:
        for index, data in enumerate(entries, start):
            show_progress(index, segment.end)
            state = _apply_entry(replica, state, segment.origin, data, at)
    finally:
        show_progress(segment.end, segment.end)
    if state is not None and state is not replica.state:
        replica.save_state(state, _open_own_checkpoint(segment.checkpoint, state))


def _apply_entry(
    replica: Replica, state: LogState | None, origin: str, data: bytes, at: datetime
) -> LogState:
    """Verify and store the next entry, which must belong to the log ``origin``, and return the new state."""
    try:
        entry = read_entry(data)
        if entry.at - MAX_CLOCK_SKEW > at:  # Rule W1 gets its own message, as the local clock is often wrong.
            raise errors.future_entry_error()
        if state is None:
            state = start_log(entry, replica, pinned=None, at=at)
        else:
            state = append_entry(state, entry, replica, at=at)
    except UserFacingError:
        raise
    except QuorumsealError as error:
        # In a new log, the kernel notices a lost outcome or policy before the seal is compared.
        is_new_log = state is not None and state.policy.log.origin != origin
        if is_new_log and error.code in ("log.seal", "log.outcomes", "log.policy"):
            raise errors.seal_error(replica.database.home) from None
        raise errors.rule_violation_error(error, replica.database.home) from None
    if state.policy.log.origin != origin:
        raise errors.unverifiable_response_error(_NOT_COVERED)
    return state


def _open_own_checkpoint(note: bytes, state: LogState) -> bytes:
    """Verify a signed checkpoint against the state, and return it with only the log's own signature."""
    origin = state.policy.log.origin
    try:
        key = log_key_of(state)
        if open_checkpoint(note, origin, [key]) != state.checkpoint:
            raise errors.unverifiable_response_error(_NOT_COVERED)
    except ProofError:
        raise errors.unverifiable_response_error(
            "sent a checkpoint that is not signed with the log's key"
        ) from None
    text, lines = split_note(note)
    own = next(blob for name, blob in lines if name == origin and blob.startswith(note_key_id(origin, key)))
    return f"{text}\n{signature_line(origin, own)}".encode()


def log_key_of(state: LogState) -> PublicKey:
    """Return the log key that the active policy lists.

    Retired keys are not accepted. Otherwise, someone who stole a retired key could forge a split view and
    permanently stop the agent.
    """
    key = load_key(state.policy.log.key)
    if key is None:
        raise ProofError("the log's key has an unknown type")
    return key
