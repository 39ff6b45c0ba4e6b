# SPDX-License-Identifier: Apache-2.0
"""The same commands over gRPC, as processes."""

import pytest

from tests.stage.team import Team


@pytest.mark.slow
def test_a_release_is_waited_for_fetched_verified_and_revoked(team: Team) -> None:
    team.found()
    team.run("alice", f"start widget@1.0 {team.build('1.0')} --why First --yes")
    waiting = team.spawn("alice", "wait widget@1.0")
    team.run("bob", "approve widget@1.0 --yes")
    assert "is published" in team.run("carol", "approve widget@1.0 --yes").out
    team.finish(waiting)
    team.run("bob", team.run("bob", "fetch widget@1.0").out.rpartition("quorumseal ")[2])

    team.run("alice", "revoke widget@1.0 --why Bad --yes")
    team.run("carol", "approve widget@1.0 --yes")
    team.run("bob", "fetch --status")
    team.run("bob", "verify widget-1.0.tar.gz --trust .quorumseal/trust.json", ends=4)
