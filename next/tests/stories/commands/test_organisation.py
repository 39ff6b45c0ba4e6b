# SPDX-License-Identifier: Apache-2.0
"""People come and go, the policy is renewed, and a laptop is stolen."""

import re
import tomllib
from datetime import UTC, datetime, timedelta

import pytest

from tests.stage.team import OPERATOR, Team

pytestmark = [pytest.mark.slow, pytest.mark.timeout(400)]

PLAIN = "--new-key --no-passphrase --no-at-login --yes"


def test_a_newcomer_takes_a_leavers_place_and_consumers_keep_their_trust_file(team: Team) -> None:
    team.found().release("1.0")
    line = team.run(OPERATOR, "coordinator invite dave --json").json["invitation"]
    joined = team.run("dave", f"join {line} {PLAIN} --json").json
    assert team.run("dave", f"start widget@1.1 {team.build('1.1')} --yes", ends=3).code == "key.unlisted"
    assert joined["key"] in team.run("alice", "policy edit --add dave=release --yes").text
    assert team.run("bob", "policy sign --yes --json").json["adopted"]
    team.release("1.1", approvers="bob dave")

    team.run("alice", "policy edit --remove dave --yes")
    signed = team.run("carol", "policy sign --yes --json").json
    assert (signed["adopted"], signed["void"]) == (True, [])
    team.release("1.2", approvers="bob")
    assert team.run("dave", "approve widget@1.2 --yes", ends=3).code == "caller.unknown"
    team.run("carol", "approve widget@1.2 --yes")
    for version in ("1.2", "1.1", "1.0"):
        team.publish(f"widget@{version}")
        assert team.verify(version).exit == 0
    people = team.run("alice", "audit ask people --json").json["rows"]
    assert [each["name"] for each in people if each["until"]] == ["dave"]


def test_members_are_told_of_a_policys_near_end_and_renew_it_for_a_year(team: Team) -> None:
    soon = datetime.now(UTC).date() + timedelta(days=10)
    rules = team.found().run("alice", "policy show --toml").out
    (team.machine("alice") / "policy.toml").write_text(
        re.sub(r"(?m)^expires = .*", f"expires = {soon}", rules)
    )
    team.run("alice", "policy edit policy.toml --yes")
    team.run("bob", "policy sign --yes")
    assert "quorumseal policy edit --renew" in team.run("carol", "doctor", ends=None).text

    team.run("carol", "policy edit --renew --yes")
    assert team.run("bob", "policy sign --yes --json").json["adopted"]
    renewed = tomllib.loads(team.run("alice", "policy show --toml").out)
    assert renewed["expires"] > soon + timedelta(days=350)
    team.release("1.0")
    team.publish("widget@1.0")
    assert team.verify("1.0").exit == 0


def test_a_stolen_laptop_takes_seven_commands_and_the_audit_says_whose_it_was(team: Team) -> None:
    team.found().release("1.0")
    theft = datetime.now(UTC).isoformat()
    for version in ("1.1", "1.2"):
        team.release(version)
    for version in ("1.0", "1.1", "1.2"):
        team.publish(f"widget@{version}")

    team.run("alice", "key block carol --why 'Left on a train' --yes")
    line = team.run("bob", "key block carol --yes --json").json["invitation"]
    assert "waits for bob;" in team.run("alice", "revoke widget@1.2 --why 'In doubt' --yes").text
    team.run("bob", "approve widget@1.2 --yes")
    team.run("carol-new", f"join {line} {PLAIN}")
    team.run("alice", f"policy sign --since {theft} --yes")
    signed = team.run("bob", "policy sign --yes --json").json
    assert (signed["adopted"], signed["void"]) == (True, ["widget@1.1"])

    assert team.run("carol", "hold widget@1.0 --why Mine --yes", ends=3).code == "caller.unknown"
    team.publish("--status")
    assert team.verify("1.1").code == "release.revoked_key"
    team.run("alice", "start --again --yes")
    team.build("1.1")  # for the new laptop
    for name in ("bob", "carol-new"):
        team.run(name, "approve --again --yes")
    team.publish("widget@1.1")
    assert [team.verify(each).exit for each in ("1.0", "1.1", "1.2")] == [0, 0, 4]

    found = team.run("bob", "audit check --json", ends=3).json["to_explain"]
    [lost] = found["keys"]
    assert (lost["owner"], lost["blockers"], lost["why"]) == ("carol", ["alice", "bob"], "Left on a train")
    assert (lost["rested_on_it"], lost["approved_again"]) == (["widget@1.1", "widget@1.2"], ["widget@1.1"])
    assert (lost["still_void"], found["breaches"]) == ([], [])
    rows = team.run("bob", "audit ask signed carol --json").json["rows"]
    assert [(each["release"], each["key"] in lost["keys"]) for each in rows if each["release"]] == [
        ("widget@1.0", True),
        ("widget@1.1", True),
        ("widget@1.2", True),
        ("widget@1.1", False),
    ]
