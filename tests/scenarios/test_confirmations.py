# SPDX-License-Identifier: Apache-2.0
"""Tests with real processes that running agents confirm vetoes, revocations, and policies."""

import pytest

from tests.harness.process_org import ProcessOrg

pytestmark = pytest.mark.slow


def test_running_agents_confirm_a_policy_a_veto_and_a_revocation(team: ProcessOrg) -> None:
    team.create_organization().add_publisher()
    team.release("1.0")
    for name in "alice", "bob", "publisher":
        team.spawn(name, "agent run")
    team.run("carol", "wait --confirmed")

    team.run("alice", f"request widget@1.1 {team.build('1.1')} --yes")
    # On a busy computer, the agents may need more than the five seconds for which a command waits.
    team.run("carol", "reject widget@1.1 --reason Malware. --yes", exit_code=None)
    team.run("carol", "wait --confirmed")
    assert "unconfirmed" not in team.run("carol", "show widget@1.1 --json").json

    team.run("alice", "revoke widget@1.0 --reason Broken. --yes")
    team.run("carol", "revoke widget@1.0 --reason Broken. --yes", exit_code=None)
    team.run("carol", "wait --confirmed")
    assert "unconfirmed" not in team.run("carol", "show widget@1.0 --json").json
    assert "no rule violations" in team.run("carol", "audit check", exit_code=None).text
