# SPDX-License-Identifier: Apache-2.0
"""Open requests continue after a policy change, with real agents and a real coordinator."""

import pytest

from tests.harness.process_org import ProcessOrg

pytestmark = pytest.mark.slow


def test_requests_that_a_new_policy_interrupts_are_released_without_a_second_review(team: ProcessOrg) -> None:
    team.create_organization()
    for version in ("1.0", "1.1"):
        team.run("alice", f"request widget@{version} {team.build(version)} --reason Faster. --yes")
        team.run("bob", f"approve widget@{version} --yes")
    proposal = team.run("alice", "policy edit --renew --yes --json").json["proposal"]
    adopted = team.run("bob", f"policy sign {proposal} --yes").text

    team.run("alice", "request --reapprove --yes")
    team.run("bob", "approve --reapprove --yes")
    for version in ("1.0", "1.1"):
        assert team.record(version)["verdict"]["state"] == "waiting"
        team.run("carol", f"approve widget@{version} --yes")
        team.publish(f"widget@{version}")
        assert team.verify(version).exit == 0
    assert "2 interrupted requests can be resumed" in adopted
    assert "Ask alice to run: quorumseal request --reapprove" in adopted
    assert "quorumseal approve --reapprove" in adopted
