# SPDX-License-Identifier: Apache-2.0
"""Recognizes a chunk that a JavaScript bundler has renamed, such as ``dist/dep-Bid9ssRr.js``.

A bundler puts a hash of each chunk into its name, so a changed chunk looks like one removed file and one new
file. The requester could have kept the old name, so treating both as one file reveals as much as that would.

Following any other rename would hide code. For example, a test fixture that moves to ``lib/util.js`` starts
to run in place of ``lib/util/index.js``, although no line has changed. Two chunks must therefore have the
same mode, and the same path except for the hash (ADR 76).
"""

import re
from bisect import bisect
from collections import Counter, defaultdict
from collections.abc import Container, Iterator
from typing import Final, NamedTuple

from signer_agent.inspection.inventory import ContainedFile, Inventory, Obstacle

_HASH: Final = re.compile(
    r"""(?<=[-.])
    (?: [0-9a-f]{8,32}
      | (?![a-z_-]{8}) [\w-]{8}  # Without a capital or a digit, this is probably a word.
    )
    (?= (?:\.(?:d|min|chunk|bundle))? \.(?:[cm]?[jt]s|css) (?:\.map)? \Z)""",
    re.ASCII | re.VERBOSE,
)
"""Matches a hash before the extension. In the name of a native library, such a word could be a platform."""


class Chunk(NamedTuple):
    """A file that has a bundler's hash in its name."""

    name: str
    file: ContainedFile


class RenamedChunks:
    """Relates the new chunks of an artifact to the removed ones, except for those with ``excluded`` names."""

    def __init__(self, old: Inventory | None, new: Inventory, excluded: Container[str]) -> None:
        self.predecessors = dict[str, Chunk]()
        """For each new chunk's name, the removed chunk with which the diff may compare it."""
        self.replacements = set[str]()
        """The new chunks of each group that has become no harder to read than the removed chunks were."""
        if old is None or new.lacks_files:
            return

        removed_groups = _group_chunks(old, new.files, excluded)
        for key, added in _group_chunks(new, old.files, excluded).items():
            removed = removed_groups.get(key, [])
            self.predecessors.update(_pair_by_size(added, removed))
            if not _adds_obstacles(added, removed):
                self.replacements.update(chunk.name for chunk in added)


def _group_chunks(
    inventory: Inventory, other_files: Container[str], excluded: Container[str]
) -> dict[tuple[str, ...], list[Chunk]]:
    """Group the chunks that the other release lacks by their mode, and their path without the hash."""
    groups = defaultdict[tuple[str, ...], list[Chunk]](list)
    for name, file in inventory.files.items():
        found = _HASH.search(name)
        if found is None or name in other_files or name in excluded or file.link:
            continue

        groups[name[: found.start()], name[found.end() :], file.mode].append(Chunk(name, file))
    return groups


def _pair_by_size(added: list[Chunk], removed: list[Chunk]) -> Iterator[tuple[str, Chunk]]:
    """Yield each new chunk's name with the removed chunk that has the same obstacles and the closest size.

    A file that nobody could read must not hide the lines of a readable one. Several new chunks can get the
    same removed one, so that a decoy cannot take it away.
    """
    by_obstacles = defaultdict[tuple[Obstacle, ...], list[Chunk]](list)
    for chunk in sorted(removed, key=lambda chunk: chunk.file.size):
        by_obstacles[chunk.file.obstacles].append(chunk)

    for name, file in added:
        candidates = by_obstacles[file.obstacles]
        index = bisect(candidates, file.size, key=lambda chunk: chunk.file.size)
        neighbors = candidates[max(index - 1, 0) : index + 1]
        if neighbors:
            yield name, min(neighbors, key=lambda chunk: abs(chunk.file.size - file.size))


def _adds_obstacles(added: list[Chunk], removed: list[Chunk]) -> bool:
    """Return whether some new chunk lacks a removed chunk of its own that had all of its obstacles."""
    unused = Counter(frozenset(chunk.file.obstacles) for chunk in removed)
    needed = [set(chunk.file.obstacles) for chunk in added if chunk.file.obstacles]
    for obstacles in sorted(needed, key=len, reverse=True):
        covering = [known for known, count in unused.items() if count > 0 and known >= obstacles]
        if not covering:
            return True
        unused[min(covering, key=len)] -= 1
    return False
