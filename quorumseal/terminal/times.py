# SPDX-License-Identifier: Apache-2.0
"""Instants and durations as people say them.  All are in UTC, so that two people can compare screens."""

from datetime import UTC, datetime, timedelta
from typing import Final

from quorumseal.terminal.formatting import count_text

_UNITS: Final = (("day", timedelta(days=1)), ("hour", timedelta(hours=1)), ("minute", timedelta(minutes=1)))


def day_text(at: datetime) -> str:
    """Return ``3 Nov 2026``."""
    utc = at.astimezone(UTC)
    return f"{utc.day} {utc:%b} {utc.year}"


def time_text(at: datetime) -> str:
    """Return ``3 Nov 2026, 16:30 UTC``."""
    return f"{day_text(at)}, {at.astimezone(UTC):%H:%M} UTC"


def distance_text(then: datetime, *, at: datetime) -> str:
    """Return ``12 minutes ago``, ``in 3 days`` or ``just now``, rounded down."""
    for unit, length in _UNITS:
        if count := abs(then - at) // length:
            amount = count_text(count, unit)
            return f"in {amount}" if then > at else f"{amount} ago"
    return "just now"


def duration_text(duration: timedelta) -> str:
    """Return ``3 days`` or ``90 minutes``: exactly, in the largest unit that fits."""
    for unit, length in _UNITS:
        if duration and not duration % length:
            return count_text(duration // length, unit)
    return count_text(int(duration.total_seconds()), "second")
