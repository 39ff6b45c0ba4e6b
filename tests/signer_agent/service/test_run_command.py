# SPDX-License-Identifier: Apache-2.0
"""Tests ``agent run`` as a separate process, with a real coordinator."""

import subprocess

import pytest

from tests.harness.process_org import ProcessOrg


def read_until(process: subprocess.Popen[str], words: str) -> None:
    assert process.stdout is not None
    assert any(words in line for line in process.stdout)


@pytest.mark.slow
def test_agent_run_needs_no_signing_key_survives_an_outage_and_exits_on_sigterm(team: ProcessOrg) -> None:
    team.create_organization()
    for file in (team.computer("carol") / ".quorumseal").glob("*.key"):
        if file.name != "agent.key":
            file.unlink()
    running = team.spawn("carol", "agent run", stderr=subprocess.STDOUT)
    read_until(running, "is following the log")
    assert team.run("carol", "agent run", exit_code=3).code == "agent.running"

    team.stop()
    read_until(running, "[coordinator.unreachable]")
    team.serve()
    team.run("alice", f"request widget@1.0 {team.build('1.0')} --yes")
    read_until(running, "quorumseal approve widget@1.0")
    assert team.run("carol", "agent run --once --json").json == {"done": True}
    running.terminate()
    team.finish(running)
