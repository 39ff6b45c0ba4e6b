# SPDX-License-Identifier: Apache-2.0
"""Tests that the coordinator reports a stopped holder without any release, but does not report a restart."""

import pytest

from quorumseal.frozen import replace
from tests.harness.three_role_org import HOLDERS
from tests.release_key.threshold.harness import CoordinatorHarness, HolderHarness

pytestmark = pytest.mark.slow


def test_a_holder_is_reported_once_it_is_absent_for_longer_than_a_restart_and_until_it_returns(
    site: HolderHarness, coordinator: CoordinatorHarness
) -> None:
    coordinator.work()
    coordinator.stop("sec-1")
    coordinator.work(after_seconds=19)
    assert coordinator.errors == {}

    coordinator.work(after_seconds=2)
    assert coordinator.awaited("widget") == {"sec-1": "not-running"}
    doctor = site.cli.run("alice", "doctor").text
    assert "the key for widget is waiting for the key share holder sec-1 (not running)" in doctor

    coordinator.start("sec-1")
    coordinator.work(after_seconds=1)
    assert coordinator.errors == {}


@pytest.mark.parametrize("is_takeover", [False, True])
def test_holders_have_time_to_reconnect_after_a_restart_or_a_takeover(
    site: HolderHarness, coordinator: CoordinatorHarness, is_takeover: bool
) -> None:
    coordinator.work()
    coordinator.stop(*HOLDERS)
    coordinator.restart()
    if is_takeover:
        coordinator.is_serving = False
        coordinator.work(after_seconds=3600)
        coordinator.is_serving = True

    coordinator.work(after_seconds=19)
    assert coordinator.errors == {}
    assert "key share holder" not in site.cli.run("alice", "doctor").text

    coordinator.start("eng-1", "rel-1")
    coordinator.work(after_seconds=2)
    assert coordinator.awaited("widget") == {"sec-1": "not-running"}


def test_a_holder_that_the_policy_no_longer_lists_is_reported_at_once(
    site: HolderHarness, coordinator: CoordinatorHarness
) -> None:
    coordinator.work()
    others = tuple(agent for agent in site.org.settings.agents if agent.name != "sec-1")
    site.org.change_settings(agents=others)

    coordinator.work(after_seconds=1)

    assert coordinator.awaited("widget") == {"sec-1": "unlisted"}


def test_a_stopped_holder_does_not_hide_who_has_not_accepted_a_new_key(
    site: HolderHarness, coordinator: CoordinatorHarness
) -> None:
    coordinator.work()
    coordinator.stop("sec-1")
    coordinator.work()
    site.create_key()
    site.accept("eng-1")

    coordinator.work()

    assert coordinator.awaited("widget") == {"rel-1": "key-not-accepted", "sec-1": "not-running"}


def test_removing_the_key_ends_the_report(site: HolderHarness, coordinator: CoordinatorHarness) -> None:
    coordinator.work()
    coordinator.stop("sec-1")
    coordinator.work()
    assert coordinator.errors

    site.org.change(release_keys=(), notes=replace(site.org.settings, threshold_keys=None).to_json())
    coordinator.work()

    assert coordinator.errors == {}
