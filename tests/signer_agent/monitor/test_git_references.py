# SPDX-License-Identifier: Apache-2.0
"""Tests that someone with push access cannot make another Git reference stand in for a tag or a commit."""

import pytest

from quorumseal.statements.shipped_list import Label
from tests.signer_agent.monitor.fake_world import MonitorHarness

pytestmark = pytest.mark.slow

COMMIT = "ab" * 20


@pytest.mark.parametrize(("original", "shadow"), [("v1", "refs/heads/v1"), ("refs/heads/v1", "v1")])
def test_a_tag_or_branch_cannot_shadow_the_other_with_an_earlier_release(
    world: MonitorHarness, original: str, shadow: str
) -> None:
    registry = world.start("git", "1.0", "1.1")
    registry.publish(original, "1.1")
    world.expect()

    registry.publish(shadow, "1.0")

    world.expect("critical: The * v1 of * was moved back to an earlier release.")


@pytest.mark.parametrize(
    ("reference", "subject"),
    [
        ("refs/heads/refs/tags/1.0", "branch refs/tags/1.0"),
        ("refs/heads/tags/1.0", "branch tags/1.0"),
        (f"refs/heads/{COMMIT}", f"branch {COMMIT}"),
        ("refs/tags/refs/tags/1.0", "tag refs/tags/1.0"),
        ("refs/1.0", "reference refs/1.0"),
        ("refs/channel/stable", "reference refs/channel/stable"),
        ("refs/remotes/1.0", "reference refs/remotes/1.0"),
        ("refs/remotes/1.0/HEAD", "reference refs/remotes/1.0/HEAD"),
        ("refs/refs/tags/1.0", "reference refs/refs/tags/1.0"),
        (f"refs/replace/{COMMIT}", f"reference refs/replace/{COMMIT}"),
    ],
)
def test_a_reference_that_git_can_take_for_another_is_critical(
    world: MonitorHarness, reference: str, subject: str
) -> None:
    registry = world.start("git", "1.0", tags_start_requests=True)
    registry.publish("channel/stable", "1.0")
    world.expect()

    registry.publish(reference, "malware")

    world.expect(f"critical: The {subject} of * was not approved.")


def test_ordinary_references_cause_no_finding(world: MonitorHarness, monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.setattr("signer_agent.monitor.readers.MAX_ITEMS", 5)
    registry = world.start("git", "1.0")
    for name in "notes/commits", "remotes/origin/HEAD", "heads/replace/parser":
        registry.publish(f"refs/{name}", "development")
    for number in range(10):
        registry.publish(f"refs/pull/{number}/head", "development")

    world.expect()


def test_a_tag_with_the_name_of_a_kept_branch_is_not_taken_for_a_request(world: MonitorHarness) -> None:
    registry = world.start("git", "2.0", tags_start_requests=True)
    registry.publish("refs/heads/v1", "1.0")
    world.acknowledge(Label.KEPT)

    registry.publish("v1", "malware")

    world.expect("critical: The tag v1 of * was not approved.")


def test_the_tag_of_a_release_may_lag_behind_a_maintenance_branch(world: MonitorHarness) -> None:
    registry = world.start("git", "1.0", "1.0.1")

    registry.publish("refs/heads/1.0", "1.0.1")

    world.expect()


def test_a_branch_that_was_planted_earlier_cannot_replace_a_newer_tag(world: MonitorHarness) -> None:
    registry = world.start("git", "1.0")
    registry.publish("refs/heads/v1", "1.0")
    world.expect()
    world.ship(registry, "1.1")
    registry.publish("v1", "1.1")
    world.check()

    del registry.builds["v1"]

    world.expect("critical: The branch v1 of * was moved back *", "warning: The tag v1 of * was removed.")


@pytest.mark.parametrize("name", ["HEAD", "main\u00a0", "main\ufeff", "main\ufffd"])
def test_a_name_that_npm_misreads_is_critical_even_on_an_approved_commit(
    world: MonitorHarness, name: str
) -> None:
    registry = world.start("git", "1.0")

    registry.publish(f"refs/heads/{name}", "1.0")

    world.expect("critical: The branch * can stand in for another reference or a commit.")


@pytest.mark.parametrize("name", ["café", "a" * 301], ids=["not ASCII", "long"])
def test_a_tag_whose_name_must_be_escaped_does_not_hide_a_branch(world: MonitorHarness, name: str) -> None:
    registry = world.start("git", "1.0")
    registry.publish(name, "1.0")

    registry.publish(f"refs/heads/{name}", "malware")

    world.expect("critical: The branch * was not approved.")


def test_a_kept_branch_may_have_the_name_and_commit_of_a_kept_tag(world: MonitorHarness) -> None:
    registry = world.start("git")
    for name in "v1", "refs/heads/v1":
        registry.publish(name, "1.0")
        world.acknowledge(Label.KEPT)

    world.expect()
