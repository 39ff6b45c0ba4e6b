# SPDX-License-Identifier: Apache-2.0
"""Tests which deadlines, deliveries, and revoked keys leave work to do."""

from quorumseal.record.steps.approved_release import list_emergency_targets
from quorumseal.record.unfinished import find_unfinished_versions
from quorumseal.statements.notes import Extension
from tests.harness.documents import DAY, MINUTE, revoked_keys
from tests.harness.in_memory_org import InMemoryOrg
from tests.kernel.results import OK
from tests.rules.delivery_helpers import publish, publishing_org, report, status


def test_an_interrupted_version_is_dropped_at_its_deadline_even_if_the_log_is_silent() -> None:
    org = InMemoryOrg()
    org.submit_request()
    org.change()
    deadline = org.now + 3 * DAY

    assert find_unfinished_versions(org.state, org.store, at=deadline - MINUTE) == [("widget", "1.0")]
    assert find_unfinished_versions(org.state, org.store, at=deadline) == []


def test_a_go_ahead_does_not_count_as_a_delivery() -> None:
    org = publishing_org(manual=True)
    release = org.release()
    report(org, release, "started delivered", by="deployer", target="site")
    assert publish(org, release) == OK

    assert find_unfinished_versions(org.state, org.store, at=org.now) == [("widget", "1.0")]


def test_the_delivery_of_a_regular_release_leaves_no_temporary_bundle() -> None:
    org = publishing_org()
    release = org.release()
    assert report(org, release, "started delivered") == OK

    assert list_emergency_targets([org.ceremony_state_of(release)]) == ()


def test_later_releases_are_examined_if_a_revoked_key_is_still_listed_for_an_agent() -> None:
    org = InMemoryOrg()
    org.change_by_newer_version(revoked_keys=revoked_keys("dan/witness"))
    org.release()

    assert find_unfinished_versions(org.state, org.store, at=org.now) == [("widget", "1.0")]


def test_an_extension_does_not_count_as_an_attempt_to_deliver() -> None:
    org = publishing_org()
    release = org.submit_request()
    org.declare(Extension, "rita", request=release.digest, deadline=org.now + 4 * DAY)
    org.approve(release)
    org.cosign_checkpoint()

    assert status(org, release) == "pending due"
