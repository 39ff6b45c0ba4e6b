# SPDX-License-Identifier: Apache-2.0
"""Finds the release records for a page. Each query is limited, so that it stays cheap as the log grows."""

from bisect import bisect_left
from collections.abc import Iterable, Iterator
from datetime import datetime
from itertools import chain, islice
from typing import Final

from coordinator.dashboard.periods import Days
from coordinator.publishing.signing_facts import find_unsigned_releases, read_signing_facts
from coordinator.services.context import ServiceContext
from quorumseal.record.release_record import ReleaseRecord, digests_to_read, make_record
from quorumseal.record.unfinished import find_unfinished_versions
from quorumseal.replay import index_keys
from quorumseal.replay.ceremony_state import ceremonies_of, request_in
from quorumseal.replay.log_state import LogState
from quorumseal.replay.log_store import LogHistory, StoredEntry
from quorumseal.replay.vetoes import vetoes_among

MAX_RELEASES: Final = 300
"""The maximum number of releases that one query returns."""

type _Name = tuple[str, str]


class LogSnapshot:
    """Queries on a consistent snapshot of the log."""

    def __init__(
        self, context: ServiceContext, state: LogState, history: LogHistory, *, at: datetime
    ) -> None:
        self.context = context
        self.state = state
        self.history = history
        self.at = at

    def records(self, names: Iterable[_Name]) -> Iterator[ReleaseRecord]:
        """Yield the record for each distinct pair of a product and a version that exists in the log."""
        for product, version in islice(dict.fromkeys(names), MAX_RELEASES):
            if ceremonies := ceremonies_of(self.history, product, version):
                attachments = self.context.attachments(digests_to_read(ceremonies, self.history))
                facts = read_signing_facts(self.context.get_value, self.history, f"{product}@{version}")
                yield make_record(ceremonies, self.state, self.history, attachments, at=self.at, facts=facts)

    def waiting(self) -> Iterator[ReleaseRecord]:
        """Yield the releases for which anyone may have a duty."""
        names = find_unfinished_versions(self.state, self.history, at=self.at)
        for release in islice(find_unsigned_releases(self.context.get_value, self.history), MAX_RELEASES):
            product, _, version = release.partition("@")
            names.append((product, version))
        return self.records(names)

    def first_time(self) -> datetime:
        """Return when the log was created."""
        return self.history.find(index_keys.LOGS)[0].entry.at

    def newest_month(self) -> Days:
        """Return the month of the most recent approved request, or the current month if there is none."""
        newest = self.history.find(index_keys.COMMITS, newest=1)
        return Days.month_of(newest[0].entry.at if newest else self.at)

    def releases_in(self, days: Days) -> tuple[Iterator[ReleaseRecord], bool]:
        """Return the releases approved or first requested in a period, and whether that list is complete."""
        lookups = index_keys.COMMITS, index_keys.releases()
        names, is_complete = self.find_names([(index_key, days) for index_key in lookups], MAX_RELEASES)
        return self.records(names), is_complete

    def find_names(self, searches: Iterable[tuple[str, Days]], max_entries: int) -> tuple[list[_Name], bool]:
        """Return the newest releases that have an index key in a period, and whether that is all."""
        results = [self._within(index_key, days, max_entries + 1) for index_key, days in searches]
        newest_first = sorted(chain(*results), key=lambda stored: -stored.position)
        requests = dict.fromkeys(stored.entry.ceremony or "" for stored in newest_first)
        names = list(dict.fromkeys(self._name_of(request) for request in requests))

        is_complete = len(names) <= MAX_RELEASES and max(map(len, results)) <= max_entries
        return names[:MAX_RELEASES], is_complete

    def find_vetoed(self, days: Days, max_entries: int) -> tuple[list[_Name], bool]:
        """Return the newest versions that got a ``Veto`` in a period, and whether that is all."""
        stops = self._within(index_keys.STOPS, days, max_entries + 1)
        vetoes = vetoes_among(reversed(stops))
        names = list(dict.fromkeys((veto.product, veto.version) for veto in vetoes))
        is_complete = len(names) <= MAX_RELEASES and len(stops) <= max_entries
        return names[:MAX_RELEASES], is_complete

    def _name_of(self, request: str) -> _Name:
        requested = request_in(self.history.find(index_keys.statement(request), newest=1)[0])
        return requested.product, requested.version

    def _within(self, index_key: str, days: Days, limit: int) -> list[StoredEntry]:
        """Return a period's newest entries under an index key."""
        start = self._find_position(index_key, days.start)
        end = self._find_position(index_key, days.end)
        entries = self.history.find(index_key, newest=min(limit, end - start), before=end)
        return [stored for stored in entries if stored.position >= start]

    def _find_position(self, index_key: str, at: datetime) -> int:
        """Return the position of the first entry under an index key that is not older than ``at``.

        Timestamps in the log never decrease, so a binary search can find it.
        """

        def is_later(position: int) -> bool:
            last = self.history.find(index_key, newest=1, before=position + 1)
            return bool(last) and last[0].entry.at >= at

        return bisect_left(range(self.state.size), True, key=is_later)
