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


def test_a_tag_that_lags_behind_a_branch_is_critical_until_the_branch_is_gone(world: MonitorHarness) -> None:
    registry = world.start("git", "1.0", "1.0.1")
    world.expect()
    registry.publish("refs/heads/1.0", "1.0.1")
    world.expect("critical: The tag 1.0 of * was moved back to an earlier release.")

    del registry.builds["refs/heads/1.0"]

    world.expect("warning: The branch 1.0 of * was removed.")


def test_a_kept_branch_may_have_the_name_and_commit_of_a_kept_tag(world: MonitorHarness) -> None:
    registry = world.start("git")
    for name in "v1", "refs/heads/v1":
        registry.publish(name, "1.0")
        world.acknowledge(Label.KEPT)

    world.expect()
