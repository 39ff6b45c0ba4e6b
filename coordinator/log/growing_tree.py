# SPDX-License-Identifier: Apache-2.0
"""The log's tree while a batch grows it: nodes, signed checkpoints and receipts, without the database."""

from collections.abc import Iterable, Sequence

from coordinator.storage import CheckpointRow, EntryRow, LogHead
from quorumseal.proofs.log.merkle import Node, frontier_nodes, leaf_hash, prove_inclusion
from quorumseal.proofs.log.note import Checkpoint, sign_checkpoint
from quorumseal.proofs.signatures.keys import PrivateKey
from quorumseal.wire.client.answers import Receipt


class GrowingTree:
    """Knows the old tree's right edge and all new nodes: receipts of new entries need no others."""

    def __init__(self, head: LogHead, origin: str, log_key: PrivateKey) -> None:
        self.frontier = head.frontier
        self.nodes: list[Node] = []
        self.checkpoints: list[CheckpointRow] = []
        self._origin = origin
        self._log_key = log_key
        self._hashes = {
            (level, index): node
            for (level, index), node in zip(frontier_nodes(head.size), head.frontier.nodes, strict=True)
        }

    def extend(self, payloads: Sequence[bytes], former_key: PrivateKey | None = None) -> None:
        self.frontier, nodes = self.frontier.extend(leaf_hash(payload) for payload in payloads)
        self.nodes += nodes
        self._hashes.update({(level, index): node for level, index, node in nodes})
        checkpoint = Checkpoint(self._origin, self.frontier.size, self.frontier.root())
        self.checkpoints.append(
            CheckpointRow(
                size=checkpoint.size,
                root=checkpoint.root,
                note=sign_checkpoint(checkpoint, former_key or self._log_key),
            )
        )

    def receipts(self, entries: Iterable[EntryRow]) -> list[Receipt]:
        size, note = self.frontier.size, self.checkpoints[-1].note
        return [
            Receipt(
                entry=entry.payload,
                index=entry.index,
                inclusion=tuple(prove_inclusion(entry.index, size, self._node)),
                checkpoint=note,
            )
            for entry in entries
        ]

    def _node(self, level: int, index: int) -> bytes:
        return self._hashes[level, index]
