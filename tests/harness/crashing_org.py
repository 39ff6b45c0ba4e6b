# SPDX-License-Identifier: Apache-2.0
"""Kills the processes of a ``ThresholdOrg`` at seeded random moments.

``crash_probe`` explains how a kill reaches its moment. Where each kill really landed is decided afterward,
from the files and messages that it left behind.
"""

import json
import re
import signal
import subprocess
import sys
from collections import Counter
from collections.abc import Iterator
from contextlib import contextmanager
from pathlib import Path
from random import Random
from typing import Any, Final

import pytest

from tests.harness import crash_probe
from tests.harness.process_org import OPERATOR, CommandResult, ProcessOrg
from tests.harness.suggested_commands import find_commands
from tests.harness.threshold_org import PASSPHRASE, ThresholdOrg

SEED: Final = 9591
COMMAND = "command"
AGENT = "agent"
COORDINATOR = "coordinator"
MAX_CALLS: Final = {
    "write backup": 10,
    "write share": 10,
    "write acceptance": 10,
    "write signatures": 40,
    "receive round 1": 2000,
    "send commitments": 200,
    "receive round 2": 2000,
    "send shares": 200,
    "collect commitments": 200,
    "collect shares": 20_000,
}
"""The most calls from each event until the kill. After the start of a write, only file calls count."""
OF_COORDINATOR: Final = ("collect commitments", "collect shares", "write signatures")
WINDOW_AFTER: Final = {
    "receive round 1": "in round 1",
    "send commitments": "between the rounds",
    "collect commitments": "between the rounds",
    "receive round 2": "between the rounds",
    "send shares": "after round 2",
    "collect shares": "after round 2",
    "write signatures": "next to write signatures",
}
"""Where a process is after its last recorded event. Between the rounds, the holders have unused nonces."""


class CrashingOrg(ThresholdOrg):
    """An organization whose holders and coordinator run under the probe."""

    def __init__(self, team: ProcessOrg, directory: Path) -> None:
        super().__init__(team)
        self.random = Random(SEED)
        self.landings = Counter[str]()
        self.printed: dict[tuple[str, str], set[str]] = {}
        """Every share line that any command has printed, by holder and product."""
        self._directory = directory
        (directory / crash_probe.RECORDS).touch()
        team.stop()
        self._serve()

    @property
    def records(self) -> list[dict[str, Any]]:
        return crash_probe.read_records(self._directory)

    def last_event_on(self, computer: str) -> str:
        """Return the last thing that the killed server on this computer did."""
        events = [record["event"] for record in self.records if record["computer"] == computer]
        return str([event for event in events if event != "kill"][-1])

    def start(self, name: str) -> None:
        with self._probing():
            super().start(name)

    def _serve(self) -> None:
        with self._probing():
            self._coordinator = self.team.serve()

    @contextmanager
    def _probing(self) -> Iterator[None]:
        self.team.launcher = [sys.executable, "-P", crash_probe.__file__, str(self._directory)]
        yield
        self.team.launcher = []

    def _plan(self, computer: str, event: str, victim: subprocess.Popen[str] | None) -> None:
        calls = self.random.randrange(MAX_CALLS[event])
        plan = {"computer": computer, "event": event, "calls": calls, "pid": victim and victim.pid}
        (self._directory / "draft").write_text(json.dumps(plan))
        (self._directory / "draft").rename(self._directory / crash_probe.PLAN)

    def _wait_for_kill(self, process: subprocess.Popen[str]) -> CommandResult:
        return self.team.finish(process, exit_code=-signal.SIGKILL)

    def crash_command(self, name: str, line: str, victim: str, event: str) -> CommandResult:
        """Run a holder's command, kill the victim during a write, and restart a server that was killed."""
        server = {COMMAND: None, AGENT: self.agents.get(name), COORDINATOR: self._coordinator}[victim]
        drafts = {*self.team.computer(name).rglob("*.draft")}
        self._plan(name, event, server)
        with self._probing():
            command = self.team.spawn(name, line)
        result = self._wait_for_kill(server or command)
        if server:
            if victim == COORDINATOR:
                self._serve()
            else:
                self.start(name)
            self.landings[f"{victim}: while a holder writes a file"] += 1
            return self.team.finish(command)
        written = [record["event"] for record in self.records if record["pid"] == command.pid][-2]
        is_inside = {*self.team.computer(name).rglob("*.draft")} - drafts
        landing = "inside" if is_inside else "next to"
        self.landings[f"command: {landing} {written}"] += 1
        return result

    @contextmanager
    def crashing_signature(self, name: str, victim: str, event: str) -> Iterator[None]:
        """Kill the victim during the signature that the block causes. The caller restarts an agent."""
        is_own = (victim == COORDINATOR) == (event in OF_COORDINATOR)
        drafts = {*self.published("").glob("*.draft")}
        self._plan(
            OPERATOR if event in OF_COORDINATOR else name, event, None if is_own else self._coordinator
        )
        yield
        self._wait_for_kill(self._coordinator if victim == COORDINATOR else self.agents.pop(name))
        last = self.last_event_on(OPERATOR if victim == COORDINATOR else name)
        is_inside = victim == COORDINATOR and {*self.published("").glob("*.draft")} - drafts
        landing = "inside write signatures" if is_inside else WINDOW_AFTER[last]
        self.landings[f"{victim}: {landing}"] += 1
        if victim == COORDINATOR:
            self._serve()

    def follow(self, name: str, product: str, result: CommandResult, line: str) -> str:
        """Repeat an interrupted ``share``, follow its screens to the share's line, and return that line."""
        printed = self.printed.setdefault((name, product), set())
        printed.update(re.findall(rf"{name}:\S+", result.out))
        for _ in ("the same command", "the command that it suggests"):
            result = self.team.run(name, f"{line} {PASSPHRASE}", exit_code=None)
            if found := re.findall(rf"{name}:\S+", result.out):
                printed.update(found)
                return str(found[0])
            line = [*find_commands(result.out + result.err)][-1][0]
        pytest.fail(f"The screens did not lead to the share's line: {result.text}")
