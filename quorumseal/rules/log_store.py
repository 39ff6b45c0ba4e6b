# SPDX-License-Identifier: Apache-2.0
"""What a store answers about the past.  The coordinator's database and an agent's replica are two stores.

A store knows no rule.  It keeps entries by position, and finds them by the labels that it was given.
"""

from bisect import bisect_left
from collections import defaultdict
from collections.abc import Iterable, Sequence
from typing import Protocol

from quorumseal.frozen import Frozen
from quorumseal.kernel.entries import Entry


class StoredEntry(Frozen):
    """An entry in a store."""

    position: int
    """From 0 on, through all logs of the organization."""
    entry: Entry


class StoredLog(Frozen):
    """One of an organization's logs, as far as a store has it."""

    origin: str
    first: int
    """The position of its first entry."""
    size: int
    checkpoint: bytes
    """Signed by its key."""


class LogHistory(Protocol):
    """The entries so far."""

    def find(
        self, label: str, *, newest: int | None = None, before: int | None = None
    ) -> Sequence[StoredEntry]:
        """Return the entries with a label, the oldest first: all, or so many newest before a position."""


class LogStore(LogHistory, Protocol):
    """A history that finds at once what was added."""

    def add(self, logged: StoredEntry, labels: Iterable[str]) -> None: ...


class MemoryStore:
    """A store for whoever reads a log once."""

    def __init__(self) -> None:
        self.entries: list[StoredEntry] = []
        self._labelled: dict[str, list[StoredEntry]] = defaultdict(list)

    def add(self, logged: StoredEntry, labels: Iterable[str]) -> None:
        self.entries.append(logged)
        for label in labels:
            self._labelled[label].append(logged)

    def find(
        self, label: str, *, newest: int | None = None, before: int | None = None
    ) -> Sequence[StoredEntry]:
        found = self._labelled.get(label, [])
        end = len(found) if before is None else bisect_left(found, before, key=lambda stored: stored.position)
        return found[0 if newest is None else max(0, end - newest) : end]
