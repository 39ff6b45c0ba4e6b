# SPDX-License-Identifier: Apache-2.0
import plistlib
import sys
from pathlib import Path

import pytest

from signer_agent.home.autostart import can_start_at_login, start_at_login, write_unit
from signer_agent.home.home import AgentHome
from tests.harness.agents import code_of


@pytest.fixture
def calls(tmp_path: Path, monkeypatch: pytest.MonkeyPatch) -> Path:
    """Install fake systemctl and launchctl programs that only record their arguments."""
    for name in "systemctl", "launchctl":
        (tmp_path / name).write_text(f'#!/bin/sh\necho "$@" >> {tmp_path}/calls\n')
        (tmp_path / name).chmod(0o700)
    monkeypatch.setenv("PATH", str(tmp_path))
    monkeypatch.setenv("HOME", str(tmp_path))
    monkeypatch.delenv("XDG_CONFIG_HOME", raising=False)
    return tmp_path / "calls"


def test_each_agent_home_gets_its_own_enabled_and_started_systemd_unit(tmp_path: Path, calls: Path) -> None:
    unit = start_at_login(AgentHome(tmp_path / "home"))
    assert unit.parent == tmp_path / ".config/systemd/user"
    assert f'"agent" "run" "--home" "{tmp_path}/home"\n' in unit.read_text()
    assert calls.read_text().splitlines()[1:] == [f"--user enable {unit.name}", f"--user restart {unit.name}"]
    assert start_at_login(AgentHome(tmp_path / "other")) != unit


def test_special_characters_in_a_path_are_escaped_in_the_systemd_unit() -> None:
    unit = write_unit(['/a b/%h/$X"\nExecStop=\\'])
    assert rb'ExecStart="/a b/%%h/$$X\x22\x0aExecStop=\x5c"' in unit.splitlines()


def test_autostart_on_macos_installs_a_launch_agent(
    tmp_path: Path, calls: Path, monkeypatch: pytest.MonkeyPatch
) -> None:
    monkeypatch.setattr(sys, "platform", "darwin")
    file = start_at_login(AgentHome(tmp_path))
    assert plistlib.loads(file.read_bytes())["ProgramArguments"][-4:] == [
        "agent",
        "run",
        "--home",
        str(tmp_path),
    ]
    assert calls.read_text().endswith(f" {tmp_path}/Library/LaunchAgents/{file.name}\n")


@pytest.mark.usefixtures("calls")
def test_autostart_is_unavailable_without_a_service_manager(tmp_path: Path) -> None:
    assert can_start_at_login()
    (tmp_path / "systemctl").unlink()
    assert not can_start_at_login()
    assert code_of(lambda: start_at_login(AgentHome(tmp_path))) == "agent.login"
