# SPDX-License-Identifier: Apache-2.0
"""Loads and advances the log tip: the latest log state together with its signed checkpoint.

This module also stores the log's Merkle tree in the database, and builds inclusion proofs from it. Each
entry's row holds the entry's leaf hash, followed by the root hashes of the subtrees that the entry completes.
"""

from collections.abc import Iterable, Sequence

from coordinator.storage.tables import incomplete
from coordinator.storage.transaction import Transaction
from quorumseal.errors import QuorumsealError
from quorumseal.frozen import Frozen
from quorumseal.kernel.policy import LogConfig
from quorumseal.kernel.signers import load_key
from quorumseal.proofs.log.merkle import (
    HASH_SIZE,
    Frontier,
    NodePosition,
    frontier_nodes,
    inclusion_nodes,
    leaf_hash,
    prove_inclusion,
)
from quorumseal.proofs.log.signed_note import Checkpoint, open_checkpoint
from quorumseal.replay.log_state import LogState
from quorumseal.replay.log_store import StoredLog
from quorumseal.replay.snapshots import read_snapshot, write_snapshot


def grow_tree(tree: Frontier, entries: Iterable[bytes]) -> tuple[Frontier, list[bytes]]:
    """Append entries to a tree. Return the new tree, and the concatenated hashes to store with each entry."""
    grown, nodes = tree.extend(map(leaf_hash, entries))
    hashes: list[bytes] = []
    for node in nodes:
        if node.level == 0:
            hashes.append(node.hash)
        else:  # The latest leaf has completed this subtree.
            hashes[-1] += node.hash
    return grown, hashes


def read_frontier(transaction: Transaction, first: int, size: int) -> Frontier:
    """Return the tree over the first ``size`` entries of the log that starts at row position ``first``."""
    return Frontier(size, tuple(_read_nodes(transaction, first, frontier_nodes(size)).values()))


def prove(transaction: Transaction, first: int, index: int, size: int) -> Sequence[bytes]:
    """Return the inclusion proof for entry ``index`` at tree size ``size``. The log starts at ``first``."""
    nodes = _read_nodes(transaction, first, inclusion_nodes(index, size))
    return prove_inclusion(index, size, lambda level, number: nodes[NodePosition(level, number)])


def _read_nodes(
    transaction: Transaction, first: int, wanted: Iterable[NodePosition]
) -> dict[NodePosition, bytes]:
    # A node is stored in the row of the last entry that it covers.
    positions = {node: first + ((node.index + 1) << node.level) - 1 for node in wanted}
    if not positions:
        return {}
    rows = transaction.read_nodes(set(positions.values()))

    hashes = {}
    for node, position in positions.items():
        offset = node.level * HASH_SIZE
        node_hash = rows.get(position, b"")[offset : offset + HASH_SIZE]
        if len(node_hash) != HASH_SIZE:
            raise incomplete()
        hashes[node] = node_hash
    return hashes


class LogTip(Frozen):
    """The latest stored state of the log, with the checkpoint that covers all of its entries."""

    state: LogState
    checkpoint: bytes
    """The checkpoint, as a note signed with the log key."""
    finished: tuple[StoredLog, ...] = ()
    """The organization's earlier logs, oldest first."""

    @property
    def log(self) -> StoredLog:
        """The origin, position, size, and checkpoint of the current log."""
        state = self.state
        origin = state.policy.log.origin
        size = state.witness_state.tree.size
        return StoredLog(origin=origin, first=state.first, size=size, checkpoint=self.checkpoint)

    @property
    def logs(self) -> tuple[StoredLog, ...]:
        return (*self.finished, self.log)

    def find_log(self, origin: str) -> StoredLog | None:
        return next((log for log in self.logs if log.origin == origin), None)


def load_tip(transaction: Transaction) -> LogTip | None:
    """Load the log tip, or return None if the organization has not been created yet.

    Raises:
        UserFacingError: The stored snapshot, Merkle tree, and checkpoint are inconsistent.
    """
    if not transaction.size:
        return None

    checkpoint, snapshot = transaction.read_tip()
    try:
        state = read_snapshot(snapshot, transaction)
        signed = open_log_checkpoint(checkpoint, state.policy.log)
    except QuorumsealError as error:
        raise incomplete() from error

    tip = LogTip(state=state, checkpoint=checkpoint, finished=tuple(transaction.read_finished_logs()))
    tree = read_frontier(transaction, state.first, signed.size)
    if state.size != transaction.size or state.checkpoint != signed or state.witness_state.tree != tree:
        raise incomplete()
    return tip


def move_tip(transaction: Transaction, tip: LogTip | None, state: LogState, checkpoint: bytes) -> LogTip:
    """Store the buffered entries that lead to ``state``, and return the new tip.

    The entries must all belong to one log, which is either the current log or a new log that replaces it.
    """
    finished: tuple[StoredLog, ...]
    if tip is None:
        tree = Frontier()
        finished = ()
    elif tip.state.first == state.first:
        tree = tip.state.witness_state.tree
        finished = tip.finished
    else:  # A new log replaces the current one.
        transaction.finish_log(tip.log)
        tree = Frontier()
        finished = tip.logs

    added = transaction.added[: state.size - transaction.size]
    grown, nodes = grow_tree(tree, (stored.entry.data for stored in added))
    if grown != state.witness_state.tree:
        raise ValueError("the added entries do not match the log state")

    transaction.write_entries(nodes, checkpoint=checkpoint, snapshot=write_snapshot(state))
    return LogTip(state=state, checkpoint=checkpoint, finished=finished)


def open_log_checkpoint(note: bytes, log: LogConfig) -> Checkpoint:
    """Verify a checkpoint's origin and its signature by the log key, and return the checkpoint."""
    key = load_key(log.key)
    return open_checkpoint(note, log.origin, [] if key is None else [key])


def has_checkpoint(transaction: Transaction, tip: LogTip, checkpoint: Checkpoint) -> bool:
    """Return whether the checkpoint matches the current log, either now or at an earlier size."""
    current = tip.state.checkpoint
    if checkpoint.origin != current.origin or checkpoint.size >= current.size:
        return checkpoint == current
    return read_frontier(transaction, tip.state.first, checkpoint.size).root() == checkpoint.root
