# SPDX-License-Identifier: Apache-2.0
"""Runs an auditor's real agent as a monitor, with a webhook receiver."""

import json
import os
import signal
from base64 import b64encode
from collections.abc import Iterator, Sequence
from contextlib import contextmanager
from dataclasses import dataclass, field
from pathlib import Path
from threading import Event
from typing import Any, Final

from tests.harness.process_org import OPERATOR, ProcessOrg
from tests.harness.waiting import eventually, wait_for_event
from tests.harness.web import QuietHandler, http_server
from tests.signer_agent.publisher.harness import run_program

AUDITOR: Final = "olga"
CRITICAL = "critical"
INCOMPLETE = "incomplete"
NEWS = "news"
HEARTBEAT: Final = "heartbeat"
_GIT_USER: Final = {
    f"GIT_{who}_{what}": value
    for who in ("AUTHOR", "COMMITTER")
    for what, value in (("NAME", "alice"), ("EMAIL", "alice@acme.example"))
}


def shell(home: Path, script: str) -> str:
    """Run a shell script that must succeed, and return its output."""
    result = run_program(home, "sh", "-ec", script, **_GIT_USER)
    assert result.exit == 0, f"{script}\n{result.text}"
    return result.out.strip()


@dataclass
class Receiver:
    """Records notifications and heartbeats in the order of their arrival, as pairs of a kind and a text."""

    url: str = ""
    events: list[tuple[str, str]] = field(default_factory=list)
    failing: set[str] = field(default_factory=set)
    """The paths that respond with an error and record nothing."""
    process_to_suspend: int | None = None
    has_suspended: Event = field(default_factory=Event)

    def settings(self, directory: Path, channels: Sequence[str] = ("hook",)) -> str:
        """Write the webhook's secret into an agent home directory, and return the tables for agent.toml."""
        (directory / "hook.secret").write_text(f"whsec_{b64encode(bytes(32)).decode()}")
        common = 'kind = "webhook"\nsecret_file = "hook.secret"\nto = ["audit"]'
        tables = (f'[notifications.{name}]\n{common}\nurl = "{self.url}/{name}"\n' for name in channels)
        return f'\n[monitor]\ninterval_seconds = 1\nheartbeat = "{self.url}/{HEARTBEAT}"\n{"".join(tables)}'

    def texts(self, kind: str, start: int = 0, end: int | None = None) -> list[str]:
        return [text for own, text in self.events[start:end] if own == kind]


@contextmanager
def receiving() -> Iterator[Receiver]:
    """Run a server for webhooks and heartbeats."""
    receiver = Receiver()

    class Handler(QuietHandler):
        def do_GET(self) -> None:
            if process := receiver.process_to_suspend:
                receiver.process_to_suspend = None
                os.kill(process, signal.SIGSTOP)
            self._record(HEARTBEAT, "")
            if process:
                receiver.has_suspended.set()

        def do_POST(self) -> None:
            event = json.loads(self.rfile.read(int(self.headers["Content-Length"])))
            kind = event["type"].removeprefix("dev.quorumseal.monitor-").removesuffix(".v1")
            self._record(kind, f"{event['data']['headline']}. {event['data']['text']}")

        def _record(self, kind: str, text: str) -> None:
            if not (is_failing := self.path[1:] in receiver.failing):
                receiver.events.append((kind, text))
            self.send_response(503 if is_failing else 200)
            self.send_header("Content-Length", "0")
            self.end_headers()

    with http_server(Handler) as receiver.url:
        yield receiver


class Auditor:
    """An auditor whose ``agent run`` monitors the policy's targets. It may contact ``registries``."""

    def __init__(self, team: ProcessOrg, receiver: Receiver, registries: Sequence[str]) -> None:
        self.team = team
        self.receiver = receiver
        self.home = team.computer(AUDITOR) / ".quorumseal"
        invitation = team.run(OPERATOR, f"coordinator invite {AUDITOR} --auditor --json").json["invitation"]
        team.join(AUDITOR, invitation, "")
        settings = self.home / "agent.toml"
        settings.write_text(
            f"registries = {json.dumps(registries)}\n{settings.read_text()}{receiver.settings(self.home)}"
        )
        self._log = team.computer(AUDITOR) / "agent.log"

    @property
    def output(self) -> str:
        return self._log.read_text()

    def start(self) -> None:
        with self._log.open("a") as log:
            self._process = self.team.spawn(AUDITOR, "agent run", stdout=log, stderr=log)

    def stop(self) -> None:
        self._process.terminate()
        self.team.finish(self._process)
        assert "Traceback" not in self.output, self.output

    def wait_for_checks(self, count: int = 2, start: int | None = None) -> int:
        """Wait until ``count`` more checks have ended, and return the position of the last one's heartbeat.

        The default allows for a check that is already running, and has missed what the test just did.
        Checks are counted from the event at the position ``start``, or else from now.
        """
        events = self.receiver.events
        first = len(events) if start is None else start

        def find() -> list[int]:
            assert self._process.poll() is None, self.output
            beats = [index for index in range(first, len(events)) if events[index][0] == HEARTBEAT]
            return beats[count - 1 :]

        return eventually(find)[0]

    @contextmanager
    def between_two_checks(self) -> Iterator[None]:
        """Suspend the agent at the end of its next check, until the block ends."""
        self.receiver.has_suspended.clear()
        self.receiver.process_to_suspend = self._process.pid
        wait_for_event(self.receiver.has_suspended)
        try:
            yield
        finally:
            self._process.send_signal(signal.SIGCONT)

    def findings(self, *, exit_code: int | None = None) -> list[Any]:
        """Run ``quorumseal monitor`` next to the agent, and return its findings."""
        return list(self.team.run(AUDITOR, "monitor --json", exit_code=exit_code).json["findings"])


def change_policy(team: ProcessOrg, tables: str) -> None:
    """Have two administrators add tables to the policy file."""
    policy = team.run("alice", "policy show --toml").out
    (team.computer("alice") / "policy.toml").write_text(f"{policy}\n{tables}")
    team.run("alice", "policy edit policy.toml --yes")
    team.sign_proposal("bob")


def release(team: ProcessOrg, version: str, artifacts: str, options: str = "") -> None:
    """Have alice request a release of her artifacts, and have the others approve it."""
    team.run("alice", f"request widget@{version} {artifacts} --yes {options}")
    for name in ("bob", "carol"):
        team.run(name, f"approve widget@{version} --yes {options}")
