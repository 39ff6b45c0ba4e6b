# SPDX-License-Identifier: Apache-2.0
"""Tests the figures in the charts of releases and of waiting times."""

import pytest

from quorumseal.pages.charts import ReleaseTiming, RoleWait, chart_releases, chart_waiting, timing_of
from tests.coordinator.dashboard.harness import FOUNDED
from tests.harness.documents import DAY, HOUR
from tests.harness.in_memory_org import InMemoryOrg


@pytest.mark.parametrize(
    ("days", "unit", "gaps"),
    [(13, "day", 12), (14, "week", 1), (366, "month", 11), (731, "quarter", 7), (7305, "year", 19)],
)
def test_the_shortest_unit_that_fits_is_used_and_gaps_are_kept(days: int, unit: str, gaps: int) -> None:
    first = ReleaseTiming(approved_at=FOUNDED, by_break_glass=False, waits=())
    last = ReleaseTiming(approved_at=FOUNDED + days * DAY, by_break_glass=True, waits=())
    chart = chart_releases([last, first, first])
    assert chart.unit == unit
    assert [column.total for column in chart.columns] == [2] + [0] * gaps + [1]
    assert [column.break_glass for column in chart.columns] == [0] + [0] * gaps + [1]


def test_the_slowest_role_is_first_and_only_approved_regular_releases_count() -> None:
    org = InMemoryOrg(at=FOUNDED)
    for version, order in ("1", ("alice", "carol")), ("2", ("alice", "carol")), ("3", ("carol", "alice")):
        request = org.submit_request(version=version)
        for name in order:
            org.wait(HOUR)
            org.approve(request, name)
        org.cosign_checkpoint()
    org.release("4", "break-glass")
    org.approve(org.submit_request(version="5"), "alice")

    assert chart_waiting(timing_of(org.record(version)) for version in "12345") == [
        RoleWait(role="security", median=2 * HOUR, longest=2 * HOUR, releases=3, times_last=2),
        RoleWait(role="engineering", median=HOUR, longest=2 * HOUR, releases=3, times_last=1),
    ]


def test_an_emergency_still_counts_as_break_glass_after_its_older_regular_request_ratifies_it() -> None:
    org = InMemoryOrg(at=FOUNDED)
    regular = org.submit_request()
    org.approve(org.escalate(regular, "rita"))
    org.wait(org.settings.veto_window)
    org.cosign_checkpoint()
    org.approve(regular)

    assert timing_of(org.record()).by_break_glass
