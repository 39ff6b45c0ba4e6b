# SPDX-License-Identifier: Apache-2.0
"""The period that a page shows, which is a range of whole days in UTC."""

from argparse import ArgumentTypeError
from datetime import datetime, timedelta
from typing import Final

from quorumseal.audit.period import Period, add_months, read_end, read_start
from quorumseal.errors import QuorumsealError, require
from quorumseal.frozen import Frozen
from quorumseal.terminal.times import day_text

NOT_FOUND: Final = "dashboard.not_found"
_QUARTER_MONTHS: Final = 3


class Days(Frozen, kw_only=False):
    """The days from ``start`` up to but not including ``end``."""

    start: datetime
    end: datetime

    @classmethod
    def month_of(cls, at: datetime) -> Days:
        """Return the month that contains a time."""
        return cls(add_months(at, 0), add_months(at, 1))

    @classmethod
    def read(cls, since: str, until: str) -> Days:
        """Return the days that two quarters, months, or days span. Other texts lead to a "not found" page."""
        require("T" not in since + until, NOT_FOUND)
        try:
            start = min(read_start(since), read_start(until))
            end = max(read_end(since), read_end(until))
            return cls(start, end)
        except ArgumentTypeError:
            raise QuorumsealError(NOT_FOUND) from None

    @property
    def period(self) -> Period:
        return Period(since=self.start, until=self.end)

    @property
    def quarter(self) -> Days:
        """The quarter in which these days start."""
        months_into_quarter = (self.start.month - 1) % _QUARTER_MONTHS
        start = add_months(self.start, -months_into_quarter)
        return Days(start, add_months(start, _QUARTER_MONTHS))

    @property
    def bounds(self) -> tuple[str, str]:
        """The first and the last day, as values for ``since`` and ``until``."""
        return f"{self.start:%Y-%m-%d}", f"{self.end - timedelta(days=1):%Y-%m-%d}"

    @property
    def label(self) -> str:
        """A name such as ``March 2027``, ``Q1 2027``, or ``4 Jan 2027 to 9 Mar 2027``."""
        if self == Days.month_of(self.start):
            return f"{self.start:%B %Y}"
        if self == self.quarter:
            return f"Q{self.start.month // _QUARTER_MONTHS + 1} {self.start.year}"
        return f"{day_text(self.start)} to {day_text(self.end - timedelta(days=1))}"

    def shifted(self, steps: int) -> Days:
        """Return an earlier or later quarter if these days are a quarter, or else such a month."""
        if self == self.quarter:
            return Days.month_of(add_months(self.start, steps * _QUARTER_MONTHS)).quarter
        return Days.month_of(add_months(self.start, steps))
