# SPDX-License-Identifier: Apache-2.0
"""Tests the options and the JSON output of ``quorumseal monitor``."""

import json
import os

import pytest

from quorumseal.statements.shipped_list import Label
from tests.harness.in_memory_org import start_log_that_drops_releases
from tests.signer_agent.monitor.fake_world import KINDS, MonitorHarness, Page


@pytest.mark.parametrize("kind", KINDS)
@pytest.mark.slow
def test_replacing_a_kept_version_is_critical(world: MonitorHarness, kind: str) -> None:
    registry = world.start(kind)
    registry.publish("1.0.0")
    world.acknowledge(Label.KEPT)
    world.run(exit_code=0)
    registry.publish("1.0.0", "malware")
    assert "1.0.0" in world.run(exit_code=3).out


def test_a_scoped_npm_package_on_a_private_registry_can_be_monitored(world: MonitorHarness) -> None:
    registry = world.add_registry("npm")
    world.watch(registry.target(location=f"npm:@acme/widget {registry.url}/"))
    registry.publish("1.0.0")
    registry.overrides["/@acme%2Fwidget"] = registry.listing()
    world.expect("critical: The version 1.0.0 of npm:@acme/widget was not approved.")


@pytest.mark.parametrize("kind", ["npm", "pypi"])
def test_a_signed_location_without_a_url_makes_the_check_incomplete(world: MonitorHarness, kind: str) -> None:
    world.start(kind, location=f"{kind}:widget")
    world.expect("unknown: * lacks the registry's URL.")


def test_a_signed_git_location_is_named_as_not_monitored(world: MonitorHarness) -> None:
    registry = world.add_registry("pypi")
    git = registry.target(name="tags", location="git:https://acme.example/widget", tags_start_requests=True)
    world.watch(git)
    world.run(exit_code=7)
    world.watch(registry.target(), git)
    world.ship(registry, "1.0")
    assert "The target tags is not monitored" in world.run(exit_code=0).text


def test_accept_writes_no_shipped_list_if_it_is_unconfirmed_or_the_registry_listing_fails(
    world: MonitorHarness,
) -> None:
    registry = world.start("pypi")
    registry.publish("1.0")
    registry.break_listing(Page(status=404))
    world.run("--accept --yes", exit_code=7)
    registry.overrides.clear()
    world.run("--accept", exit_code=2)
    world.run("--accept --yes --json", exit_code=2)
    assert not (world.directory / "shipped.txt").exists()


@pytest.mark.slow
def test_a_damaged_or_unwritable_cache_changes_no_result(world: MonitorHarness) -> None:
    world.start("npm", "1.0.0")
    world.expect()
    cache = world.directory / "monitor-cache"
    (entry,) = cache.iterdir()
    entry.write_bytes(b"\xff damaged")
    world.expect()
    entry.unlink()
    cache.rmdir()
    cache.touch()
    world.expect()


@pytest.mark.parametrize("hours", [13, -1], ids=["old", "dated in the future"])
def test_a_tarball_that_was_replaced_under_its_hash_is_noticed_when_the_cache_expires(
    world: MonitorHarness, hours: int
) -> None:
    registry = world.start("npm", "1.0.0")
    world.expect()
    registry.overrides["/tarballs/1.0.0"] = Page(b"other bytes")
    world.expect()

    (entry,) = (world.directory / "monitor-cache").iterdir()
    written_at = entry.stat().st_mtime - hours * 3600
    os.utime(entry, (written_at, written_at))
    assert "does not match the registry's own digest" in world.run(exit_code=7).text


def test_the_json_output_lists_every_item_with_its_approval(world: MonitorHarness) -> None:
    registry = world.start("npm")
    request = world.ship(registry, "1.0.0")
    approved_at = world.org.now
    registry.publish("0.9.0")
    world.acknowledge(Label.KEPT)
    registry.removed.append("1.0.1")
    document = world.run("--json", exit_code=3).json
    items = document["items"]
    assert [(item["name"], item["status"], item["withdrawn"], item["approvers"]) for item in items] == [
        ("0.9.0", "kept", False, None),
        ("1.0.0", "approved", False, ["alice", "carol"]),
        ("1.0.1", "unapproved", True, None),
    ]
    assert items[1]["release"] == "widget@1.0.0"
    assert items[1]["request"] == request.digest
    assert items[1]["approved_at"] == f"{approved_at:%Y-%m-%dT%H:%M:%S.000Z}"
    assert [finding["severity"] for finding in document["findings"]] == ["critical"]


def test_incomplete_json_output_has_exit_code_7(world: MonitorHarness) -> None:
    world.start("pypi", "1.0").break_listing(Page(status=500))
    assert "Cannot tell" in world.run("--json", exit_code=7).out


def test_the_export_names_no_approvers_for_a_release_that_a_new_log_dropped(world: MonitorHarness) -> None:
    world.start("pypi", "1.0")
    start_log_that_drops_releases(world.org)
    world.acknowledge(Label.KEPT)

    [item] = json.loads(world.run("--json", exit_code=0).out)["items"]

    assert (item["status"], item["release"], item["approvers"]) == ("kept", None, None)
