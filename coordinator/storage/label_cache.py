# SPDX-License-Identifier: Apache-2.0
"""What the writer has found by label.  It alone appends, so that stays true for as long as it writes."""

from collections.abc import Sequence
from typing import Final

from quorumseal.rules.log_store import StoredEntry

MAX_CACHED_BYTES: Final = 4 << 20
"""Of entries as they are stored; in memory each of these bytes takes about five."""
_BYTES_PER_LABEL: Final = 100


class LabelCache:
    """All stored entries of some labels.  When it is full it starts anew, and what is hot is soon back."""

    def __init__(self) -> None:
        self._found: dict[str, list[StoredEntry]] = {}
        self._bytes = 0

    def find(self, label: str) -> Sequence[StoredEntry] | None:
        return self._found.get(label)

    def keep(self, label: str, found: Sequence[StoredEntry]) -> None:
        self._found[label] = [*found]
        self._count(_BYTES_PER_LABEL + sum(len(stored.entry.data) for stored in found))

    def add(self, label: str, logged: StoredEntry) -> None:
        if label in self._found:
            self._found[label].append(logged)
            self._count(len(logged.entry.data))

    def _count(self, added: int) -> None:
        self._bytes += added
        if self._bytes > MAX_CACHED_BYTES:
            self._found, self._bytes = {}, 0
