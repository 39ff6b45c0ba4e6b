# SPDX-License-Identifier: Apache-2.0
"""Ceremonies by release, by deadline and as lists: a projection of the log."""

from collections import defaultdict
from collections.abc import Collection, Sequence
from datetime import datetime
from typing import Any, TypeAlias

from sqlalchemy import ColumnElement, and_, false, func, or_, select, tuple_, union_all

from coordinator.storage.engines import Engines
from coordinator.storage.tables import (
    CHANGE,
    EMERGENCY,
    OPEN,
    REVOCATION,
    TOPIC,
    AnnexRow,
    CeremonyRow,
    annexes,
    ceremonies,
    entries,
)
from coordinator.storage.transaction import write_new
from quorumseal.rules.ceremony.ceremony import RELEASED, State
from quorumseal.rules.policy.policy import Kind
from quorumseal.rules.releases.admission import CeremonyTopic
from quorumseal.value import Value

Version: TypeAlias = tuple[str, str]
_ALL = select(ceremonies)
_OLDEST_FIRST = _ALL.order_by(ceremonies.c.opened_index)
_RELEASE = ceremonies.c.kind == Kind.RELEASE
_WITH_OPENING = _ALL.add_columns(entries.c.payload).join(
    entries, entries.c.index == ceremonies.c.opened_index
)


class OpenedCeremony(Value):
    """A ceremony, and the entry that opened it."""

    row: CeremonyRow
    opening: bytes


class CountedRequests(Value, kw_only=False):
    """How many requests one requester has open, or had open lately without a release."""

    count: int = 0
    size: int = 0
    """The bytes of the entries that opened them."""


class CeremonyTable(Value, kw_only=False):
    """Reads the projection, which the log's transaction writes."""

    engines: Engines

    def get(self, ceremony: str) -> CeremonyRow | None:
        return self.engines.row(CeremonyRow, _ALL.where(ceremonies.c.ceremony == ceremony))

    def all(self) -> list[CeremonyRow]:
        return self.engines.rows(CeremonyRow, _OLDEST_FIRST)

    def emergencies(self) -> list[CeremonyRow]:
        return self.engines.rows(CeremonyRow, _OLDEST_FIRST.where(EMERGENCY))

    def emergencies_before_another(self) -> list[OpenedCeremony]:
        """Return the emergencies by which the next one is judged: open, used or vetoed."""
        mattering = or_(ceremonies.c.state.in_(("open", "provisional")), ceremonies.c.stopped_by.is_not(None))
        rows = self.engines.rows(_opened_ceremony, _WITH_OPENING.where(EMERGENCY, mattering))
        return sorted(rows, key=lambda each: each.row.opened_index or 0)

    def changes(self) -> list[CeremonyRow]:
        return self.engines.rows(CeremonyRow, _OLDEST_FIRST.where(CHANGE))

    def revocations(self) -> list[CeremonyRow]:
        return self.engines.rows(CeremonyRow, _OLDEST_FIRST.where(REVOCATION))

    def open_ones(self, versions: Collection[Version] | None = None) -> list[str]:
        query = select(ceremonies.c.ceremony).where(OPEN)
        if versions is not None:
            wanted = (
                and_(ceremonies.c.product == product, ceremonies.c.version == version)
                for product, version in versions
            )
            query = query.where(or_(false(), *wanted))
        return self.engines.column(query)

    def counted_by(
        self, requesters: Collection[str], *, since: datetime
    ) -> dict[tuple[str, str | None], CountedRequests]:
        """Count the requests that are open, or ended lately without a release, by requester and for whom."""
        # repeated in both conditions below: otherwise SQLite uses no index
        by_them = ceremonies.c.requester.in_(requesters)
        in_vain = and_(ceremonies.c.ended_at > since, ceremonies.c.state.not_in(RELEASED))
        query = (
            select(ceremonies.c.requester, ceremonies.c.on_behalf_of, func.length(entries.c.payload))
            .join(entries, entries.c.index == ceremonies.c.opened_index)
            .where(or_(and_(by_them, OPEN), and_(by_them, in_vain)))
        )
        found = defaultdict[tuple[str, str | None], list[int]](list)
        for requester, person, size in self.engines.rows(_row, query):
            found[requester, person].append(size)
        return {whose: CountedRequests(len(sizes), sum(sizes)) for whose, sizes in found.items()}

    def about_topics(
        self, topics: Collection[CeremonyTopic], requesters: Collection[str] = ()
    ) -> dict[CeremonyTopic, list[OpenedCeremony]]:
        """Return the ceremonies that bear on new requests: open or released ones, and the last failed ones.

        A requester can ask for the same version again and again: the others are not read.
        """
        found: dict[CeremonyTopic, list[OpenedCeremony]] = {topic: [] for topic in topics}
        # a condition for each topic: SQLite uses no index for a list of triples
        rows = self.engines.rows(
            _opened_ceremony,
            _WITH_OPENING.where(or_(false(), *(_bears_on(topic, requesters) for topic in topics))),
        )
        # a release has a handful of ceremonies, so they are sorted here and not by the database
        for each in sorted(rows, key=lambda each: each.row.opened_index or 0):
            found[each.row.product, each.row.version, each.row.kind].append(each)
        return found

    def newest(
        self,
        limit: int,
        *,
        before: int | None = None,
        states: Collection[str] = (),
        product: str = "",
        version: str = "",
    ) -> list[CeremonyRow]:
        """Return the ceremonies opened last, newest first.

        An index finds those of each state, and reads no more than the limit: a long log costs nothing.
        """
        wanted = [
            column == value
            for column, value in ((ceremonies.c.product, product), (ceremonies.c.version, version))
            if value
        ]
        if before is not None:
            wanted.append(ceremonies.c.opened_index < before)
        index = ceremonies.c.opened_index
        newest = [
            select(index).where(ceremonies.c.state == state, *wanted).order_by(index.desc()).limit(limit)
            for state in states or State
        ]
        found = union_all(*(select(each.subquery()) for each in newest))
        query = _ALL.where(index.in_(found)).order_by(index.desc()).limit(limit)
        return self.engines.rows(CeremonyRow, query)

    def next_expiring(self, limit: int, *, due: datetime | None = None) -> list[CeremonyRow]:
        """Return the open ceremonies that time moves next, or all that are ``due``, the first one first."""
        query = _ALL.where(OPEN).order_by(ceremonies.c.due_at).limit(limit)
        if due is not None:
            query = query.where(ceremonies.c.due_at <= due)
        return self.engines.rows(CeremonyRow, query)

    def next_due(self) -> datetime | None:
        return self.engines.value(
            select(ceremonies.c.due_at).where(OPEN).order_by(ceremonies.c.due_at).limit(1)
        )

    def of_versions(self, wanted: Collection[Version]) -> dict[Version, list[CeremonyRow]]:
        found: dict[Version, list[CeremonyRow]] = {version: [] for version in wanted}
        query = _ALL.where(
            ceremonies.c.product.in_({product for product, _ in wanted}),
            ceremonies.c.version.in_({version for _, version in wanted}),
        )
        for row in sorted(self.engines.rows(CeremonyRow, query), key=lambda row: row.opened_index or 0):
            if (row.product, row.version) in found:
                found[row.product, row.version].append(row)
        return found

    def between(self, begin: datetime, end: datetime, *, limit: int) -> list[str]:
        """Return the ceremonies of all versions of which one was opened or ended in a period."""
        opened, ended = ceremonies.c.opened_at, ceremonies.c.ended_at
        version = tuple_(ceremonies.c.product, ceremonies.c.version)
        touched = select(ceremonies.c.product, ceremonies.c.version).where(
            or_(and_(opened >= begin, opened < end), and_(ended >= begin, ended < end))
        )
        query = select(ceremonies.c.ceremony).where(version.in_(touched)).order_by(ceremonies.c.opened_index)
        return self.engines.column(query.limit(limit))

    def newest_release_at(self) -> datetime | None:
        """Return when a release was last requested, or its request ended."""
        newest = (
            self.engines.value(select(at).where(_RELEASE, at.is_not(None)).order_by(at.desc()).limit(1))
            for at in (ceremonies.c.opened_at, ceremonies.c.ended_at)
        )
        return max(filter(None, newest), default=None)

    def newest_versions(self, words: Collection[str] = (), *, limit: int) -> list[Version]:
        """Return the versions requested last, of those that have all words in their names or requesters."""
        product, version = ceremonies.c.product, ceremonies.c.version
        named = func.lower(product + " " + version + " " + ceremonies.c.requester)
        query = select(product, version).where(*(named.contains(word, autoescape=True) for word in words))
        newest = query.group_by(product, version).order_by(func.max(ceremonies.c.opened_index).desc())
        return self.engines.rows(lambda *row: row, newest.limit(limit))

    def store_annexes(self, rows: Sequence[AnnexRow]) -> None:
        with self.engines.writing() as connection:
            write_new(connection, annexes, rows)

    def annexes(self, ceremony: str) -> list[AnnexRow]:
        query = select(annexes).where(annexes.c.ceremony == ceremony).order_by(annexes.c.commitment)
        return self.engines.rows(AnnexRow, query)


def _bears_on(topic: CeremonyTopic, requesters: Collection[str]) -> ColumnElement[bool]:
    in_vain = ceremonies.c.state.not_in(("open", *RELEASED))
    about = and_(*(column == value for column, value in zip(TOPIC, topic, strict=True)))
    last = select(func.max(ceremonies.c.opened_index)).where(
        about, in_vain, ceremonies.c.requester.in_(requesters)
    )
    each = last.group_by(ceremonies.c.requester).correlate(None)
    return and_(about, or_(~in_vain, ceremonies.c.opened_index.in_(each)))


def _row(*columns: Any) -> tuple[Any, ...]:
    return columns


def _opened_ceremony(*fields: object) -> OpenedCeremony:
    *row, opening = fields
    return OpenedCeremony(row=CeremonyRow(*row), opening=opening)  # type: ignore[arg-type] # as the query has them
