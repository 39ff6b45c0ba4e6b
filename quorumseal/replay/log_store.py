# SPDX-License-Identifier: Apache-2.0
"""The interface through which the rules read and store log entries, and an in-memory implementation.

The coordinator's database and an agent's replica both implement this interface. A store contains no rules. It
saves entries by position, and looks them up by the index keys that it was given (see ``index_keys``).
"""

from bisect import bisect_left
from collections import defaultdict
from collections.abc import Callable, Iterable, Iterator, Sequence
from functools import cached_property
from typing import Final, Protocol

from quorumseal.frozen import Frozen
from quorumseal.kernel.entries import Entry, read_entry
from quorumseal.proofs.strict_json.values import digest_of


class StoredEntry:
    """A verified log entry and its position in a store.

    The entry is parsed on first use, because many lookups need only a position or a digest, and the first
    entry of a log can have megabytes. A store passes ``read`` to report damaged data in its own way.
    """

    def __init__(self, position: int, data: bytes, read: Callable[[bytes], Entry] = read_entry) -> None:
        self.position: Final = position
        """The zero-based position, which keeps counting across all of the organization's logs."""
        self.data: Final = data
        self._read = read

    @classmethod
    def of(cls, position: int, entry: Entry) -> StoredEntry:
        """Wrap an entry that is already parsed."""
        stored = cls(position, entry.data)
        stored.entry = entry
        return stored

    @cached_property
    def entry(self) -> Entry:
        return self._read(self.data)

    @cached_property
    def digest(self) -> str:
        """The entry's digest, which does not require parsing the entry."""
        return digest_of(self.data)

    def __eq__(self, other: object) -> bool:
        return isinstance(other, StoredEntry) and (self.position, self.data) == (other.position, other.data)

    def __hash__(self) -> int:
        return hash(self.data)


class StoredLog(Frozen):
    """A summary of the part of one log that a store contains."""

    origin: str
    first: int
    """The position of the log's first entry."""
    size: int
    checkpoint: bytes
    """The log's checkpoint, signed by the log's key."""


class LogHistory(Protocol):
    """Read-only access to the entries that have been stored so far."""

    def find(
        self, index_key: str, *, newest: int | None = None, before: int | None = None
    ) -> Sequence[StoredEntry]:
        """Return the entries that have an index key, oldest first.

        Args:
            index_key: An index key from ``quorumseal.replay.index_keys``.
            newest: If given, return at most this many entries, taken from the end of the matches.
            before: If given, consider only entries whose position is lower than this.
        """


class EarlierHistory(Frozen):
    """A ``LogHistory`` as it was before the entry at the position ``end`` was stored."""

    history: LogHistory
    end: int

    def find(
        self, index_key: str, *, newest: int | None = None, before: int | None = None
    ) -> Sequence[StoredEntry]:
        end = self.end if before is None else min(before, self.end)
        return self.history.find(index_key, newest=newest, before=end)


def find_backward(
    history: LogHistory, index_key: str, *, after: int = -1, before: int | None = None
) -> Iterator[StoredEntry]:
    """Lazily yield the entries that have an index key and lie between two positions, newest first."""
    while entries := history.find(index_key, newest=1, before=before):
        stored = entries[0]
        if stored.position <= after:
            return
        yield stored
        before = stored.position


class LogStore(LogHistory, Protocol):
    """A ``LogHistory`` that also accepts new entries. ``find`` must see an added entry immediately."""

    def add(self, logged: StoredEntry, indexed_under: Iterable[str]) -> None: ...


class MemoryStore:
    """An in-memory ``LogStore``, for callers that replay a log once and do not need to save it."""

    def __init__(self) -> None:
        self.entries: list[StoredEntry] = []
        self._by_index_key: dict[str, list[StoredEntry]] = defaultdict(list)

    def add(self, logged: StoredEntry, indexed_under: Iterable[str]) -> None:
        self.entries.append(logged)
        for index_key in indexed_under:
            self._by_index_key[index_key].append(logged)

    def find(
        self, index_key: str, *, newest: int | None = None, before: int | None = None
    ) -> Sequence[StoredEntry]:
        entries = self._by_index_key.get(index_key, [])

        end = len(entries)
        if before is not None:
            end = bisect_left(entries, before, key=lambda stored: stored.position)

        start = 0 if newest is None else max(0, end - newest)
        return entries[start:end]
