# SPDX-License-Identifier: Apache-2.0
"""An in-memory cache of log entries by label (index key).

The cache is valid only while its owner is the only process that appends to the log.
"""

from collections.abc import Sequence
from typing import Final

from quorumseal.rules.log_store import StoredEntry

MAX_CACHED_BYTES: Final = 4 << 20
"""The cache limit, in bytes of stored entries. Parsed entries use about five times as much memory."""
_BYTES_PER_LABEL: Final = 100


class LabelCache:
    """Maps each cached label to all of its stored entries. When the cache is full, it is cleared."""

    def __init__(self) -> None:
        self._found: dict[str, list[StoredEntry]] = {}
        self._bytes = 0

    def find(self, label: str) -> Sequence[StoredEntry] | None:
        """Return all entries with this label, or None if the label is not cached."""
        return self._found.get(label)

    def keep(self, label: str, found: Sequence[StoredEntry]) -> None:
        """Cache a label. ``found`` must contain every stored entry that has the label."""
        self._found[label] = [*found]
        self._count(_BYTES_PER_LABEL + sum(len(stored.entry.data) for stored in found))

    def add(self, label: str, logged: StoredEntry) -> None:
        """Append a newly stored entry to a label's entries, if that label is cached."""
        if label in self._found:
            self._found[label].append(logged)
            self._count(len(logged.entry.data))

    def _count(self, added: int) -> None:
        self._bytes += added
        if self._bytes > MAX_CACHED_BYTES:
            self._found, self._bytes = {}, 0
