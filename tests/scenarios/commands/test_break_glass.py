# SPDX-License-Identifier: Apache-2.0
"""Break-glass releases by two of three signers, with the default veto window and three-day validity."""

from datetime import timedelta
from typing import Final

import pytest

from tests.harness.fake_clock import skip_time
from tests.harness.process_org import ProcessOrg

pytestmark = pytest.mark.slow

PAST_THE_WINDOW: Final = timedelta(minutes=11)
PAST_ITS_END: Final = timedelta(days=3, hours=1)


def break_glass(team: ProcessOrg, version: str) -> None:
    line = f"break-glass widget@{version} {team.build(version)} --reason 'Logins fail.' --yes"
    team.run("alice", line)
    assert "If no one vetoes it" in team.run("bob", line).text


def test_a_break_glass_release_is_published_unless_vetoed_and_expires_unless_ratified(
    team: ProcessOrg,
) -> None:
    break_glass(team.create_organization(), "1.0")
    team.run("carol", "reject widget@1.0 --reason 'It makes it worse.' --yes")
    break_glass(team, "1.1")
    assert team.run("alice", "fetch widget@1.1", exit_code=5).code == "release.waiting"

    skip_time(team, PAST_THE_WINDOW)

    assert (
        "as a break-glass release, and its bundle is ready"
        in team.run("alice", "wait widget@1.1", exit_code=6).text
    )
    assert "rejected by carol" in team.run("alice", "fetch widget@1.0", exit_code=3).text
    team.publish("widget@1.1")
    refused = team.verify("1.1")
    allowed = team.verify("1.1", "--allow-break-glass --json")
    assert refused.exit == 6
    assert refused.code == "release.provisional"
    assert allowed.exit == 0
    assert allowed.json["provisional"] is True

    skip_time(team, PAST_ITS_END)

    lapsed = team.verify("1.1", "--allow-break-glass")  # This uses only the earlier downloads.
    assert lapsed.exit == 4
    assert lapsed.code == "release.lapsed"
    # The regular request's deadline is later, so "wait" still has a request to wait for.
    waited = team.run("alice", "wait widget@1.1 --timeout 0", exit_code=4)
    assert "its break-glass approval expired" in waited.text
    again = f"break-glass widget@1.2 {team.build('1.2')} --reason 'Logins fail again.' --yes"
    assert "quorumseal report widget@1.1" in team.run("alice", again, exit_code=3).text
    team.run("alice", "report widget@1.1 --reason 'A certificate had expired.' --yes")
    team.run("alice", again)


def test_a_ratified_break_glass_release_verifies_as_fully_approved(team: ProcessOrg) -> None:
    break_glass(team.create_organization(), "1.0")
    skip_time(team, PAST_THE_WINDOW)
    owed = team.run("alice", "wait widget@1.0 --json", exit_code=6).json["record"]["next_steps"]
    assert {step["action"] for step in owed} == {"report", "decide"}
    team.publish("widget@1.0")

    team.run("bob", "report widget@1.0 --reason 'A certificate had expired.' --yes")
    team.run("alice", "approve widget@1.0 --yes")  # With --yes, break-glass approved only the emergency.
    verdict = team.run("bob", "approve widget@1.0 --yes --json").json["record"]["verdict"]
    assert verdict["validity"] == "provisional"
    assert "A certificate had expired." in team.run("carol", "approve widget@1.0 --yes").text

    skip_time(team, PAST_ITS_END)

    record = team.run("alice", "wait widget@1.0 --json").json["record"]
    assert record["verdict"]["validity"] == "good"
    assert record["next_steps"] == []
    team.publish("widget@1.0")  # The expired break-glass bundle is still in the directory.
    verified = team.verify("1.0", "--json")
    assert verified.exit == 0
    assert verified.json["provisional"] is False
    assert verified.json["approvals"]["release"] == ["carol"]
