# SPDX-License-Identifier: Apache-2.0
"""The Merkle tree in the database.  Each entry keeps the nodes that it completes, its leaf first."""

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
    """Return the tree after more entries, and the nodes that each of them keeps."""
    grown, nodes = tree.extend(map(leaf_hash, entries))
    kept: list[bytes] = []
    for node in nodes:
        kept.append(kept.pop() + node.hash if node.level else node.hash)
    return grown, kept


def read_frontier(transaction: Transaction, first: int, size: int) -> Frontier:
    """Return the tree of so many entries, of the log that begins at a position."""
    return Frontier(size, tuple(_read_nodes(transaction, first, frontier_nodes(size)).values()))


def prove(transaction: Transaction, first: int, index: int, size: int) -> Sequence[bytes]:
    nodes = _read_nodes(transaction, first, inclusion_nodes(index, size))
    return prove_inclusion(index, size, lambda level, number: nodes[NodePosition(level, number)])


def _read_nodes(
    transaction: Transaction, first: int, wanted: Iterable[NodePosition]
) -> dict[NodePosition, bytes]:
    keepers = {node: first + ((node.index + 1) << node.level) - 1 for node in wanted}
    kept = transaction.read_nodes({*keepers.values()}) if keepers else {}
    found = {node: kept.get(at, b"")[node.level * HASH_SIZE :][:HASH_SIZE] for node, at in keepers.items()}
    if any(len(each) != HASH_SIZE for each in found.values()):
        raise incomplete()
    return found
