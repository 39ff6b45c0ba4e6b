# SPDX-License-Identifier: Apache-2.0
"""The Merkle trees of replayed logs, for bundles and for proofs of forks.  Each is built on demand."""

from collections import defaultdict
from collections.abc import Sequence

from quorumseal.proofs.log.merkle import HASH_SIZE, Frontier, frontier_nodes, leaf_hash, prove_inclusion
from quorumseal_addons.audit.log_verification.replay import Replay, SignedLog


class MerkleTree:
    """All nodes of one log: 64 bytes for each entry."""

    def __init__(self, replay: Replay, log: SignedLog) -> None:
        self._levels: dict[int, bytearray] = defaultdict(bytearray)
        edge = Frontier()
        for data in replay.store.entries(log.first, log.first + log.size):
            edge, nodes = edge.extend([leaf_hash(data)])
            for node in nodes:
                self._levels[node.level] += node.hash

    def node(self, level: int, index: int) -> bytes:
        return bytes(self._levels[level][index * HASH_SIZE : (index + 1) * HASH_SIZE])

    def frontier(self, size: int) -> Frontier:
        return Frontier(size, tuple(self.node(*node) for node in frontier_nodes(size)))


class MerkleTreeCache:
    """One for each log, by the position of its first entry."""

    def __init__(self, replay: Replay) -> None:
        self._replay, self._built = replay, dict[int, MerkleTree]()

    def of(self, first: int) -> MerkleTree:
        if first not in self._built:
            self._built[first] = MerkleTree(
                self._replay, next(log for log in self._replay.logs if log.first == first)
            )
        return self._built[first]

    def prove(self, first: int, index: int, size: int) -> Sequence[bytes]:
        return prove_inclusion(index, size, self.of(first).node)
