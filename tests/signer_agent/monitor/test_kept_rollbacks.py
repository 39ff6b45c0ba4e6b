# SPDX-License-Identifier: Apache-2.0
"""Tests that the monitor notices a tag that moves back from or to an item that is labeled ``kept``."""

import pytest

from quorumseal.statements.shipped_list import Label
from signer_agent.monitor.findings import Status
from tests.harness.in_memory_org import start_log_that_drops_releases
from tests.signer_agent.monitor.fake_world import MonitorHarness, Registry

pytestmark = pytest.mark.slow

ROLLBACK = "critical: The tag latest * was moved back to an earlier release."
STILL_KEPT = f"{ROLLBACK} The later one is still listed as kept in shipped.txt."


def ship_as_latest(world: MonitorHarness, *versions: str) -> Registry:
    """Release these versions in order, and let the monitor see the Git tag ``latest`` on each of them."""
    registry = world.start("git")
    for version in versions:
        world.ship(registry, version)
        registry.publish("latest", version)
        world.expect()
    return registry


def retire(world: MonitorHarness, *, keep: int = 0) -> None:
    """Retire all releases except the first ``keep``, and label their items as kept."""
    start_log_that_drops_releases(world.org, keep=keep)
    world.acknowledge(Label.KEPT)
    world.expect()


@pytest.mark.parametrize("keep", [0, 1])
def test_a_revocation_excuses_a_rollback_from_a_retired_release_but_a_hold_does_not(
    world: MonitorHarness, keep: int
) -> None:
    registry = ship_as_latest(world, "1.0", "1.1")
    retire(world, keep=keep)
    registry.publish("latest", "1.0")
    world.expect(STILL_KEPT)

    world.approve(registry, "1.1", "hold")
    del registry.builds["1.1"]
    world.expect(STILL_KEPT)

    world.approve(registry, "1.1", "revoke")
    world.expect()


def test_the_label_bad_excuses_a_rollback_but_another_products_revocation_does_not(
    world: MonitorHarness,
) -> None:
    registry = world.add_registry("git")
    world.watch(registry.target(), registry.target(name="gadget", product="gadget"))
    for build in "1.0", "1.1":
        registry.publish("v1", build)
        world.acknowledge(Label.KEPT)

    for action in "release", "revoke":
        world.approve(registry, "7.0", action, product="gadget", artifacts=(registry.artifact("1.1"),))
    registry.publish("v1", "1.0")
    world.expect("critical: The tag v1 * was moved back * is still listed as kept in shipped.txt.")

    world.acknowledge(Label.BAD, Status.INVALID)
    world.expect()


def test_a_tag_may_return_from_a_backport_to_a_retired_release(world: MonitorHarness) -> None:
    registry = ship_as_latest(world, "2.0")
    retire(world)
    world.ship(registry, "1.9")
    registry.publish("latest", "1.9")
    world.expect()

    registry.publish("latest", "2.0")

    world.expect()


def test_a_kept_tag_cannot_stay_on_a_retired_version_that_is_listed_as_bad(world: MonitorHarness) -> None:
    registry = ship_as_latest(world, "1.0", "1.1")
    retire(world)
    world.acknowledge(Label.BAD, Status.KEPT, name="1.1")
    del registry.builds["1.1"]
    world.expect("critical: The tag latest * has conflicting labels in shipped.txt, but is still served.")

    world.acknowledge(Label.BAD, Status.INVALID, name="latest")
    registry.publish("latest", "1.0")

    world.expect()


def test_an_attackers_extra_tag_that_is_listed_as_bad_excuses_no_rollback(world: MonitorHarness) -> None:
    registry = ship_as_latest(world, "1.0", "1.1")
    retire(world)
    registry.publish("v1", "1.1")
    world.acknowledge(Label.BAD)

    registry.builds = {"1.0": "1.0", "latest": "1.0"}

    world.expect(STILL_KEPT)


def test_a_bad_tag_excuses_no_rollback_of_a_kept_branch_with_the_same_name(world: MonitorHarness) -> None:
    registry = world.start("git")
    for build in "1.0", "1.1":
        registry.publish("refs/heads/v1", build)
        world.acknowledge(Label.KEPT)
    registry.publish("v1", "1.1")
    world.acknowledge(Label.BAD)

    registry.builds = {"refs/heads/v1": "1.0"}

    world.expect("critical: The branch v1 * was moved back * is still listed as kept in shipped.txt.")


def test_retired_releases_keep_their_order_after_the_ledger_is_lost(world: MonitorHarness) -> None:
    registry = ship_as_latest(world, "1.0", "1.1")
    retire(world)
    (world.directory / "monitor.sqlite").unlink()
    world.expect()

    registry.publish("latest", "1.0")
    world.expect(STILL_KEPT)
    registry.publish("latest", "1.1")
    world.expect()


def test_an_item_that_was_never_approved_is_ordered_by_its_first_sighting(world: MonitorHarness) -> None:
    registry = ship_as_latest(world, "1.0")
    registry.publish("latest", "1.1")
    retire(world)

    registry.publish("latest", "1.0")

    world.expect(STILL_KEPT)


def test_a_hold_on_a_kept_version_does_not_hide_a_bad_one_that_npm_can_select(world: MonitorHarness) -> None:
    registry = world.start("npm", "1.0.0")
    retire(world)
    registry.publish("1.0.1")
    world.acknowledge(Label.BAD)

    world.approve(registry, "1.0.0", "hold")
    registry.withdrawn |= {"1.0.0", "1.0.1"}

    world.expect("critical: The version 1.0.1 * npm can still select it, *")
