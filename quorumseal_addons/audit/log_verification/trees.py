# SPDX-License-Identifier: Apache-2.0
"""Builds the Merkle trees of replayed logs on demand, for inclusion proofs and split-view proofs."""

from collections import defaultdict
from collections.abc import Sequence

from quorumseal.proofs.log.merkle import HASH_SIZE, Frontier, frontier_nodes, leaf_hash, prove_inclusion
from quorumseal_addons.audit.log_verification.replay import Replay, SignedLog


class MerkleTree:
    """The complete Merkle tree of one log, which uses about 64 bytes of memory per entry."""

    def __init__(self, replay: Replay, log: SignedLog) -> None:
        self._levels: dict[int, bytearray] = defaultdict(bytearray)
        edge = Frontier()
        for data in replay.store.entries(log.first, log.first + log.size):
            edge, nodes = edge.extend([leaf_hash(data)])
            for node in nodes:
                self._levels[node.level] += node.hash

    def node(self, level: int, index: int) -> bytes:
        """Return the hash of a node. Level 0 contains the leaves."""
        return bytes(self._levels[level][index * HASH_SIZE : (index + 1) * HASH_SIZE])

    def frontier(self, size: int) -> Frontier:
        """Return the roots of the complete subtrees that together cover the first ``size`` entries."""
        return Frontier(size, tuple(self.node(*node) for node in frontier_nodes(size)))


class MerkleTreeCache:
    """Caches one Merkle tree for each log, keyed by the position of the log's first entry."""

    def __init__(self, replay: Replay) -> None:
        self._replay, self._built = replay, dict[int, MerkleTree]()

    def of(self, first: int) -> MerkleTree:
        """Return the tree of the log that starts at position ``first``."""
        if first not in self._built:
            self._built[first] = MerkleTree(
                self._replay, next(log for log in self._replay.logs if log.first == first)
            )
        return self._built[first]

    def prove(self, first: int, index: int, size: int) -> Sequence[bytes]:
        """Return the inclusion proof for an entry, in the log that starts at position ``first``."""
        return prove_inclusion(index, size, self.of(first).node)
