# SPDX-License-Identifier: Apache-2.0
"""Tests for durations and business hours."""

from datetime import UTC, datetime
from typing import Any
from zoneinfo import ZoneInfo

import pytest

from quorumseal.statements.calendar import BusinessCalendar, add_duration, read_duration, write_duration
from tests.kernel.results import MALFORMED, OK, answer, reread

BERLIN = ZoneInfo("Europe/Berlin")


@pytest.mark.parametrize(
    ("text", "written"),
    [("90s", "90s"), ("120s", "2m"), ("72h", "3d"), ("0d", "0s"), ("3bd", "3bd"), ("8bh", "8bh")],
)
def test_a_duration_is_written_in_its_largest_exact_unit(text: str, written: str) -> None:
    assert write_duration(read_duration(text)) == written


@pytest.mark.parametrize(
    "text", ["", "3", "-1d", "03d", "1.5h", "0bd", "3bm", "367d", "3d\n", "\u0663d", "9" * 30 + "s"]
)
def test_a_malformed_or_out_of_range_duration_is_refused(text: str) -> None:
    assert answer(read_duration, text) == MALFORMED


@pytest.mark.parametrize(
    ("start", "span", "end"),
    [
        ("2027-01-05 11:00", "1bd", "2027-01-07 17:00"),  # over the holiday
        ("2027-01-08 18:00", "1bd", "2027-01-11 17:00"),  # over the weekend
        ("2027-01-04 07:00", "8bh", "2027-01-04 17:00"),
        ("2027-01-04 16:00", "2bh", "2027-01-05 10:00"),
        ("2027-01-04 20:00", "1bh", "2027-01-05 10:00"),
        ("2027-03-27 12:00", "1d", "2027-03-28 13:00"),  # the clocks change
        ("2027-03-26 12:00", "1bd", "2027-03-29 17:00"),
    ],
)
def test_a_timeout_in_business_time_skips_nonworking_hours_and_holidays(
    start: str, span: str, end: str
) -> None:
    starts, ends = (datetime.fromisoformat(text).replace(tzinfo=BERLIN) for text in (start, end))
    assert (
        add_duration(starts, read_duration(span), BusinessCalendar(holidays=("2027-01-06",)), BERLIN) == ends
    )


@pytest.mark.parametrize("span", ["300bd", "9999bh"])
def test_a_timeout_in_business_time_that_ends_over_a_year_ahead_is_refused(span: str) -> None:
    start = datetime(2027, 1, 4, tzinfo=UTC)
    assert (
        answer(add_duration, start, read_duration(span), BusinessCalendar(), UTC)
        == "request.deadline business_hours"
    )


@pytest.mark.parametrize(
    ("changes", "expected"),
    [
        ({"zone": "Europe/Lisbon", "holidays": ("2027-01-01",)}, OK),
        ({"zone": "../etc/passwd"}, MALFORMED),
        ({"days": ()}, MALFORMED),
        ({"days": ("funday",)}, MALFORMED),
        ({"starts": "17:00"}, MALFORMED),
        ({"ends": "24:00"}, MALFORMED),
        ({"holidays": ("2027-02-30",)}, MALFORMED),
        ({"holidays": ("20270101",)}, MALFORMED),
    ],
)
def test_a_calendar_with_invalid_settings_is_refused(changes: dict[str, Any], expected: str) -> None:
    assert answer(reread, BusinessCalendar(**changes)) == expected
