# SPDX-License-Identifier: Apache-2.0
"""Tests that an entry in a Cargo index cannot change what an approved crate builds (manifest confusion)."""

from typing import Any

import pytest

from quorumseal.policy.shipped_list import Label
from tests.harness.documents import subject
from tests.signer_agent.monitor.fake_world import Page, Registry, World, sha256, tarball_of

MANIFEST = b"""
[package]
name = "widget"
publish = ["acme"]
[dependencies.gear]
version = "1.2"
optional = true
default-features = false
[dev-dependencies]
bench = "1"
[features]
fast = ["dep:gear"]
"""
GEAR = {
    "name": "gear",
    "req": "^1.2",
    "optional": True,
    "default_features": False,
    "registry": "https://github.com/rust-lang/default-index",
}
EXTRA = {"name": "extra", "req": "^1"}
CHANGES = {
    "package": "extra",
    "registry": "https://evil.example/index",
    "req": "^2",
    "optional": False,
    "default_features": True,
    "features": ["extra"],
    "kind": "build",
    "target": "cfg(unix)",
}


def ship_crate(world: World) -> Registry:
    registry, crate = world.start("crates"), tarball_of("widget-1.0.0/Cargo.toml", MANIFEST)
    registry.overrides["/crates/1.0.0"] = Page(crate)
    registry.metadata["1.0.0"] = {"cksum": sha256(crate), "deps": [GEAR], "features2": {"fast": ["dep:gear"]}}
    world.ship(registry, "1.0.0", artifacts=(subject("widget-1.0.0.crate", crate),))
    return registry


@pytest.mark.parametrize(
    "change",
    [
        {"deps": [GEAR, EXTRA]},
        {"deps": [GEAR, EXTRA | {"kind": "unknown"}]},
        {"deps": []},
        {"deps": [["extra", "^1"]]},
        {"deps": [GEAR | {"registry": None}]},
        {"features": {"default": ["fast"]}},
        {"features": {"fast": ["gear/extra"]}},
        *({"deps": [GEAR | {field: value}]} for field, value in CHANGES.items()),
    ],
)
def test_an_approved_crate_with_another_index_entry_is_critical(world: World, change: dict[str, Any]) -> None:
    registry = ship_crate(world)
    world.expect()
    registry.metadata["1.0.0"] |= change
    world.expect("critical: * has approved bytes, but its index entry *")


def test_a_kept_crate_cannot_gain_a_dependency(world: World) -> None:
    registry = world.start("crates")
    registry.publish("1.0.0")
    world.acknowledge(Label.KEPT)
    world.expect()
    registry.metadata["1.0.0"] = {"deps": [EXTRA]}
    world.expect("critical: * was replaced with unapproved content.")


@pytest.mark.parametrize("path", ["/config.json", "/crates/1.0.0"])
def test_a_failed_download_makes_the_check_incomplete_and_hides_nothing(world: World, path: str) -> None:
    registry = world.start("crates", "1.0.0")
    registry.publish("1.0.1")
    registry.overrides[path] = Page(b"Please log in.")
    world.expect("critical: *1.0.1* was not approved.", "unknown: Cannot tell *")
    registry.overrides.clear()
    world.expect("critical: *1.0.1* was not approved.")


def test_a_failed_download_does_not_hide_that_a_revoked_crate_is_served(world: World) -> None:
    registry = world.start("crates", "1.0.0")
    world.approve(registry, "1.0.0", "revoke")
    registry.overrides["/crates/1.0.0"] = Page(b"Please log in.")
    world.expect("critical: * was revoked, but is still served.", "unknown: Cannot tell *")
