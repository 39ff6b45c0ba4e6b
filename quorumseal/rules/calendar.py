# SPDX-License-Identifier: Apache-2.0
"""Deadlines as people say them: ``3d`` by the clock, ``3bd`` or ``8bh`` by working time.

The requester resolves working time once; everybody else reads instants.
"""

import re
from collections.abc import Iterator
from datetime import UTC, date, datetime, time, timedelta, tzinfo
from itertools import islice
from typing import Annotated, Final, TypeAlias

from quorumseal.errors import FormatError, QuorumsealError, quoted
from quorumseal.frozen import Frozen
from quorumseal.proofs.strict_json.objects import JsonObject, text_format

DAYS: Final = ("monday", "tuesday", "wednesday", "thursday", "friday", "saturday", "sunday")
MAX_SPAN_DAYS: Final = 366

_SECONDS: Final = {"d": 86400, "h": 3600, "m": 60, "s": 1}
_SPAN: Final = re.compile(r"(0|[1-9][0-9]{0,7})([dhms])|([1-9][0-9]{0,3})b([dh])")
_ZONE: Final = re.compile(r"[A-Za-z][A-Za-z0-9_+/-]{0,63}")
_HOUR: Final = re.compile(r"(?:[01][0-9]|2[0-3]):[0-5][0-9]")


class BusinessDuration(Frozen):
    """A number of business days or hours."""

    count: int
    in_days: bool


def read_span(text: str) -> timedelta | BusinessDuration:
    """Read ``90s``, ``10m``, ``72h``, ``3d``, ``3bd`` or ``8bh``."""
    found = _SPAN.fullmatch(text)
    if found is None:
        raise FormatError(f"write a time such as 10m, 72h, 3d or 3bd (business days), not {quoted(text)}")
    if found[3]:
        return BusinessDuration(count=int(found[3]), in_days=found[4] == "d")
    span = timedelta(seconds=int(found[1]) * _SECONDS[found[2]])
    if span > timedelta(days=MAX_SPAN_DAYS):
        raise FormatError(f"{quoted(text)} is more than a year")
    return span


def write_span(span: timedelta | BusinessDuration) -> str:
    if isinstance(span, BusinessDuration):
        return f"{span.count}{'bd' if span.in_days else 'bh'}"
    seconds = int(span.total_seconds())
    unit = next(unit for unit, size in _SECONDS.items() if seconds % size == 0) if seconds else "s"
    return f"{seconds // _SECONDS[unit]}{unit}"


Span: TypeAlias = Annotated[timedelta | BusinessDuration, text_format(read_span, write_span)]


class BusinessCalendar(JsonObject):
    """When an organization works.  It lists its own holidays, so all programs agree."""

    zone: str = "UTC"
    days: tuple[str, ...] = DAYS[:5]
    starts: str = "09:00"
    ends: str = "17:00"
    holidays: tuple[str, ...] = ()
    """Such as ``2027-01-01``."""

    def check(self) -> None:
        if not _ZONE.fullmatch(self.zone):
            raise FormatError(f"{quoted(self.zone)} is no time zone such as Europe/Lisbon")
        if not self.days or not set(self.days) <= set(DAYS):
            raise FormatError(f"working days are some of {', '.join(DAYS)}")
        if not (_HOUR.fullmatch(self.starts) and _HOUR.fullmatch(self.ends) and self.starts < self.ends):
            raise FormatError("work starts at a time such as 09:00, and ends later on that day")
        for holiday in self.holidays:
            if not _is_date(holiday):
                raise FormatError(f"{quoted(holiday)} is no date such as 2027-01-01")


def add_span(start: datetime, span: Span, calendar: BusinessCalendar, zone: tzinfo) -> datetime:
    """Return when a span ends.  The caller loads the calendar's zone: no pure function knows its rules.

    A business day ends with its work: from Tuesday at 11:00, ``1bd`` is Wednesday's end.
    """
    start = start.astimezone(UTC)  # in a local zone, Python would ignore a change to summer time
    if isinstance(span, timedelta):
        return start + span
    today = start.astimezone(zone).date()
    if span.in_days:
        _, ends = next(islice(shifts(calendar, zone, today + timedelta(days=1)), span.count - 1, None))
        return ends
    left, coming = timedelta(hours=span.count), shifts(calendar, zone, today)
    while True:
        starts, ends = next(coming)
        starts = min(max(starts, start), ends)
        if left <= ends - starts:
            return starts + left
        left -= ends - starts


def shifts(calendar: BusinessCalendar, zone: tzinfo, first: date) -> Iterator[tuple[datetime, datetime]]:
    """Yield when work starts and ends on each working day, for a year; then refuse."""
    for offset in range(MAX_SPAN_DAYS):
        day = first + timedelta(days=offset)
        if DAYS[day.weekday()] in calendar.days and day.isoformat() not in calendar.holidays:
            yield _instant_of(day, calendar.starts, zone), _instant_of(day, calendar.ends, zone)
    raise QuorumsealError("request.working_time")


def _instant_of(day: date, hour: str, zone: tzinfo) -> datetime:
    return datetime.combine(day, time.fromisoformat(hour), tzinfo=zone).astimezone(UTC)


def _is_date(text: str) -> bool:
    try:
        return date.fromisoformat(text).isoformat() == text
    except ValueError:
        return False
