# SPDX-License-Identifier: Apache-2.0
"""Tests that someone with a registry account and one laptop cannot silence or misdirect a finding."""

import json
from pathlib import Path

import pytest

from quorumseal.statements.shipped_list import Label, read_shipped
from signer_agent.monitor.findings import Status
from signer_agent.monitor.ledger import Ledger, Sightings
from signer_agent.monitor.npm import read_packument
from tests.signer_agent.monitor.fake_world import MonitorHarness, Page


def test_a_dist_tag_that_points_to_a_revoked_version_is_critical_even_if_it_is_deprecated(
    world: MonitorHarness,
) -> None:
    registry = world.start("npm", "1.0.0", "1.1.0")
    world.approve(registry, "1.1.0", "revoke")
    registry.withdrawn.add("1.1.0")
    registry.dist_tags["latest"] = "1.1.0"
    world.expect("critical: The tag latest * was revoked, but is still served.")
    assert world.check().findings[0].advice == "Restore the tag to a valid release, or remove it."
    registry.dist_tags["latest"] = "1.0.0"
    world.expect()


def test_moving_latest_back_from_a_release_that_is_only_on_hold_is_critical(world: MonitorHarness) -> None:
    registry = world.start("npm", "1.0.0", "1.1.0")
    registry.dist_tags["latest"] = "1.1.0"
    world.expect()
    world.approve(registry, "1.1.0", "hold")
    registry.withdrawn.add("1.1.0")
    registry.dist_tags["latest"] = "1.0.0"
    world.expect("critical: The tag latest * was moved back * is on hold, but is not revoked.")
    world.approve(registry, "1.1.0", "revoke")
    world.expect()


@pytest.mark.parametrize("url", ["git+https://git.acme.example/evil", "https://git.acme.example/evil.git"])
def test_changing_a_tarball_url_to_another_host_after_a_check_is_critical(
    world: MonitorHarness, url: str
) -> None:
    registry = world.start("npm")
    registry.publish("0.1.0")
    world.acknowledge(Label.KEPT)
    world.expect()
    registry.metadata["0.1.0"] = {"dist": registry._manifest("0.1.0", "0.1.0")["dist"] | {"tarball": url}}
    world.expect("critical: *0.1.0* was replaced with unapproved content.")


def test_deeply_nested_metadata_is_a_finding_that_outlasts_the_version(world: MonitorHarness) -> None:
    registry = world.start("npm", "1.0.0")
    world.expect()
    registry.break_listing(Page(b'{"versions": {"6.6.6": ' + b"[" * 200_000 + b"]" * 200_000 + b"}}"))
    world.expect("critical: * is nested too deeply.", "unknown: *")
    registry.overrides.clear()
    world.expect("critical: * is nested too deeply. That content is no longer served.")


def test_an_unexpected_error_at_one_location_hides_no_finding_at_another(
    world: MonitorHarness, monkeypatch: pytest.MonkeyPatch
) -> None:
    npm = world.add_registry("npm")
    pypi = world.add_registry("pypi")
    load = Ledger.load_sightings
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


@pytest.mark.parametrize("remedy", ["undeprecate", "remove", "patch"])
def test_a_deprecated_bad_version_is_critical_once_the_good_version_is_also_deprecated(
    world: MonitorHarness, remedy: str
) -> None:
    registry = world.start("npm", "1.0.0")
    registry.publish("1.0.1")
    world.acknowledge(Label.BAD)
    registry.withdrawn.add("1.0.1")
    world.expect()
    registry.withdrawn.add("1.0.0")
    warning = "warning: The version 1.0.0 * was yanked or deprecated."
    world.expect("critical: The version 1.0.1 * npm can still select it, *", warning)

    if remedy == "undeprecate":
        registry.withdrawn.remove("1.0.0")
        world.expect()
    elif remedy == "remove":
        del registry.builds["1.0.1"]
        world.expect(warning)
    else:
        world.ship(registry, "1.0.2")
        world.expect(warning)


@pytest.mark.parametrize("tag", ["stable", "v2.0.0-rc1"])
def test_a_branch_cannot_take_the_name_of_a_deleted_tag(world: MonitorHarness, tag: str) -> None:
    registry = world.start("git")
    world.approve(registry, "2.0.0-rc1")
    registry.publish(tag, "2.0.0-rc1")
    registry.publish("refs/heads/main", "development")
    world.expect()
    del registry.builds[tag]
    registry.publish(f"refs/heads/{tag}", "malware")
    world.expect(f"critical: The branch {tag} * was not approved.", "warning: * was removed.")


def test_approved_bytes_at_another_host_are_not_approved(world: MonitorHarness) -> None:
    registry = world.start("npm", "1.0.0")
    other = world.add_registry("npm")
    registry.metadata["1.0.0"] = {"dist": other._manifest("1.0.0", "1.0.0")["dist"]}
    world.expect("critical: *1.0.0* differs from the tarball in: download host.")


def test_an_approved_image_that_is_listed_as_bad_is_bad_under_every_tag(world: MonitorHarness) -> None:
    registry = world.start("oci", "1.1.0")
    world.acknowledge(Label.BAD, Status.APPROVED)
    registry.builds = {"latest": "1.1.0"}
    world.expect("critical: The tag latest * is listed as bad, but is still served.")


def test_listing_one_tag_as_bad_causes_no_finding_for_other_tags_of_an_approved_image(
    world: MonitorHarness,
) -> None:
    registry = world.start("oci", "1.1.0")
    registry.publish("9.9.9", "1.1.0")
    world.acknowledge(Label.BAD)
    del registry.builds["9.9.9"]
    world.expect()


def test_a_control_character_that_git_allows_does_not_hide_an_item(world: MonitorHarness) -> None:
    world.start("git", "1.0.0").publish("2\x9b")
    world.expect("critical: * was not approved.")
    assert "\x9b" not in world.run(exit_code=3).out


def test_known_image_tags_are_read_before_new_ones(world: MonitorHarness) -> None:
    registry = world.start("oci", "10.0.0")
    world.expect()
    for letter in "abcdefghijklmnopqrstuvwxyz":
        registry.publish(letter, "10.0.0")
    registry.requests.clear()
    world.expect()
    assert "/v2/widget/manifests/10.0.0" in [path for path, _, _ in registry.requests[:14]]


def test_accept_labels_unapproved_items_as_bad_by_default_even_on_the_first_check(
    world: MonitorHarness,
) -> None:
    world.start("pypi", "1.0.0").publish("6.6.6")
    world.run("--accept --yes", exit_code=0)
    assert list(read_shipped((world.directory / "shipped.txt").read_bytes()).values()) == [Label.BAD]
    world.run("--accept --label kept --yes", exit_code=0)
    assert list(read_shipped((world.directory / "shipped.txt").read_bytes()).values()) == [Label.KEPT]


def test_a_bad_version_that_npm_can_select_is_critical_while_the_good_one_is_on_hold(
    world: MonitorHarness,
) -> None:
    registry = world.start("npm", "1.0.0")
    registry.publish("1.0.1")
    world.acknowledge(Label.BAD)
    world.approve(registry, "1.0.0", "hold")
    registry.withdrawn |= {"1.0.0", "1.0.1"}
    world.expect("critical: The version 1.0.1 * npm can still select it, *")


@pytest.mark.slow
def test_a_deprecated_bad_version_is_critical_only_if_no_good_patch_version_follows(
    world: MonitorHarness,
) -> None:
    registry = world.start("npm", "1.0.0", "1.1.2")
    registry.publish("1.1.1")
    world.acknowledge(Label.BAD)
    registry.withdrawn |= {"1.1.1", "1.1.2"}
    world.expect("warning: *1.1.2*")
    del registry.builds["1.1.2"]
    world.expect("critical: The version 1.1.1 * npm can still select it, *", "warning: *1.1.2*")


def test_a_flood_of_branches_does_not_hide_a_moved_tag(
    world: MonitorHarness, monkeypatch: pytest.MonkeyPatch
) -> None:
    monkeypatch.setattr("signer_agent.monitor.readers.MAX_ITEMS", 5)
    registry = world.start("git", "1.0.0")
    registry.builds = {f"refs/heads/{letter}": "junk" for letter in "abcdefgh"} | {"1.0.0": "malware"}
    world.expect("critical: The tag 1.0.0 *", "unknown: *")


def test_ordinary_branches_cause_no_finding_even_after_a_bad_tag_had_their_name(
    world: MonitorHarness,
) -> None:
    registry = world.start("git", "1.0.0")
    registry.publish("main", "malware")
    world.acknowledge(Label.BAD)
    del registry.builds["main"]
    registry.builds |= {"refs/heads/main": "development", "refs/heads/fix/größe": "development"}
    world.expect()


@pytest.mark.parametrize(
    ("kind", "bad", "new"), [("oci", "1.1.0", "v1.1.0"), ("oci", "1.1.0-alpine", "latest")]
)
def test_a_release_listed_as_bad_stays_critical_after_its_tag_is_renamed(
    world: MonitorHarness, kind: str, bad: str, new: str
) -> None:
    registry = world.start(kind, "1.1.0")
    registry.builds = {bad: "1.1.0"}
    world.acknowledge(Label.BAD, Status.APPROVED)
    listing = registry.listing().body.replace(f'"{bad}"'.encode(), f'"{new}"'.encode())
    registry.builds = {new: "1.1.0"}
    registry.break_listing(Page(listing))
    world.expect(f"critical: *{new}* is listed as bad, but is still served.")


@pytest.mark.parametrize("path", ["mallory/evil.git", "mallory/evil#/-/widget.tgz", "npm/../mallory/evil"])
def test_a_tarball_url_that_names_a_git_repository_on_the_registry_host_changes_the_fingerprint(
    path: str,
) -> None:
    def fingerprint(url: str) -> str:
        manifest = {"name": "widget", "version": "1.0.0", "dist": {"integrity": "sha512-a", "tarball": url}}
        document = json.dumps({"versions": {"1.0.0": manifest}}).encode()
        return next(read_packument(document, "https://git.acme.example/npm")).fingerprint

    honest = fingerprint("https://git.acme.example/npm/widget.tgz")
    assert fingerprint("https://git.acme.example/projects/1/widget/-/widget.tgz") == honest
    assert fingerprint(f"https://git.acme.example/{path}") != honest


def test_two_checks_at_the_same_time_do_not_damage_the_copy_of_the_list(
    world: MonitorHarness, monkeypatch: pytest.MonkeyPatch
) -> None:
    world.start("pypi", "1.0.0").publish("0.9.0")
    world.acknowledge(Label.KEPT)
    paths = []

    def download_during_another_check(digest: str, path: Path, **_: float) -> None:
        paths.append(path)
        if len(paths) == 1:
            world.expect()
        with path.open("ab") as file:
            file.write(world.storage[digest])

    monkeypatch.setattr(world, "download", download_during_another_check)
    world.expect()
    world.expect()
    assert len(paths) == 2


def test_a_registry_cannot_hide_a_version_by_naming_it_like_a_branch(world: MonitorHarness) -> None:
    registry = world.start("npm", "1.0.0")
    registry.builds = {"branch x": "malware", **registry.builds}
    world.expect("critical: *branch x*")


def test_a_latest_tag_that_the_publisher_leaves_alone_causes_no_finding(world: MonitorHarness) -> None:
    registry = world.start("oci", "1.0.0", "1.1.0")
    registry.publish("latest", "1.0.0")
    world.expect()


def test_a_finding_never_repeats_an_image_registrys_own_words(world: MonitorHarness) -> None:
    registry = world.start("oci", "1.0.0")
    registry.break_listing(Page(b'{"errors": [{"message": "Visit evil.example"}]}', status=412))

    output = world.run(exit_code=7).out

    assert "412" in output
    assert "evil.example" not in output
