# SPDX-License-Identifier: Apache-2.0
"""By hand, a rebuilder's administrator can accept a warning, but never a missing or differing build."""

import pytest

from tests.harness.process_org import ProcessOrg
from tests.signer_agent.inspection.archives import widget_archive

pytestmark = pytest.mark.slow

ACCEPT = "--yes --accept-warnings files-missing"
COMMIT = "c" * 40


def add_rebuilder(team: ProcessOrg) -> None:
    invitation = team.invite("add rebuilder rebuilders --machine")
    reply = team.join("rebuilder", invitation).reply
    team.run("alice", f"team add rebuilder rebuilders --machine --key {reply} --yes")
    team.sign_proposal("bob")

    policy = team.run("alice", "policy show --toml").out
    policy = policy.replace("release = 1, security = 1 }", "release = 1, security = 1, rebuilders = 1 }", 1)
    (team.computer("alice") / "policy.toml").write_text(policy)
    team.run("alice", "policy edit policy.toml --yes")
    team.sign_proposal("bob")

    settings = team.computer("rebuilder") / ".quorumseal/agent.toml"
    settings.write_text(f'artifacts = "builds"\napprove_matching = true\n{settings.read_text()}')


def test_a_rebuilder_approves_by_hand_only_its_own_matching_build(team: ProcessOrg) -> None:
    add_rebuilder(team.create_organization())
    team.release("1.0")  # This also puts the requester's file in the rebuilder's current directory.
    builds = team.computer("rebuilder") / ".quorumseal/builds"

    waiting = team.run("rebuilder", "agent run --once").text
    assert "Waiting for the build of widget 1.0" in waiting
    assert "quorumseal approve" not in waiting

    assert (
        "lacks widget-1.0.tar.gz" in team.run("rebuilder", f"approve widget@1.0 {ACCEPT}", exit_code=3).text
    )
    for more in "widget-1.0.tar.gz", "--no-layers":
        team.run("rebuilder", f"approve widget@1.0 {more} {ACCEPT}", exit_code=2)

    built = builds / "widget@1.0/widget-1.0.tar.gz"
    built.parent.mkdir(parents=True)
    built.write_bytes(widget_archive("another build\n"))
    assert "differs" in team.run("rebuilder", f"approve widget@1.0 {ACCEPT}", exit_code=3).text
    assert team.state("1.0") == "waiting"

    built.write_bytes(widget_archive("widget 1.0\n"))
    (builds / "commits").mkdir()
    (builds / "commits/widget@1.0").write_text(COMMIT)
    team.run("rebuilder", "approve widget@1.0 --yes")
    findings = {shared["finding"]["code"]: shared for shared in team.record("1.0")["findings"]}
    assert findings["rebuilt"]["signed_by"] == ["rebuilder"]
    assert findings["rebuilt"]["finding"]["details"] == [COMMIT]
