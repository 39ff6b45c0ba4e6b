# SPDX-License-Identifier: Apache-2.0
"""Tests with real processes that a running publisher confirms policies and revocations."""

from pathlib import Path

import pytest

from tests.harness.process_org import open_process_org

pytestmark = pytest.mark.slow


def test_a_running_publisher_confirms_a_policy_and_a_revocation(tmp_path: Path) -> None:
    with open_process_org(tmp_path) as team:
        team.create_organization().add_publisher()
        team.run("publisher", "agent run --once")
        team.release("1.0")
        team.run("alice", "policy edit --renew --yes")
        assert 'The publisher "publisher" has not confirmed this change yet' in team.sign_proposal("bob").text

        agent = team.spawn("publisher", "agent run")
        assert agent.stdout is not None
        assert "is following the log" in agent.stdout.readline()
        team.run("alice", "revoke widget@1.0 --reason Broken. --yes")
        assert team.run("bob", "approve widget@1.0 --yes --json").json["unconfirmed"] == []
        team.run("alice", "policy edit --renew --yes")
        assert 'The publisher "publisher" has confirmed this change' in team.sign_proposal("bob").text
        assert "no rule violations" in team.run("carol", "audit check", exit_code=None).text
