# SPDX-License-Identifier: Apache-2.0
"""Tests for reading and writing durations."""

import pytest

from quorumseal.statements.durations import read_duration, write_duration
from tests.kernel.results import MALFORMED, answer


@pytest.mark.parametrize(
    ("text", "written"),
    [("90s", "90s"), ("120s", "2m"), ("72h", "3d"), ("0d", "0s")],
)
def test_a_duration_is_written_in_its_largest_exact_unit(text: str, written: str) -> None:
    assert write_duration(read_duration(text)) == written


@pytest.mark.parametrize(
    "text", ["", "3", "-1d", "03d", "1.5h", "3w", "367d", "3d\n", "\u0663d", "9" * 30 + "s"]
)
def test_a_malformed_or_out_of_range_duration_is_refused(text: str) -> None:
    assert answer(read_duration, text) == MALFORMED


def test_zero_needs_no_unit() -> None:
    assert read_duration("0").total_seconds() == 0
