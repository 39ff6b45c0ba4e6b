# SPDX-License-Identifier: Apache-2.0
"""Tests that a flood hides nothing, and that its cost is linear. The cost is counted in lines of Python."""

import threading
from collections.abc import Callable
from itertools import count
from typing import Any

import pytest

from tests.signer_agent.monitor.fake_world import KINDS, MonitorHarness, Page


def lines_run_by(action: Callable[[], object]) -> int:
    """Return how many lines of Python an action runs in new threads, where the monitor judges items."""
    counter = count()
    previous = threading.gettrace()

    def trace(*_: object) -> Any:
        next(counter)
        return trace

    threading.settrace(trace)
    try:
        action()
    finally:
        threading.settrace(previous)
    return next(counter)


@pytest.mark.slow
def test_the_cost_of_a_flood_does_not_depend_on_the_number_of_releases(world: MonitorHarness) -> None:
    registry = world.start("npm", "1.0")
    costs = []
    registry.builds |= {f"9.{number}": "malware" for number in range(1000)}
    world.check()
    for first in (1, 31):
        costs.append(lines_run_by(world.check))
        for minor in range(first, 31):
            world.approve(registry, f"1.{minor}")
    assert costs[1] < costs[0] * 1.1


@pytest.mark.slow
@pytest.mark.parametrize("kind", KINDS)
def test_a_flood_does_not_push_a_replaced_release_off_the_screen(world: MonitorHarness, kind: str) -> None:
    registry = world.start(kind, "5.0.0")
    registry.builds = {f"{major}.{minor}": "malware" for major in (1, 9) for minor in range(50)}
    registry.publish("5.0.0", "malware")
    output = world.run(exit_code=3).out
    assert "5.0.0" in output
    assert "the other 81" in output


def test_removed_versions_do_not_push_a_served_one_off_the_screen(world: MonitorHarness) -> None:
    registry = world.start("npm")
    registry.publish("6.6.6")
    registry.removed = [f"1.0.{patch}" for patch in range(30)]
    assert "6.6.6" in world.run(exit_code=3).out


@pytest.mark.slow
@pytest.mark.parametrize("kind", KINDS)
def test_too_many_items_make_the_check_incomplete_and_those_that_were_read_are_judged(
    world: MonitorHarness, monkeypatch: pytest.MonkeyPatch, kind: str
) -> None:
    monkeypatch.setattr("signer_agent.monitor.readers.MAX_ITEMS", 2)
    registry = world.start(kind, "1.0", "1.1.0")
    world.run(exit_code=0)
    world.ship(registry, "1.2.0")
    registry.publish("6.6.666")
    assert "it lists too many items" in world.run(exit_code=7).text
    registry.publish("1.0", "malware")
    world.expect("critical: *1.0* was not approved.", "unknown: * too many items.")


@pytest.mark.parametrize("is_missing", [False, True])
def test_dist_tags_do_not_multiply_downloads(world: MonitorHarness, is_missing: bool) -> None:
    registry = world.start("npm", "1.0.0")
    registry.publish("1.0.0", "malware")
    registry.dist_tags = {f"tag-{number}": "1.0.0" for number in range(100)}
    if is_missing:
        registry.overrides["/tarballs/malware"] = Page(status=404)
    world.check()
    assert [path for path, _, _ in registry.requests] == ["/widget", "/tarballs/malware"]
