# SPDX-License-Identifier: Apache-2.0
"""Runs a publisher's workers with real commands and a coordinator in memory that can misbehave."""

import io
import threading
from collections.abc import Callable
from datetime import datetime, timedelta, tzinfo
from pathlib import Path
from types import SimpleNamespace

import pytest

from quorumseal.frozen import replace
from quorumseal.kernel.documents import Subject
from quorumseal.kernel.statements import Request
from quorumseal.proofs.signatures.dsse import Envelope
from quorumseal.rpc.transport import ArtifactChunk, PublishedRelease
from quorumseal.statements.notes import Receipt
from quorumseal.terminal.screen import Screen
from signer_agent.agent import Agent
from signer_agent.home.home import TargetCommands
from signer_agent.publisher import publisher
from signer_agent.signing.statements import now
from tests.harness.agents import AgentFactory, FakeTransport
from tests.harness.documents import GOOD, HOUR, subject
from tests.harness.waiting import join_thread
from tests.rules.delivery_helpers import INDEX

DELIVER = 'echo "deliver $QUORUMSEAL_VERSION $(cat "$@")${QUORUMSEAL_LATEST+ as latest}" >>"$0"'
WITHDRAW = 'echo "withdraw $QUORUMSEAL_VERSION" >>"$0"'
TARGET = replace(INDEX, files=("*",))


class Coordinator(FakeTransport):
    """Also serves bundles, and calls ``during_download`` whenever the publisher downloads a file."""

    during_download: Callable[[], object] = staticmethod(lambda: None)

    def get_published(self, request: str | None) -> PublishedRelease:
        bundle = self.org.bundle(replace(self.org.draft(), digest=request)) if request else b""
        return PublishedRelease(bundle_name="", bundle=bundle, status=self.org.status_file(), places=())

    def get_artifact(self, sha256: bytes, offset: int) -> ArtifactChunk:
        self.during_download()
        return super().get_artifact(sha256, offset)


class PublisherHarness:
    """A publisher whose commands append a line to a file."""

    def __init__(self, agents: AgentFactory, directory: Path) -> None:
        self.link = agents.link = Coordinator(agents.org)
        self.link.take = self._submit
        self.agents = agents
        self.org = agents.org
        self.home = agents.home("pub")
        self.org.now = now() - HOUR
        self.ledger = directory / "ledger"
        self.printed = io.StringIO()
        self.offset = timedelta(0)
        self.ledger.touch()
        self.configure()
        self.restart()

    def _submit(self, envelope: Envelope) -> None:
        self.org.now = max(self.org.now, now())
        self.org.submit(envelope)

    def configure(self, command: str = DELIVER, withdraw: str = WITHDRAW, name: str = "index") -> None:
        deliver, remove = (("sh", "-c", script, str(self.ledger)) for script in (command, withdraw))
        settings = self.home.read_settings()
        commands = TargetCommands(command=deliver, withdraw=remove if withdraw else ())
        self.home.write_settings(replace(settings, publish={**settings.publish, name: commands}))

    def restart(self) -> None:
        self.publisher = publisher.Publisher(lambda: Agent(self.home, self.link), Screen(self.printed))

    def stored(self, content: bytes, name: str = "widget.tar.gz") -> tuple[Subject]:
        self.link.artifacts[subject(name, content).digest.sha256] = content
        return (subject(name, content),)

    def release(self, version: str = "1.0", action: str = "release") -> Request:
        self.org.now = min(self.org.now, now())  # Each request adds a minute, and agents read the real clock.
        return self.org.release(
            version, action, artifacts=self.stored(GOOD if version == "1.0" else version.encode())
        )

    def step(self) -> bool:
        """Run one round of ``agent run``, and return whether an attempt is running."""
        with Agent(self.home, self.link) as agent:
            agent.sync()
            self.publisher.start_due(agent)
        return self.publisher.is_busy

    def work(self) -> list[str]:
        """Run until nothing is due, and return the new lines that the commands have written."""
        for _ in range(20):
            if not self.step():
                lines = self.ledger.read_text().splitlines()
                self.ledger.write_text("")
                return lines
            join_worker()
        raise AssertionError("the publisher does not come to rest")

    def simulate_clock(self, monkeypatch: pytest.MonkeyPatch) -> None:
        """Give the agents a clock that ``work_after`` advances."""
        start = now()

        def read_clock(_zone: tzinfo) -> datetime:
            self.offset += timedelta(milliseconds=1)
            return start + self.offset

        for module in "signing.statements", "agent", "replica.sync":
            monkeypatch.setattr(f"signer_agent.{module}.datetime", SimpleNamespace(now=read_clock))

    def work_after(self, delay: timedelta) -> list[str]:
        self.offset += delay
        self.org.now = now()
        return self.work()

    def outcomes(self, request: Request) -> str:
        return " ".join(
            receipt.outcome for receipt in self.org.ceremony_state_of(request).declarations(Receipt)
        )

    @property
    def text(self) -> str:
        return " ".join(self.printed.getvalue().split())


def join_worker(name: str = "index") -> None:
    for thread in threading.enumerate():
        if thread.name == name:
            join_thread(thread)
