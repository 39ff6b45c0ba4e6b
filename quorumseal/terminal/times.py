# SPDX-License-Identifier: Apache-2.0
"""Formats dates, times, and durations for display.

Times are always shown in UTC, so that people in different time zones can compare their screens.
"""

from datetime import UTC, datetime, timedelta
from typing import Final

from quorumseal.terminal.formatting import count_text

_UNITS: Final = (("day", timedelta(days=1)), ("hour", timedelta(hours=1)), ("minute", timedelta(minutes=1)))


def day_text(at: datetime) -> str:
    """Format the UTC date of a timestamp, such as ``3 Nov 2026``."""
    utc = at.astimezone(UTC)
    return f"{utc.day} {utc:%b} {utc.year}"


def clock_text(at: datetime) -> str:
    """Format the UTC time of day of a timestamp, such as ``16:30 UTC``."""
    return f"{at.astimezone(UTC):%H:%M} UTC"


def time_text(at: datetime) -> str:
    """Format a timestamp as a UTC date and time, such as ``3 Nov 2026, 16:30 UTC``."""
    return f"{day_text(at)}, {clock_text(at)}"


def distance_text(then: datetime, *, at: datetime, if_close: str = "just now") -> str:
    """Format ``then`` relative to ``at``, such as ``2 hours ago``, ``in 3 days``, or ``just now``.

    If the two times are less than a minute apart, the result is ``if_close``.

    Past times are rounded down. Future times are rounded to the nearest unit, so that a deadline that was set
    three days ahead is not "in 2 days" a minute later. Below two days or two hours, the next smaller unit is
    used, so that rounding up cannot make a close deadline look much later than it is.
    """
    elapsed = at - then
    remaining = then - at
    for unit, length in _UNITS:
        if elapsed >= length:
            return f"{count_text(elapsed // length, unit)} ago"

        minimum = length if unit == "minute" else 2 * length
        if remaining >= minimum:
            return f"in {count_text(round(remaining / length), unit)}"

    return if_close


def duration_text(duration: timedelta) -> str:
    """Format a duration in the largest unit that divides it evenly, such as ``3 days`` or ``90 minutes``."""
    for unit, length in _UNITS:
        if duration and not duration % length:
            return count_text(duration // length, unit)
    return count_text(int(duration.total_seconds()), "second")
