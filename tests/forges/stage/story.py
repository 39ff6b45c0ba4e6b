# SPDX-License-Identifier: Apache-2.0
"""An ``Office`` whose machine ci runs the gate, a double of a forge, and the gate between them."""

from argparse import Namespace
from collections.abc import Callable, Iterator, Mapping
from contextlib import contextmanager
from datetime import UTC, datetime
from pathlib import Path
from threading import Thread
from typing import Any

from quorumseal.kernel.statements import Request
from quorumseal_addons.forges.gate import Gate
from quorumseal_addons.forges.gate_command import open_gate
from quorumseal_addons.forges.messages import GateMessage
from tests.forges.stage.github import APP, Run, make_app_key
from tests.forges.stage.gitlab import TOKEN
from tests.stage.desk import eventually
from tests.stage.people import People

LOGINS = {"github": f'app = {APP}, key = "app.pem"', "gitlab": 'token = "token"'}
WORKFLOWS = {"github": ".github/workflows/release.yml", "gitlab": ".gitlab-ci.yml"}


def add_gate_settings(home: Path, forge: str, api: str, people: str) -> None:
    for name, secret in ("app.pem", make_app_key()[1]), ("token", TOKEN.encode()):
        (home / name).write_bytes(secret)
        (home / name).chmod(0o600)
    with (home / "agent.toml").open("a") as settings:
        settings.write(f"""
[gate]
folder = "held"
people = {{ {people} }}
{forge} = {{ {LOGINS[forge]}, api = "{api}" }}
[[gate.jobs]]
product = "widget"
repository = "{forge}.com/acme/widget"
workflow = "{WORKFLOWS[forge]}"
""")


class PromptThread(Thread):
    """Makes its call before the gate goes on, so that a test can count the gate's passes."""

    def start(self) -> None:
        self.run()


class Story:
    """People, a forge, and the gate between them."""

    def __init__(self, people: People, forge: Any) -> None:
        self.people, self.office, self.forge = people, people.office, forge
        self.home = people.laptops.home("ci").folder
        self.folder = self.home / "held"
        self.told: list[GateMessage] = []
        self.gate: Gate

    @contextmanager
    def gated(self) -> Iterator[Gate]:
        """Start the gate as its command does; a test makes its passes."""
        with open_gate(Namespace(home=str(self.home)), self.told.append) as self.gate:
            yield self.gate

    def look(self, passes: int = 1) -> None:
        for _ in range(passes):
            self.gate.find_jobs()
            self.gate.answer_jobs()

    def look_until(self, happened: Callable[[], bool]) -> bool:
        def look() -> bool:
            self.look()
            return happened()

        return eventually(look)

    def forget_pauses(self) -> None:
        """Let the time pass for which a failing forge is left alone."""
        for schedule in self.gate._schedules.values():
            schedule.due_at = 0

    def push(self, version: str = "1.0", **fields: Any) -> Run:
        """Push a tag, and let the gate ask the quorum for what its first job built."""
        run: Run = self.forge.push_tag(f"v{version}", build(version), **fields)
        self.look(2)
        return run

    def asked(self, version: str = "1.0") -> list[Request]:
        return [each.request for each in self.people.cases(version)]

    def catch_up(self) -> None:
        """Set the coordinator's clock to the present."""
        now = datetime.now(UTC)
        self.office.now = now.replace(microsecond=now.microsecond // 1000 * 1000)

    def approve(self, by: str = "alice carol", version: str = "1.0") -> None:
        self.catch_up()
        self.office.approve(self.asked(version)[-1], by)
        self.office.look()


def build(version: str, data: bytes = b"widget") -> Mapping[str, bytes]:
    return {f"widget-{version}.txt": data + version.encode(), "sbom.json": b"{}"}


def states(run: Run) -> list[str]:
    return [state for state, _ in run.answers]
