# SPDX-License-Identifier: Apache-2.0
"""Durations for deadlines, in elapsed time (``3d``) or in business days and hours (``3bd``, ``8bh``).

The requester's agent converts a duration to a timestamp once, and signs the timestamp. Other parties never
repeat the calculation, so they cannot disagree about time zones or holidays.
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
MAX_DURATION_DAYS: Final = 366

_SECONDS: Final = {"d": 86400, "h": 3600, "m": 60, "s": 1}
_DURATION: Final = re.compile(r"(0|[1-9][0-9]{0,7})([dhms])|([1-9][0-9]{0,3})b([dh])")
_ZONE: Final = re.compile(r"[A-Za-z][A-Za-z0-9_+/-]{0,63}")
_TIME_OF_DAY: Final = re.compile(r"(?:[01][0-9]|2[0-3]):[0-5][0-9]")


class BusinessDuration(Frozen):
    """A number of business days or hours."""

    count: int
    in_days: bool


def read_duration(text: str) -> timedelta | BusinessDuration:
    """Parse a duration such as ``90s``, ``10m``, ``72h``, ``3d``, ``3bd``, or ``8bh``."""
    match = _DURATION.fullmatch(text)
    if match is None:
        raise FormatError(
            f"expected a duration like 10m, 72h, 3d, or 3bd (business days), got {quoted(text)}"
        )
    if match[3]:
        return BusinessDuration(count=int(match[3]), in_days=match[4] == "d")
    span = timedelta(seconds=int(match[1]) * _SECONDS[match[2]])
    if span > timedelta(days=MAX_DURATION_DAYS):
        raise FormatError(f"the duration {quoted(text)} is more than a year")
    return span


def write_duration(span: timedelta | BusinessDuration) -> str:
    """Format a duration as ``read_duration`` parses it, using the largest unit that divides it evenly."""
    if isinstance(span, BusinessDuration):
        return f"{span.count}{'bd' if span.in_days else 'bh'}"
    seconds = int(span.total_seconds())
    unit = next(unit for unit, size in _SECONDS.items() if seconds % size == 0) if seconds else "s"
    return f"{seconds // _SECONDS[unit]}{unit}"


Duration: TypeAlias = Annotated[timedelta | BusinessDuration, text_format(read_duration, write_duration)]


class BusinessCalendar(JsonObject):
    """An organization's working hours. Holidays are listed explicitly, so that all programs agree on them."""

    zone: str = "UTC"
    days: tuple[str, ...] = DAYS[:5]
    starts: str = "09:00"
    ends: str = "17:00"
    holidays: tuple[str, ...] = ()
    """Dates in ISO 8601 format, such as ``2027-01-01``."""

    def check(self) -> None:
        if not _ZONE.fullmatch(self.zone):
            raise FormatError(f"expected a time zone such as Europe/Lisbon, got {quoted(self.zone)}")
        if not self.days or not set(self.days) <= set(DAYS):
            raise FormatError(f"working days must be one or more of {', '.join(DAYS)}")
        are_times = _TIME_OF_DAY.fullmatch(self.starts) and _TIME_OF_DAY.fullmatch(self.ends)
        if not (are_times and self.starts < self.ends):
            raise FormatError("working hours must be times such as 09:00, with the start before the end")
        for holiday in self.holidays:
            if not _is_date(holiday):
                raise FormatError(f"expected a date such as 2027-01-01, got {quoted(holiday)}")


def add_duration(start: datetime, span: Duration, calendar: BusinessCalendar, zone: tzinfo) -> datetime:
    """Return the time at which a duration that begins at ``start`` ends.

    A duration in business days ends at the close of business. For example, ``1bd`` from Tuesday at 11:00 ends
    when work ends on Wednesday. The caller loads the calendar's time zone and passes it as ``zone``, because
    this package does not read files.
    """
    # Python's arithmetic in a local time zone would ignore a change to or from daylight saving time.
    start = start.astimezone(UTC)
    if isinstance(span, timedelta):
        return start + span
    today = start.astimezone(zone).date()
    if span.in_days:
        _, ends = next(
            islice(working_periods(calendar, zone, today + timedelta(days=1)), span.count - 1, None)
        )
        return ends
    remaining, working_days = timedelta(hours=span.count), working_periods(calendar, zone, today)
    while True:
        starts, ends = next(working_days)
        starts = min(max(starts, start), ends)
        if remaining <= ends - starts:
            return starts + remaining
        remaining -= ends - starts


def working_periods(
    calendar: BusinessCalendar, zone: tzinfo, first: date
) -> Iterator[tuple[datetime, datetime]]:
    """Yield the start and end of each working day, in UTC, beginning with the date ``first``.

    Raises:
        QuorumsealError: ``request.deadline``, if the caller iterates more than a year ahead.
    """
    for offset in range(MAX_DURATION_DAYS):
        day = first + timedelta(days=offset)
        if DAYS[day.weekday()] in calendar.days and day.isoformat() not in calendar.holidays:
            yield _to_utc(day, calendar.starts, zone), _to_utc(day, calendar.ends, zone)
    raise QuorumsealError("request.deadline", cause="business_hours")


def _to_utc(day: date, hour: str, zone: tzinfo) -> datetime:
    return datetime.combine(day, time.fromisoformat(hour), tzinfo=zone).astimezone(UTC)


def _is_date(text: str) -> bool:
    try:
        return date.fromisoformat(text).isoformat() == text
    except ValueError:
        return False
