# SPDX-License-Identifier: Apache-2.0
"""Stores the log's Merkle tree in the database, and builds inclusion proofs from it.

Each entry's row holds the entry's leaf hash, followed by the root hashes of the subtrees that the entry
completes.
"""

from collections.abc import Iterable, Sequence

from coordinator.storage.tables import incomplete
from coordinator.storage.transaction import Transaction
from quorumseal.proofs.log.merkle import (
    HASH_SIZE,
    Frontier,
    NodePosition,
    frontier_nodes,
    inclusion_nodes,
    leaf_hash,
    prove_inclusion,
)


def grow_tree(tree: Frontier, entries: Iterable[bytes]) -> tuple[Frontier, list[bytes]]:
    """Append entries to a tree. Return the new tree, and the concatenated hashes to store with each entry."""
    grown, nodes = tree.extend(map(leaf_hash, entries))
    hashes: list[bytes] = []
    for node in nodes:
        hashes.append(hashes.pop() + node.hash if node.level else node.hash)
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
    positions = {node: first + ((node.index + 1) << node.level) - 1 for node in wanted}
    hashes = transaction.read_nodes({*positions.values()}) if positions else {}
    found = {
        node: hashes.get(at, b"")[node.level * HASH_SIZE :][:HASH_SIZE] for node, at in positions.items()
    }
    if any(len(node_hash) != HASH_SIZE for node_hash in found.values()):
        raise incomplete()
    return found
