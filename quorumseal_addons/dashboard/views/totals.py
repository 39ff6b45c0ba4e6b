# SPDX-License-Identifier: Apache-2.0
"""The figures and the chart above a list of releases."""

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
"""In pixels.  Widths are in per cent, so that letters keep their size on a phone."""
_HALVES: Final = (1, 2, 5, 10, 15, 30, 60, 120, 240, 360, 720, 1440)
"""Minutes at the middle line; beyond them, whole days."""


class ChartBar(Frozen):
    """One release."""

    row: ReleaseRow
    middle: float
    width: float
    top: float
    height: float
    has_label: bool


class Chart(Frozen):
    """How long approvals took, the oldest first."""

    bars: tuple[ChartBar, ...]
    lines: tuple[tuple[float, timedelta], ...]
    median_at: float | None


class Totals(Frozen):
    """Of all rows of a period."""

    ended: int
    released: int
    warned: int
    break_glass: int
    unratified: int
    stopped: int
    median: timedelta | None
    """Of those that were no break-glass."""
    chart: Chart | None


def add_up(rows: Sequence[ReleaseRow]) -> Totals:
    released = sorted(
        (release_row for release_row in rows if release_row.took is not None), key=lambda row: row.at
    )
    ordinary = [_minutes(release_row) for release_row in released if not release_row.by_break_glass]
    middle = median(ordinary) if ordinary else None
    return Totals(
        ended=sum(row.has_ended for row in rows),
        released=len(released),
        warned=sum(row.is_warned for row in released),
        break_glass=len(released) - len(ordinary),
        unratified=sum(row.is_provisional for row in released),
        stopped=sum(row.is_stopped for row in released),
        median=None if middle is None else timedelta(minutes=middle),
        chart=_draw(released[-MAX_BARS:], middle) if released else None,
    )


def _minutes(row: ReleaseRow) -> float:
    return (row.took or timedelta()) / timedelta(minutes=1)


def _draw(rows: Sequence[ReleaseRow], middle: float | None) -> Chart:
    longest = max(middle or 0, *map(_minutes, rows))
    half = next((halve for halve in _HALVES if 2 * halve >= longest), 1440 * ceil(longest / 2880))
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
        bars=tuple(bar(*each) for each in enumerate(rows)),
        lines=tuple((_FLOOR - height(each), timedelta(minutes=each)) for each in (0, half, 2 * half)),
        median_at=None if middle is None else _FLOOR - height(middle),
    )
