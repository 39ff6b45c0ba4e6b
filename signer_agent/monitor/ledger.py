# SPDX-License-Identifier: Apache-2.0
"""Remembers every item that the monitor has seen.

This one record answers several questions. An unapproved item stays a finding after the attacker removes it. A
tag that returns to an earlier value is noticed. An approval that came after the publication is shown as late.
The ledger is an SQLite file, so that the command and the service can use it at the same time.
"""

import sqlite3
from collections.abc import Iterable, Iterator, Mapping
from contextlib import closing, contextmanager
from datetime import datetime
from pathlib import Path
from typing import Final, TypeAlias

import msgspec

from quorumseal.errors import UserFacingError
from quorumseal.frozen import Frozen, replace
from quorumseal.terminal.untrusted_text import shell_quote
from signer_agent.monitor.items import Item, Listing
from signer_agent.monitor.npm import REMOVED

_SCHEMA: Final = "CREATE TABLE IF NOT EXISTS entries (topic, key, value, PRIMARY KEY (topic, key))"


class Sighting(Frozen):
    """An item, when the monitor first saw it, and whether it is still there."""

    item: Item
    since: datetime
    is_served: bool = True
    was_available: bool = False
    """Whether the item was ever served without being withdrawn."""


Sightings: TypeAlias = dict[tuple[str, str], Sighting]


def merge(known: Sightings, listing: Listing, *, at: datetime) -> Sightings:
    """Add a listing to the earlier sightings. An incomplete one says nothing about names that it lacks."""
    # An earlier item is no longer served, unless the second loop finds it in the listing.
    listed_names = {item.name for item in listing.items}
    merged = dict(known)
    for key, old in known.items():
        if not listing.error or old.item.name in listed_names:
            merged[key] = replace(old, is_served=False)

    seen_names = {name for name, fingerprint in known if fingerprint != REMOVED}
    # If an item is listed twice, it counts as withdrawn only if both entries say so.
    for item in sorted(listing.items, key=lambda item: not item.is_withdrawn):
        if item.fingerprint == REMOVED and item.name in seen_names:
            continue  # The monitor saw this version before its removal, and judges what it saw then.
        old = known.get(item.key) or Sighting(item=item, since=at)
        merged[item.key] = replace(
            old,
            item=replace(old.item, is_withdrawn=item.is_withdrawn, url=item.url),
            is_served=item.fingerprint != REMOVED,
            was_available=old.was_available or not item.is_withdrawn,
        )
    return merged


class Ledger:
    """The ledger's file, which also records the notifications that have been sent."""

    def __init__(self, path: Path) -> None:
        self._path = path

    @contextmanager
    def _open(self) -> Iterator[sqlite3.Connection]:
        try:
            with closing(sqlite3.connect(self._path, timeout=30)) as database, database:
                database.execute(_SCHEMA)
                yield database
        except (sqlite3.Error, msgspec.DecodeError) as error:
            reason = f"The monitor cannot use its ledger, {shell_quote(str(self._path))}: {error}"
            next_step = "Check the disk space and permissions. Deleting the file forgets all removed items."
            raise UserFacingError("monitor.ledger", reason, next_step) from None

    def load(self, topic: str) -> dict[str, str]:
        """Return the values that are stored under a topic, by key."""
        with self._open() as database:
            return dict(database.execute("SELECT key, value FROM entries WHERE topic = ?", (topic,)))

    def save(self, topic: str, values: Mapping[str, str]) -> None:
        """Add or replace values. Nothing is ever deleted, so concurrent checks cannot lose an item."""
        with self._open() as database:
            rows = ((topic, key, value) for key, value in values.items())
            database.executemany("INSERT OR REPLACE INTO entries VALUES (?, ?, ?)", rows)

    def load_sightings(self, location: str) -> Sightings:
        """Return everything that has been seen at a location."""
        with self._open() as database:
            rows = database.execute("SELECT value FROM entries WHERE topic = ?", (location,))
            sightings = [msgspec.json.decode(value, type=Sighting) for (value,) in rows]
        return {sighting.item.key: sighting for sighting in sightings}

    def save_sightings(self, location: str, sightings: Iterable[Sighting]) -> None:
        """Add or update sightings."""
        values = {" ".join(seen.item.key): msgspec.json.encode(seen).decode() for seen in sightings}
        if values:
            self.save(location, values)
