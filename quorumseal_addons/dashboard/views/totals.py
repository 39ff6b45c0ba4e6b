# SPDX-License-Identifier: Apache-2.0
"""Computes the statistics and the bar chart that appear above a list of releases."""

from collections.abc import Sequence
from datetime import timedelta
from math import ceil
from statistics import median
from typing import Final

from quorumseal.frozen import Frozen
from quorumseal_addons.dashboard.views.row import ReleaseRow

MAX_BARS: Final = 48
_MAX_LABELS: Final = 6
_FLOOR, _HEIGHT, _LOWEST = 104, 96, 2
"""Heights are in pixels. Widths are percentages, so the chart fits a phone without shrinking its labels."""
_MIDLINE_MINUTES: Final = (1, 2, 5, 10, 15, 30, 60, 120, 240, 360, 720, 1440)
"""The values, in minutes, that the middle grid line can have. Larger values are rounded up to whole days."""


class ChartBar(Frozen):
    """The position and size of the bar for one release."""

    row: ReleaseRow
    middle: float
    width: float
    top: float
    height: float
    has_label: bool


class Chart(Frozen):
    """A bar chart of the time that each release took to be approved, oldest release first."""

    bars: tuple[ChartBar, ...]
    lines: tuple[tuple[float, timedelta], ...]
    median_at: float | None


class Totals(Frozen):
    """The statistics for all releases in a period."""

    ended: int
    released: int
    warned: int
    break_glass: int
    unratified: int
    stopped: int
    median: timedelta | None
    """The median time to approval, excluding break-glass releases."""
    chart: Chart | None


def add_up(rows: Sequence[ReleaseRow]) -> Totals:
    """Compute the statistics and the chart for a list of releases."""
    released = sorted((row for row in rows if row.took is not None), key=lambda row: row.at)
    regular = [_minutes(row) for row in released if not row.by_break_glass]
    middle = median(regular) if regular else None
    return Totals(
        ended=sum(row.has_ended for row in rows),
        released=len(released),
        warned=sum(row.is_warned for row in released),
        break_glass=len(released) - len(regular),
        unratified=sum(row.is_provisional for row in released),
        stopped=sum(row.is_stopped for row in released),
        median=None if middle is None else timedelta(minutes=middle),
        chart=_draw(released[-MAX_BARS:], middle) if released else None,
    )


def _minutes(row: ReleaseRow) -> float:
    return (row.took or timedelta()) / timedelta(minutes=1)


def _draw(rows: Sequence[ReleaseRow], middle: float | None) -> Chart:
    longest = max(middle or 0, *map(_minutes, rows))
    half = next((value for value in _MIDLINE_MINUTES if 2 * value >= longest), 1440 * ceil(longest / 2880))
    slot, every = 100 / len(rows), ceil(len(rows) / _MAX_LABELS)

    def height(minutes: float) -> float:
        return _HEIGHT * minutes / (2 * half)

    def bar(number: int, row: ReleaseRow) -> ChartBar:
        high = max(height(_minutes(row)), _LOWEST)
        return ChartBar(
            row=row,
            middle=(number + 0.5) * slot,
            width=min(slot * 0.6, 5),
            top=_FLOOR - high,
            height=high,
            has_label=number % every == 0,
        )

    return Chart(
        bars=tuple(bar(number, row) for number, row in enumerate(rows)),
        lines=tuple((_FLOOR - height(value), timedelta(minutes=value)) for value in (0, half, 2 * half)),
        median_at=None if middle is None else _FLOOR - height(middle),
    )
