# SPDX-License-Identifier: Apache-2.0
"""Scenarios in which an approved release is put on hold or permanently revoked."""

from datetime import timedelta

import pytest

from tests.harness.fake_clock import skip_time
from tests.harness.process_org import ProcessOrg

pytestmark = pytest.mark.slow


@pytest.fixture
def acme(team: ProcessOrg) -> ProcessOrg:
    team.create_organization().release("1.0")
    team.publish("widget@1.0")
    return team


def verified(team: ProcessOrg) -> tuple[int, str | None]:
    answer = team.verify("1.0")
    return answer.exit, answer.code


def test_a_hold_needs_two_people_and_ends_by_itself(acme: ProcessOrg) -> None:
    acme.run("bob", "hold widget@1.0 --reason 'We look into a report.' --yes")
    acme.publish("--status")
    assert verified(acme) == (0, None)

    assert (
        "is on hold until"
        in acme.run("carol", "hold widget@1.0 --reason 'We look into a report.' --yes").text
    )
    assert acme.run("alice", "fetch widget@1.0", exit_code=4).code == "release.held"
    acme.publish("--status")
    assert verified(acme) == (4, "release.held")

    skip_time(acme, timedelta(days=3, hours=1))

    assert "its bundle is ready" in acme.run("alice", "wait widget@1.0").text
    acme.publish("--status")
    assert verified(acme) == (0, None)


def test_a_revoked_release_no_longer_verifies_and_no_command_shows_it_as_published(acme: ProcessOrg) -> None:
    status = acme.computer("consumer") / "status.json"
    before = status.read_bytes()
    acme.run("bob", "revoke widget@1.0 --reason 'It deletes the cache.' --yes")
    approved = acme.run("carol", "revoke widget@1.0 --reason 'It deletes the cache.' --yes").text.partition(
        "You approved"
    )[2]
    answers = [
        acme.run("alice", "list"),  # Her agent last saw the release as valid.
        acme.run("alice", "show widget@1.0", exit_code=None),
        acme.run("bob", "wait widget@1.0", exit_code=4),
        acme.run("bob", "fetch widget@1.0", exit_code=4),
    ]
    for screen in (approved, *(result.text for result in answers)):  # D3
        assert "revoked" in screen
        assert "is ready" not in screen

    acme.publish("--status")
    assert verified(acme) == (4, "release.revoked")
    acme.run("consumer", "trust update --status status.json")
    status.write_bytes(before)  # A stale or malicious mirror cannot undo a saved revocation.
    assert verified(acme) == (4, "release.revoked")

    renamed = acme.run("alice", "request widget@1.1 widget-1.0.tar.gz --yes", exit_code=None)
    assert renamed.exit == 4
    assert renamed.code == "release.revoked"
