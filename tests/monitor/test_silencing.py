# SPDX-License-Identifier: Apache-2.0
"""Tests that someone with a registry account and one laptop cannot silence or misdirect a finding."""

import pytest

from quorumseal.governance.shipped_list import Label
from quorumseal_addons.monitor.ledger import Ledger, Sightings
from tests.monitor.fake_world import Page, World


def test_deprecating_a_revoked_version_does_not_excuse_a_dist_tag_that_points_to_it(world: World) -> None:
    registry = world.start("npm", "1.0.0", "1.1.0")
    world.approve(registry, "1.1.0", "revoke")
    registry.withdrawn.add("1.1.0")
    registry.dist_tags["latest"] = "1.1.0"
    world.expect("critical: The tag latest * was revoked, but is still served.")
    assert "widget@1.0.0 latest" in world.check().findings[0].commands[0]
    registry.dist_tags["latest"] = "1.0.0"
    world.expect()


def test_a_hold_does_not_excuse_moving_latest_back(world: World) -> None:
    registry = world.start("npm", "1.0.0", "1.1.0")
    registry.dist_tags["latest"] = "1.1.0"
    world.expect()
    world.approve(registry, "1.1.0", "hold")
    registry.withdrawn.add("1.1.0")
    registry.dist_tags["latest"] = "1.0.0"
    world.expect("critical: The tag latest * was moved back * is on hold, but is not revoked.")
    assert world.check().findings[0].commands == ()
    world.approve(registry, "1.1.0", "revoke")
    world.expect()


def test_the_attacker_cannot_choose_the_version_to_which_a_tag_is_restored(world: World) -> None:
    registry = world.start("npm", "0.9.0", "1.1.0")
    registry.publish("6.6.6")
    for version in ("1.1.0", "0.9.0", "6.6.6"):
        registry.dist_tags["latest"] = version
        findings = world.check().findings
    (command,) = (command for finding in findings for command in finding.commands if "dist-tag" in command)
    assert command.endswith("widget@1.1.0 latest")


@pytest.mark.parametrize("url", ["git+https://git.acme.example/evil", "https://git.acme.example/evil.git"])
def test_a_tarball_url_outside_the_registry_is_not_covered_by_an_earlier_check(
    world: World, url: str
) -> None:
    registry = world.start("npm")
    registry.publish("0.1.0")
    world.acknowledge(Label.KEPT)
    world.expect()
    registry.metadata["0.1.0"] = {"dist": registry._manifest("0.1.0", "0.1.0")["dist"] | {"tarball": url}}
    world.expect("critical: *0.1.0* was replaced with unapproved content.")


def test_deeply_nested_metadata_is_a_finding_that_outlasts_the_version(world: World) -> None:
    registry = world.start("npm", "1.0.0")
    world.expect()
    registry.break_listing(Page(b'{"versions": {"6.6.6": ' + b"[" * 200_000 + b"]" * 200_000 + b"}}"))
    world.expect("critical: * is nested too deeply.", "unknown: *")
    registry.overrides.clear()
    world.expect("critical: * is nested too deeply. It is no longer served.")


def test_an_unexpected_error_at_one_location_hides_no_finding_at_another(
    world: World, monkeypatch: pytest.MonkeyPatch
) -> None:
    npm, pypi, load = world.add_registry("npm"), world.add_registry("pypi"), Ledger.load_sightings
    world.watch(npm.target(), pypi.target())
    npm.publish("6.6.6")
    pypi.publish("6.6.6")

    def fail_for_npm(ledger: Ledger, location: str) -> Sightings:
        if location == npm.location:
            raise ValueError
        return load(ledger, location)

    monkeypatch.setattr(Ledger, "load_sightings", fail_for_npm)
    world.expect(
        "critical: * of pypi:widget was not approved.", "unknown: Cannot tell what npm:widget serves*"
    )
