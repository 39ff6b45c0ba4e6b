# SPDX-License-Identifier: Apache-2.0
"""The period that an audit reports on. The period only filters results; the whole log is always verified."""

import re
from argparse import ArgumentParser, ArgumentTypeError
from contextlib import suppress
from datetime import UTC, datetime, timedelta
from typing import Final

from quorumseal.proofs.strict_json.objects import JsonObject
from quorumseal.proofs.strict_json.values import truncate_to_milliseconds
from quorumseal.terminal.times import time_text

_MONTH: Final = r"2\d{3}-\d\d"
_DAY: Final = rf"{_MONTH}-\d\d"
_INSTANT: Final = rf"{_DAY}T\d\d:\d\d(:\d\d(\.\d+)?)?(Z|[+-]\d\d:\d\d)"


class Period(JsonObject):
    """A time range that includes ``since`` and excludes ``until``. A bound of None means no limit."""

    since: datetime | None = None
    until: datetime | None = None

    def has(self, at: datetime) -> bool:
        """Return whether a point in time is within the period."""
        return (self.since is None or self.since <= at) and (self.until is None or at < self.until)

    def contains(self, other: "Period") -> bool:
        """Return whether another period is entirely within this period."""
        starts_within = self.since is None or (other.since is not None and self.since <= other.since)
        return starts_within and (
            self.until is None or (other.until is not None and other.until <= self.until)
        )

    def overlaps(self, start: datetime, end: datetime | None) -> bool:
        """Return whether a time range overlaps the period. An ``end`` of None means that it is ongoing."""
        has_begun = self.until is None or start < self.until
        return has_begun and (self.since is None or end is None or self.since < end)

    @property
    def text(self) -> str:
        """The period as a phrase for messages, such as ``since the initial setup``."""
        since = "the initial setup" if self.since is None else time_text(self.since)
        return f"since {since}" if self.until is None else f"from {since} to {time_text(self.until)}"


class PeriodOptions:
    """The options that ``add_period_options`` adds."""

    since: datetime | None
    until: datetime | None


def add_period_options(parser: ArgumentParser) -> None:
    """Add the ``--since`` and ``--until`` options to a command."""
    about = "month, day, or time to include, such as 2027-01 or 2027-01-31 (UTC)"
    parser.add_argument("--since", type=read_start, metavar="DATE", help=f"the first {about}")
    parser.add_argument("--until", type=read_end, metavar="DATE", help=f"the last {about}")


def read_start(text: str) -> datetime:
    """Parse a month, day, or time, and return the moment at which it starts."""
    return _read_span(text)[0]


def read_end(text: str) -> datetime:
    """Parse a month, day, or time, and return its end, so that a period includes the whole month or day."""
    return _read_span(text)[1]


def _read_span(text: str) -> tuple[datetime, datetime]:
    with suppress(ValueError):
        if re.fullmatch(_MONTH, text, re.ASCII):
            first = datetime.fromisoformat(f"{text}-01T00:00Z")
            return first, (first + timedelta(days=31)).replace(day=1)
        if re.fullmatch(_DAY, text, re.ASCII):
            first = datetime.fromisoformat(f"{text}T00:00Z")
            return first, first + timedelta(days=1)
        if re.fullmatch(_INSTANT, text, re.ASCII):
            instant = truncate_to_milliseconds(datetime.fromisoformat(text).astimezone(UTC))
            return instant, instant
    raise ArgumentTypeError("expected a month, day, or time: 2027-01, 2027-01-04, or 2027-01-04T09:00Z")
