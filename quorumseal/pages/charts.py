# SPDX-License-Identifier: Apache-2.0
"""Computes the two charts that the dashboard and the audit report share.

``timing_of`` reduces a release record to the few values that the charts need, so that a caller does not have
to keep thousands of records. The macros ``releases`` and ``waiting`` in ``charts.html`` draw the results of
``chart_releases`` and ``chart_waiting``.
"""

from collections import Counter, defaultdict
from collections.abc import Callable, Iterable, Mapping
from datetime import date, datetime, timedelta
from statistics import median
from typing import Final

from quorumseal.frozen import Frozen
from quorumseal.kernel.policy import Action
from quorumseal.pages.release_list import find_first_approved
from quorumseal.record.release_record import ReleaseRecord, RequestRecord

MAX_COLUMNS: Final = 14
"""Enough for the weeks of a quarter, and few enough to fit on a phone."""

_UNITS: Final[Mapping[str, Callable[[date], tuple[str, str]]]] = {
    "day": lambda day: (f"{day.day}", f"{day:%b %Y}"),
    "week": lambda day: _UNITS["day"](day - timedelta(days=day.weekday())),
    "month": lambda day: (f"{day:%b}", f"{day.year}"),
    "quarter": lambda day: (f"Q{(day.month + 2) // 3}", f"{day.year}"),
    "year": lambda day: (f"{day.year}", ""),
}
"""For each unit of time, a function that returns the label and the group of the column that has a day."""


class ReleaseTiming(Frozen):
    """When a version was first approved, and how long it waited for each role."""

    approved_at: datetime | None
    by_break_glass: bool
    waits: tuple[tuple[str, timedelta], ...]
    """For each role, the time from the regular request until the role had all of its approvals."""


class Column(Frozen):
    """The number of versions that were first approved in one unit of time."""

    label: str
    group: str
    """The month or year that completes the label."""
    total: int
    break_glass: int


class ReleasesChart(Frozen):
    """The approved releases over time."""

    unit: str
    columns: tuple[Column, ...]


class RoleWait(Frozen):
    """How long releases waited for one role."""

    role: str
    median: timedelta
    longest: timedelta
    releases: int
    times_last: int
    """The number of releases for which no other role took longer."""


def timing_of(record: ReleaseRecord) -> ReleaseTiming:
    """Return the timing of a version's first approval. A break-glass release has no waiting times."""
    request = find_first_approved(record)
    if request is None:
        return ReleaseTiming(approved_at=None, by_break_glass=False, waits=())
    if request.action is Action.BREAK_GLASS:
        return ReleaseTiming(approved_at=request.ended_at, by_break_glass=True, waits=())
    return ReleaseTiming(approved_at=request.ended_at, by_break_glass=False, waits=_waits_of(request))


def _waits_of(request: RequestRecord) -> tuple[tuple[str, timedelta], ...]:
    waits = []
    for role in request.roles:
        # The record omits approvals by revoked keys, so it may no longer say when a role was complete.
        if not role.missing:
            completed_at = max(approval.at for approval in role.approvals)
            waits.append((role.label, completed_at - request.requested_at))
    return tuple(waits)


def chart_releases(timings: Iterable[ReleaseTiming]) -> ReleasesChart:
    """Count the releases from the first to the last approval, in the shortest unit of time that fits."""
    approved = [(timing.approved_at.date(), timing) for timing in timings if timing.approved_at]
    days = _fill_gaps([day for day, _ in approved])
    unit = _choose_unit(days)
    column_of = _UNITS[unit]

    totals = Counter(column_of(day) for day, _ in approved)
    emergencies = Counter(column_of(day) for day, timing in approved if timing.by_break_glass)
    columns = tuple(
        Column(label=label, group=group, total=totals[label, group], break_glass=emergencies[label, group])
        for label, group in dict.fromkeys(map(column_of, days))
    )
    return ReleasesChart(unit=unit, columns=columns)


def _fill_gaps(days: list[date]) -> list[date]:
    if not days:
        return []
    return [date.fromordinal(number) for number in range(min(days).toordinal(), max(days).toordinal() + 1)]


def _choose_unit(days: list[date]) -> str:
    for unit, column_of in _UNITS.items():
        if len(set(map(column_of, days))) <= MAX_COLUMNS:
            return unit
    return "year"


def chart_waiting(timings: Iterable[ReleaseTiming]) -> list[RoleWait]:
    """Return each role's waiting times, starting with the role that has the longest median."""
    waits_by_role: dict[str, list[timedelta]] = defaultdict(list)
    times_last = Counter[str]()
    for timing in timings:
        longest = max((wait for _, wait in timing.waits), default=None)
        for role, wait in timing.waits:
            waits_by_role[role].append(wait)
            if wait == longest:
                times_last[role] += 1

    bars = [
        RoleWait(
            role=role,
            median=timedelta(seconds=median(wait.total_seconds() for wait in waits)),
            longest=max(waits),
            releases=len(waits),
            times_last=times_last[role],
        )
        for role, waits in waits_by_role.items()
    ]
    return sorted(bars, key=lambda bar: (-bar.median, bar.role))
