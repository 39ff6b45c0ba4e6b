# SPDX-License-Identifier: Apache-2.0
"""Tests an auditor who uses their own agent, with a real coordinator process."""

import pytest

from tests.harness.process_org import OPERATOR, ProcessOrg


@pytest.mark.slow
def test_an_auditor_can_check_and_export_the_log_with_their_own_agent(team: ProcessOrg) -> None:
    team.create_organization().release("1.0")
    line = team.run(OPERATOR, "coordinator invite olga --auditor --json").json["invitation"]
    code = team.run("alice", "policy show --json").json["code"]
    team.run("olga", f"join {line} --code '{code}' --yes")
    checked = team.run("olga", "audit check --json").json
    assert checked["done"] is True
    assert checked["releases"] == 1

    team.run("olga", "audit export pack")
    team.stop()
    assert "could not update its copy of the log" in team.run("olga", "audit check", exit_code=7).text
    team.run("consumer", f"audit check {team.computer('olga') / 'pack'} --trust trust.json")
