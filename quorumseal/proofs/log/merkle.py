# SPDX-License-Identifier: Apache-2.0
"""The Merkle tree of RFC 9162, section 2.1.

Verification follows the RFC step by step, with its names (``fn``, ``sn``).  There are no consistency proofs:
whoever follows a log has all its entries.

Only the roots of complete subtrees are stored, because they never change.  The hash of an incomplete subtree
at the right edge is folded from them.  ``inclusion_nodes`` and ``frontier_nodes`` list
the stored nodes that a proof needs, so that one query can fetch them.
"""

from collections.abc import Callable, Iterable, Sequence
from hashlib import sha256
from typing import Final, NamedTuple, TypeAlias

from quorumseal.errors import ProofError
from quorumseal.frozen import Frozen

HASH_SIZE: Final = 32


EMPTY_ROOT: Final = sha256(b"").digest()
"""The root of the tree without leaves (RFC 9162, section 2.1.1)."""

_NOT_INCLUDED: Final = "nothing proves that the log has this entry"


class NodePosition(NamedTuple):
    """The place of a complete subtree's root: its height, and its number at that height."""

    level: int
    index: int  # type: ignore[assignment] # nobody searches these tuples


class Node(NamedTuple):
    """The root of a complete subtree, which never changes."""

    level: int
    index: int  # type: ignore[assignment] # nobody searches these tuples
    hash: bytes


NodeSource: TypeAlias = Callable[[int, int], bytes]
"""Returns the stored hash at a level and an index."""


def leaf_hash(data: bytes) -> bytes:
    return sha256(b"\x00" + data).digest()


def node_hash(left: bytes, right: bytes) -> bytes:
    return sha256(b"\x01" + left + right).digest()


def verify_inclusion(leaf: bytes, index: int, size: int, proof: Sequence[bytes], root: bytes) -> None:
    """Refuse a proof that does not show the leaf at ``index``, by the steps of RFC 9162, section 2.1.3.2."""
    # 1. the index lies in the tree
    if not 0 <= index < size or not _are_hashes(leaf, *proof, root):
        raise ProofError(_NOT_INCLUDED)
    # 2, 3.
    fn, sn = index, size - 1
    r = leaf
    # 4. climb, one hash of the path at a time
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
    # 5.
    if sn != 0 or r != root:
        raise ProofError(_NOT_INCLUDED)


def _are_hashes(*hashes: bytes) -> bool:
    return all(len(digest) == HASH_SIZE for digest in hashes)


class Frontier(Frozen, kw_only=False):
    """The right edge of a growing tree, from which follow its root and the next nodes.

    It has the root of one complete subtree for each set bit of ``size``, the largest first.
    """

    size: int = 0
    nodes: tuple[bytes, ...] = ()

    def __post_init__(self) -> None:
        if self.size < 0 or len(self.nodes) != self.size.bit_count():
            raise ValueError(f"a tree of {self.size} leaves is not covered by {len(self.nodes)} nodes")
        if not _are_hashes(*self.nodes):
            raise ValueError(f"a node is a hash of {HASH_SIZE} bytes")

    def root(self) -> bytes:
        if not self.nodes:
            return EMPTY_ROOT
        return _fold_hashes(self.nodes)

    def extend(self, leaves: Iterable[bytes]) -> tuple["Frontier", list[Node]]:
        """Return the frontier after more leaf hashes, and the nodes that they complete."""
        size = self.size
        edge = list(self.nodes)
        completed: list[Node] = []
        for leaf in leaves:
            if len(leaf) != HASH_SIZE:
                raise ValueError(f"a leaf is a hash of {HASH_SIZE} bytes")
            node, level = leaf, 0
            completed.append(Node(0, size, leaf))
            while size >> level & 1:
                node = node_hash(edge.pop(), node)
                level += 1
                completed.append(Node(level, size >> level, node))
            edge.append(node)
            size += 1
        return Frontier(size, tuple(edge)), completed


def _fold_hashes(nodes: Iterable[bytes]) -> bytes:
    """Return the root over neighbouring complete subtrees."""
    right, *rest = reversed(tuple(nodes))
    for left in rest:
        right = node_hash(left, right)
    return right


def frontier_nodes(size: int) -> list[NodePosition]:
    if size < 0:
        raise ValueError(f"no tree has {size} leaves")
    return _complete_subtrees(0, size)


def inclusion_nodes(index: int, size: int) -> list[NodePosition]:
    return [node for start, end in inclusion_path(index, size) for node in _complete_subtrees(start, end)]


def prove_inclusion(index: int, size: int, node: NodeSource) -> list[bytes]:
    return [_range_hash(start, end, node) for start, end in inclusion_path(index, size)]


def inclusion_path(index: int, size: int) -> list[tuple[int, int]]:
    """List the ranges of leaves whose hashes are PATH(m, D_n), lowest first (RFC 9162, section 2.1.3.1)."""
    if not 0 <= index < size:
        raise ValueError(f"no leaf {index} in a tree of {size}")
    ranges: list[tuple[int, int]] = []
    start, end = 0, size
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
    """Return where the RFC's k, the largest power of two smaller than the length, divides a range."""
    return start + (1 << (end - start - 1).bit_length() - 1)


def _complete_subtrees(start: int, end: int) -> list[NodePosition]:
    """List the complete subtrees that cover a range, the largest first."""
    nodes: list[NodePosition] = []
    while start < end:
        level = (end - start).bit_length() - 1
        nodes.append(NodePosition(level, start >> level))
        start += 1 << level
    return nodes


def _range_hash(start: int, end: int, node: NodeSource) -> bytes:
    return _fold_hashes(node(level, index) for level, index in _complete_subtrees(start, end))
