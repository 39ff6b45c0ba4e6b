# SPDX-License-Identifier: Apache-2.0
"""Tests the monitor on a repository in which two products have different tag prefixes."""

import pytest

from quorumseal.frozen import replace
from quorumseal.statements.policy_settings import TagPrefix, Target
from quorumseal.statements.shipped_list import Label
from tests.harness.documents import DAY
from tests.harness.in_memory_org import start_log_that_discards, start_log_that_drops_releases
from tests.signer_agent.monitor.fake_world import MonitorHarness, Registry

pytestmark = pytest.mark.slow


def adopt(world: MonitorHarness, target: Target, prefixes: dict[str, str]) -> None:
    """Adopt a policy in which these products share the target's repository."""
    targets = tuple(replace(target, name=product, product=product) for product in prefixes)
    listed = tuple(TagPrefix(product=product, prefix=prefix) for product, prefix in prefixes.items())
    world.org.change(notes=replace(world.org.settings, targets=targets, tag_prefixes=listed).to_json())


def start(world: MonitorHarness, **prefixes: str) -> Registry:
    """Monitor a repository whose products have these prefixes from the beginning."""
    registry = world.add_registry("git")
    adopt(world, registry.target(tags_start_requests=True), prefixes)
    return registry


def set_prefixes(world: MonitorHarness, **prefixes: str) -> None:
    assert world.org.settings.targets
    adopt(world, world.org.settings.targets[0], prefixes)


def approve_gadget(world: MonitorHarness, registry: Registry, version: str, action: str = "release") -> None:
    world.approve(registry, version, action, product="gadget", artifacts=(registry.artifact("6.6"),))


@pytest.mark.parametrize("name", ["widget-v1.0", "widget-v1", "1.0", "refs/heads/widget-v1"])
def test_a_tag_with_a_products_prefix_must_have_that_products_approved_commit(
    world: MonitorHarness, name: str
) -> None:
    registry = start(world, widget="widget-v", gadget="v")

    world.approve(registry, "1.0")
    registry.builds |= {"widget-v1.0": "1.0", "v1.0": "a gadget that awaits approval"}
    world.expect()

    registry.publish(name, "malware")
    world.expect(f"critical: The * {name.removeprefix('refs/heads/')} of *approved*")


@pytest.mark.parametrize(
    ("prefix", "later"),
    [
        ("widget-v", {"widget": "widget/v"}),
        ("v", {"widget": "widget-v", "gadget": "v"}),
        ("widget-v", {"widget": "widget-v", "gadget": "widget-v1"}),
    ],
)
def test_a_later_policy_cannot_hide_a_moved_tag(
    world: MonitorHarness, prefix: str, later: dict[str, str]
) -> None:
    registry = world.start("git", tags_start_requests=True)
    set_prefixes(world, widget=prefix)
    world.approve(registry, "1.0")
    registry.publish(f"{prefix}1.0", "1.0")
    set_prefixes(world, **later)
    world.expect()
    start_log_that_discards(world.org, "widget@9.9")
    world.expect()

    registry.publish(f"{prefix}1.0", "malware")
    world.expect(f"critical: The tag {prefix}1.0 * was moved to unapproved content.")


@pytest.mark.parametrize(("version", "tag"), [("1.0", "v1.0"), ("1.1", "v1"), ("widget-v1.1", "widget-v1")])
def test_a_product_cannot_move_the_tags_of_another_products_old_or_new_prefix(
    world: MonitorHarness, version: str, tag: str
) -> None:
    registry = world.start("git", tags_start_requests=True)
    world.approve(registry, "1.0")
    set_prefixes(world, widget="widget-v", gadget="v")

    approve_gadget(world, registry, version)
    registry.publish(tag, "6.6")
    world.expect(f"critical: The tag {tag} * has approved bytes, but *")


def test_a_version_that_is_approved_again_has_both_tags(world: MonitorHarness) -> None:
    registry = world.start("git", tags_start_requests=True, break_glass=True)
    emergency = world.approve(registry, "1.0", "break-glass")
    registry.publish("v1.0", "1.0")
    set_prefixes(world, widget="widget-v")
    world.org.wait(emergency.expires - world.org.now + 30 * DAY)
    world.org.change()
    world.expect("critical: The tag v1.0 * is an expired break-glass release*")

    world.approve(registry, "1.0")
    world.expect()

    registry.builds |= {"v1.0": "malware", "widget-v1.0": "malware"}
    world.expect("critical: The tag *v1.0 *", "critical: The tag *v1.0 *")


def test_a_revocation_reaches_a_kept_tag_with_an_earlier_prefix(world: MonitorHarness) -> None:
    registry = world.start("git")
    set_prefixes(world, widget="widget-v")
    world.approve(registry, "1.0", "break-glass")
    registry.publish("widget-v1.0", "another commit")
    world.acknowledge(Label.KEPT)
    set_prefixes(world, widget="widget/v")
    world.expect()

    world.approve(registry, "1.0", "revoke")
    world.expect("critical: The tag widget-v1.0 * was revoked*")


@pytest.mark.parametrize("first_prefix", ["v", "widget-v"])
@pytest.mark.parametrize(("tag", "version"), [("v1", "1.1"), ("v1.1", "1.1"), ("widget-v1.0", "1.0")])
def test_a_products_prefixes_and_an_unowned_v_fit_all_of_its_releases(
    world: MonitorHarness, first_prefix: str, tag: str, version: str
) -> None:
    registry = start(world, widget=first_prefix)
    world.approve(registry, "1.0")
    set_prefixes(world, widget="widget-v")
    world.approve(registry, "1.1")
    registry.publish(tag, version)
    world.expect()

    world.approve(registry, version, "revoke")
    world.expect(f"critical: The tag {tag} * was revoked*")

    registry.publish(tag, "malware")
    world.expect(f"critical: The tag {tag} * was moved to unapproved content.")


def test_a_prefix_that_was_used_before_monitoring_began_is_watched(world: MonitorHarness) -> None:
    registry = world.add_registry("git")
    world.approve(registry, "1.0")
    adopt(world, registry.target(tags_start_requests=True), {"widget": "widget-v", "gadget": "v"})

    registry.publish("v1.0", "malware")
    world.expect("critical: The tag v1.0 * was not approved.")


def test_another_products_release_cannot_hide_a_variant_tag(world: MonitorHarness) -> None:
    registry = start(world, widget="v", gadget="gadget-v")
    world.approve(registry, "1.0")
    approve_gadget(world, registry, "1.0-1")

    registry.publish("v1.0-1", "malware")
    world.expect("critical: The tag v1.0-1 * was not approved.")


def test_a_product_that_joins_a_prefix_can_use_a_version_that_the_other_revoked(
    world: MonitorHarness,
) -> None:
    registry = start(world, gadget="v")
    approve_gadget(world, registry, "2.0")
    approve_gadget(world, registry, "2.0", "revoke")
    set_prefixes(world, widget="v", gadget="v")

    world.approve(registry, "2.0")
    registry.publish("v2.0", "2.0")
    world.expect()


def test_a_revocation_does_not_reach_another_products_kept_tag(world: MonitorHarness) -> None:
    registry = world.start("git")
    set_prefixes(world, widget="widget-v", gadget="gadget-v")
    registry.builds |= {"widget-v1.0": "an old commit", "gadget-v1.0": "an old commit"}
    world.acknowledge(Label.KEPT)

    approve_gadget(world, registry, "1.0")
    approve_gadget(world, registry, "1.0", "revoke")
    world.expect("critical: The tag gadget-v1.0 * was revoked*")


def test_the_tag_of_a_release_is_watched_although_another_product_owns_its_prefix(
    world: MonitorHarness,
) -> None:
    registry = start(world, widget="v")
    set_prefixes(world, widget="widget-v")
    set_prefixes(world, widget="widget-v", gadget="v")
    approve_gadget(world, registry, "2.0")

    registry.publish("v2.0", "malware")
    world.expect("critical: The tag v2.0 of *approved*")


@pytest.mark.parametrize("is_revoked", [False, True])
def test_a_dropped_release_gives_its_product_no_prefix(world: MonitorHarness, is_revoked: bool) -> None:
    registry = world.start("git")
    world.approve(registry, "0.1", product="gadget")
    start_log_that_drops_releases(world.org)
    if is_revoked:
        world.approve(registry, "0.1", "revoke", product="gadget")
    adopt(world, registry.target(), {"widget": "v", "gadget": "gadget-v"})
    world.approve(registry, "1.0")
    registry.publish("v1.0", "1.0")
    world.expect()

    approve_gadget(world, registry, "1.0")
    registry.publish("v1.0", "6.6")
    world.expect("critical: The tag v1.0 * does not fit gadget@1.0.")
