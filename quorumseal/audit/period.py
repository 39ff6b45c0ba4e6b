# SPDX-License-Identifier: Apache-2.0
"""The period that an audit reports on, and the parsers for its start and its end."""

import re
from argparse import ArgumentTypeError
from contextlib import suppress
from datetime import UTC, datetime, timedelta
from typing import Final

from quorumseal.proofs.strict_json.objects import JsonObject
from quorumseal.proofs.strict_json.values import truncate_to_milliseconds

_QUARTER: Final = r"(2\d{3})-Q([1-4])"
_MONTH: Final = r"2\d{3}-\d\d"
_DAY: Final = rf"{_MONTH}-\d\d"
_INSTANT: Final = rf"{_DAY}T\d\d:\d\d(:\d\d(\.\d+)?)?(Z|[+-]\d\d:\d\d)"


class Period(JsonObject):
    """A time range that includes ``since`` and excludes ``until``. A bound of None means no limit."""

    since: datetime | None = None
    until: datetime | None = None

    def has(self, at: datetime) -> bool:
        """Return whether a point in time is within the period."""
        if self.since is not None and at < self.since:
            return False
        return self.until is None or at < self.until

    def contains(self, other: Period) -> bool:
        """Return whether another period is entirely within this period."""
        starts_within = self.since is None or (other.since is not None and self.since <= other.since)
        ends_within = self.until is None or (other.until is not None and other.until <= self.until)
        return starts_within and ends_within

    def overlaps(self, start: datetime, end: datetime | None) -> bool:
        """Return whether a time range overlaps the period.

        An ``end`` of None means that the time range is ongoing.
        """
        starts_before_end = self.until is None or start < self.until
        ends_after_start = self.since is None or end is None or self.since < end
        return starts_before_end and ends_after_start


def read_start(text: str) -> datetime:
    """Parse a quarter, month, day, or time, and return the moment at which it starts."""
    return _read_span(text)[0]


def read_end(text: str) -> datetime:
    """Parse a quarter, month, day, or time, and return its end, so that a period includes all of it."""
    return _read_span(text)[1]


def _read_span(text: str) -> tuple[datetime, datetime]:
    with suppress(ValueError):
        if quarter := re.fullmatch(_QUARTER, text, re.ASCII):
            year = int(quarter[1])
            first_month = 3 * int(quarter[2]) - 2
            first = datetime(year, first_month, 1, tzinfo=UTC)
            return first, add_months(first, 3)
        if re.fullmatch(_MONTH, text, re.ASCII):
            first = datetime.fromisoformat(f"{text}-01T00:00Z")
            return first, add_months(first, 1)
        if re.fullmatch(_DAY, text, re.ASCII):
            first = datetime.fromisoformat(f"{text}T00:00Z")
            return first, first + timedelta(days=1)
        if re.fullmatch(_INSTANT, text, re.ASCII):
            instant = truncate_to_milliseconds(datetime.fromisoformat(text).astimezone(UTC))
            return instant, instant

    raise ArgumentTypeError(
        "expected a quarter, month, day, or time: 2027-Q1, 2027-01, 2027-01-04, or 2027-01-04T09:00Z"
    )


def add_months(at: datetime, months: int) -> datetime:
    """Return the start of the month that is a number of months after the month that contains ``at``."""
    year, month = divmod(12 * at.year + at.month - 1 + months, 12)
    return datetime(year, month + 1, 1, tzinfo=UTC)
