# SPDX-License-Identifier: Apache-2.0
"""Durations as people write them in ``policy.toml`` and in options, such as ``10m`` or ``3d``."""

import re
from datetime import timedelta
from typing import Final

from quorumseal.errors import FormatError, quoted

MAX_DURATION_DAYS: Final = 366

_SECONDS: Final = {"d": 86400, "h": 3600, "m": 60, "s": 1}
_DURATION: Final = re.compile(r"(0|[1-9][0-9]{0,7})([dhms])")


def read_duration(text: str) -> timedelta:
    """Parse a duration such as ``90s``, ``10m``, ``72h``, or ``3d``. Only ``0`` needs no unit."""
    if text == "0":
        return timedelta(0)

    match = _DURATION.fullmatch(text)
    if match is None:
        raise FormatError(f"expected a duration like 90s, 10m, 12h, or 3d, got {quoted(text)}")
    span = timedelta(seconds=int(match[1]) * _SECONDS[match[2]])
    if span > timedelta(days=MAX_DURATION_DAYS):
        raise FormatError(f"the duration {quoted(text)} is more than a year")
    return span


def write_duration(span: timedelta) -> str:
    """Format a duration as ``read_duration`` parses it, using the largest unit that divides it evenly."""
    seconds = int(span.total_seconds())
    if not seconds:
        return "0s"

    unit = next(unit for unit, size in _SECONDS.items() if seconds % size == 0)
    return f"{seconds // _SECONDS[unit]}{unit}"
