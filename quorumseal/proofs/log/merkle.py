# SPDX-License-Identifier: Apache-2.0
"""The Merkle tree of RFC 9162, section 2.1.

Verification follows the RFC step by step, and uses its variable names, such as ``fn`` and ``sn``. Consistency
proofs are not implemented, because every party that follows a log has all of its entries.

Only the root hashes of complete subtrees are stored, because they never change. The hash of an incomplete
subtree at the right edge of the tree is computed from them. ``inclusion_nodes`` and ``frontier_nodes`` list
the stored nodes that a computation needs, so that a single database query can fetch them.
"""

from collections.abc import Callable, Iterable, Sequence
from hashlib import sha256
from typing import Final, NamedTuple

from quorumseal.errors import ProofError
from quorumseal.frozen import Frozen

HASH_SIZE: Final = 32


EMPTY_ROOT: Final = sha256(b"").digest()
"""The root hash of an empty tree (RFC 9162, section 2.1.1)."""

_NOT_INCLUDED: Final = "the inclusion proof does not show that the log contains this entry"


class NodePosition(NamedTuple):
    """The position of a complete subtree's root: its height, and its index among nodes of that height."""

    level: int
    index: int  # type: ignore[assignment] # This shadows tuple.index, which is never called.


class Node(NamedTuple):
    """The position and hash of a complete subtree's root, which never changes as the tree grows."""

    level: int
    index: int  # type: ignore[assignment] # This shadows tuple.index, which is never called.
    hash: bytes


type NodeSource = Callable[[int, int], bytes]
"""A function that returns the stored hash for a given level and index."""


def leaf_hash(data: bytes) -> bytes:
    return sha256(b"\x00" + data).digest()


def node_hash(left: bytes, right: bytes) -> bytes:
    return sha256(b"\x01" + left + right).digest()


def verify_inclusion(leaf: bytes, index: int, size: int, proof: Sequence[bytes], root: bytes) -> None:
    """Verify that a leaf hash is at ``index`` in the tree with the given size and root hash.

    The numbered comments are the steps of RFC 9162, section 2.1.3.2.

    Raises:
        ProofError: The proof is invalid.
    """
    # 1. The index must be inside the tree.
    if not 0 <= index < size or not _are_hashes(leaf, *proof, root):
        raise ProofError(_NOT_INCLUDED)

    # 2 and 3. Start at the leaf.
    fn = index
    sn = size - 1
    r = leaf

    # 4. Move toward the root, using one hash of the proof at a time.
    for p in proof:
        if sn == 0:  # a.
            raise ProofError(_NOT_INCLUDED)
        if fn & 1 or fn == sn:  # b.
            r = node_hash(p, r)
            while not fn & 1 and fn:
                fn >>= 1
                sn >>= 1
        else:
            r = node_hash(r, p)
        fn >>= 1  # c.
        sn >>= 1

    # 5. The proof must end exactly at the expected root.
    if sn != 0 or r != root:
        raise ProofError(_NOT_INCLUDED)


def _are_hashes(*hashes: bytes) -> bool:
    return all(len(digest) == HASH_SIZE for digest in hashes)


class Frontier(Frozen, kw_only=False):
    """The right edge of a Merkle tree, which is enough to compute the root hash and to append leaves.

    ``nodes`` contains the root hash of one complete subtree for each set bit of ``size``, largest first.
    """

    size: int = 0
    nodes: tuple[bytes, ...] = ()

    def __post_init__(self) -> None:
        if self.size < 0 or len(self.nodes) != self.size.bit_count():
            raise ValueError(f"a tree of {self.size} leaves is not covered by {len(self.nodes)} nodes")
        if not _are_hashes(*self.nodes):
            raise ValueError(f"a node must be a hash of {HASH_SIZE} bytes")

    def root(self) -> bytes:
        if not self.nodes:
            return EMPTY_ROOT
        return _fold_hashes(self.nodes)

    def extend(self, leaves: Iterable[bytes]) -> tuple[Frontier, list[Node]]:
        """Append leaf hashes, and return the new frontier and the newly completed nodes, including leaves."""
        size = self.size
        edge = list(self.nodes)
        completed: list[Node] = []
        for leaf in leaves:
            if len(leaf) != HASH_SIZE:
                raise ValueError(f"a leaf must be a hash of {HASH_SIZE} bytes")

            node = leaf
            level = 0
            completed.append(Node(0, size, leaf))
            # Each set bit at the low end of the size is a subtree as large as the new one, so the two merge.
            while (size >> level) & 1:
                node = node_hash(edge.pop(), node)
                level += 1
                completed.append(Node(level, size >> level, node))

            edge.append(node)
            size += 1
        return Frontier(size, tuple(edge)), completed


def _fold_hashes(nodes: Iterable[bytes]) -> bytes:
    """Combine the hashes of adjacent complete subtrees, from right to left, into one root hash."""
    right, *rest = reversed(tuple(nodes))
    for left in rest:
        right = node_hash(left, right)
    return right


def frontier_nodes(size: int) -> list[NodePosition]:
    """Return the positions of the nodes that make up the ``Frontier`` of a tree with ``size`` leaves."""
    if size < 0:
        raise ValueError(f"a tree cannot have {size} leaves")
    return _complete_subtrees(0, size)


def inclusion_nodes(index: int, size: int) -> list[NodePosition]:
    """Return the positions of the stored nodes that ``prove_inclusion`` reads for the same arguments."""
    return [node for start, end in inclusion_path(index, size) for node in _complete_subtrees(start, end)]


def prove_inclusion(index: int, size: int, node: NodeSource) -> list[bytes]:
    """Return the inclusion proof for the leaf at ``index`` in a tree with ``size`` leaves."""
    return [_range_hash(start, end, node) for start, end in inclusion_path(index, size)]


def inclusion_path(index: int, size: int) -> list[tuple[int, int]]:
    """Return the leaf ranges whose hashes form an inclusion proof, bottom up (RFC 9162, section 2.1.3.1)."""
    if not 0 <= index < size:
        raise ValueError(f"there is no leaf {index} in a tree of {size} leaves")

    ranges: list[tuple[int, int]] = []
    start = 0
    end = size
    while end - start > 1:
        middle = _split_range(start, end)
        if index < middle:
            ranges.append((middle, end))
            end = middle
        else:
            ranges.append((start, middle))
            start = middle
    return ranges[::-1]


def _split_range(start: int, end: int) -> int:
    """Return the split point of a range: ``start`` plus the largest power of two below the range's length."""
    level = (end - start - 1).bit_length() - 1
    return start + (1 << level)


def _complete_subtrees(start: int, end: int) -> list[NodePosition]:
    """Return the complete subtrees that cover a range of leaves, largest first."""
    nodes: list[NodePosition] = []
    while start < end:
        level = (end - start).bit_length() - 1
        nodes.append(NodePosition(level, start >> level))
        start += 1 << level
    return nodes


def _range_hash(start: int, end: int, node: NodeSource) -> bytes:
    return _fold_hashes(node(level, index) for level, index in _complete_subtrees(start, end))
