# SPDX-License-Identifier: Apache-2.0
"""Tests that a flood hides nothing, and that its cost is linear. The cost is counted in lines of Python."""

import threading
from collections.abc import Callable
from itertools import count
from typing import Any

import pytest

from quorumseal.statements.shipped_list import Label
from signer_agent.monitor.items import Item
from signer_agent.monitor.ledger import Ledger, Sighting
from tests.harness.documents import START
from tests.signer_agent.monitor.fake_world import MonitorHarness, commit_of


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
@pytest.mark.parametrize("name", ["v9.{}", "1-{}", "1.0-{}"])
def test_the_cost_of_a_flood_of_tags_does_not_depend_on_the_number_of_releases(
    world: MonitorHarness, name: str
) -> None:
    registry = world.start("git", "1.0")
    costs = []
    registry.builds |= {name.format(number): "malware" for number in range(1000)}
    world.check()
    for first in (1, 31):
        costs.append(lines_run_by(world.check))
        for minor in range(first, 31):
            world.approve(registry, f"1.{minor}")
    assert costs[1] < costs[0] * 1.1


@pytest.mark.slow
@pytest.mark.parametrize("label", [None, Label.KEPT])
def test_the_cost_of_a_tag_that_moves_often_is_linear(world: MonitorHarness, label: Label | None) -> None:
    registry = world.start("git", "1.0")
    costs = []
    ledger = Ledger(world.directory / "monitor.sqlite")
    for moves in (500, 2000):
        items = (
            Item(name="v2", tag="v2", version="v2", fingerprint=commit_of(str(move))) for move in range(moves)
        )
        sightings = (Sighting(item=item, since=START, was_available=True) for item in items)
        ledger.save_sightings(registry.location, sightings)
        registry.publish("v2", "newest")
        if label:
            world.acknowledge(label)
        costs.append(lines_run_by(world.check))
    assert costs[1] < costs[0] * 5


def test_a_flood_of_tags_does_not_push_a_moved_tag_off_the_screen(world: MonitorHarness) -> None:
    registry = world.start("git", "1.0")
    world.check()
    registry.publish("1.0", "malware")
    world.check()
    registry.builds |= {f"v9.{number}": "malware" for number in range(100)}
    output = world.run(exit_code=3).out
    assert "The tag 1.0 " in output
    assert "the other 81" in output


@pytest.mark.parametrize("kind", ["git", "oci", "npm"])
def test_too_many_items_are_critical_and_end_no_finding(
    world: MonitorHarness, monkeypatch: pytest.MonkeyPatch, kind: str
) -> None:
    for module in ("readers", "check"):
        monkeypatch.setattr(f"signer_agent.monitor.{module}.MAX_ITEMS", 10)
    registry = world.start(kind, "1.0.0", tags_start_requests=kind == "git" or None)
    world.approve(registry, "1.0.0", "revoke")
    world.check()
    registry.builds = {f"9.{number}": "malware" for number in range(20)} | registry.builds
    findings = "\n".join(world.findings())
    assert "more than 10 items" in findings
    assert "was revoked, but is still served" in findings


def test_dist_tags_do_not_multiply_large_metadata_in_the_ledger(world: MonitorHarness) -> None:
    registry = world.start("npm", "1.0.0")
    registry.publish("1.0.1")
    registry.metadata["1.0.1"] = {"dependencies": {"evil": "x" * 100_000}, "dist": {"tarball": "x" * 100_000}}
    registry.dist_tags = {f"tag-{number}": "1.0.1" for number in range(100)}
    assert len(world.findings()) == 101
    assert (world.directory / "monitor.sqlite").stat().st_size < 1 << 20
