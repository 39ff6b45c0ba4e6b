# SPDX-License-Identifier: Apache-2.0
"""Runs the real commands and a real coordinator inside the test's own process.

Each machine is still a directory of its own, and agents still reach the coordinator through gRPC over TLS.
Sharing one process saves most of the CPU time, and it lets a test replace a function for all parties at once.
"""

import io
import os
import shlex
import sys
from collections.abc import Iterator
from contextlib import ExitStack, contextmanager, redirect_stderr
from functools import partial
from pathlib import Path
from typing import Final

import pytest

from coordinator.server.coordinator import Coordinator, running
from coordinator.server.services import SERVICES
from coordinator.server.settings import DataDirectory, read_settings
from quorumseal.errors import QuorumsealError
from quorumseal.rpc import grpc_client
from quorumseal.terminal.screen import Screen
from signer_agent.agent import Agent
from signer_agent.home.home import AgentHome
from signer_agent.inspection.inspector_runner import InspectionResult
from signer_agent.publisher.publisher import Publisher
from signer_agent.releases import bundle_download, confirmations
from tests.harness.consumer_dir import run
from tests.harness.ports import free_address
from tests.harness.process_org import CommandResult

OPERATOR: Final = "operator"
_MAX_PUBLISHER_ROUNDS: Final = 50


class Machines:
    """The computers of one organization, of its attackers, and of its consumers."""

    def __init__(self, directory: Path) -> None:
        self._directory = directory
        self._stopping = ExitStack()
        self._coordinator: Coordinator | None = None
        self.address = free_address()
        self.coordinator_directory = self.directory(OPERATOR) / "quorumseal-coordinator"

    @property
    def coordinator(self) -> Coordinator:
        assert self._coordinator is not None, "The coordinator is not running."
        return self._coordinator

    def directory(self, machine: str) -> Path:
        """Return the directory that is both the machine's home directory and its working directory."""
        (self._directory / machine).mkdir(exist_ok=True)
        return self._directory / machine

    def run(
        self, machine: str, command: str, *, types_yes: bool = False, piped: bytes = b""
    ) -> CommandResult:
        """Run ``quorumseal COMMAND``. With ``types_yes``, a person at a terminal confirms every prompt."""
        directory = self.directory(machine)
        with (
            pytest.MonkeyPatch.context() as patch,
            _standard_input(piped, types_yes=types_yes) as standard_input,
        ):
            for name in [name for name in os.environ if name.startswith(("QUORUMSEAL", "SSH", "XDG"))]:
                patch.delenv(name)
            patch.setenv("HOME", str(directory))
            patch.setattr(sys, "stdin", standard_input)
            if self._coordinator is None:  # An agent would otherwise retry for ten seconds.
                patch.setattr(grpc_client, "connect", partial(grpc_client.connect, patience=0))
            return run(directory, *shlex.split(command))

    def run_publisher(self, machine: str) -> str:
        """Do what ``agent run`` does until nothing is due or an error occurs, and return its output."""
        home = AgentHome(self.directory(machine) / ".quorumseal")
        output = io.StringIO()
        publisher = Publisher(partial(Agent, home), Screen(output))
        with redirect_stderr(output), Agent(home) as agent:
            for _ in range(_MAX_PUBLISHER_ROUNDS):
                try:
                    agent.sync()
                except QuorumsealError as error:
                    return f"{output.getvalue()}[{error.code}]"
                publisher.start_due(agent)
                if not publisher.is_busy:
                    return output.getvalue()
                for worker in publisher._workers.values():
                    if worker._thread.is_alive():
                        worker._thread.join()
        raise AssertionError(f"The publisher does not finish: {output.getvalue()}")

    def start_coordinator(self) -> None:
        """Do what ``coordinator run`` does, except for logging and signal handling."""
        settings = read_settings(DataDirectory(path=self.coordinator_directory))
        self._coordinator = self._stopping.enter_context(running(settings))

    def stop_coordinator(self) -> None:
        self._coordinator = None
        self._stopping.close()


class _ConfirmingTerminal(io.FileIO):
    """A terminal that answers when it is read, because prompts discard whatever was typed in advance."""

    def readline(self, _size: int | None = -1, /) -> str:  # type: ignore[override]
        return "yes\n"


@contextmanager
def _standard_input(piped: bytes, *, types_yes: bool) -> Iterator[io.IOBase]:
    if not types_yes:
        yield io.TextIOWrapper(io.BytesIO(piped))
        return
    controller, terminal = os.openpty()
    with io.FileIO(controller), _ConfirmingTerminal(terminal) as standard_input:
        yield standard_input


@contextmanager
def open_machines(directory: Path) -> Iterator[Machines]:
    machines = Machines(directory)
    try:
        with pytest.MonkeyPatch.context() as patch:
            # Inspecting an artifact would start a process for every review, and plays no part in recovery.
            patch.setattr("signer_agent.review.review.inspect_release", lambda *_: InspectionResult())
            # No agent runs in the background, so a command would wait in vain for a stop to be confirmed.
            patch.setattr(confirmations, "MAX_WAIT_SECONDS", 0)
            # The test decides what reaches the signing host, and when (see ``signing_host``).
            patch.setitem(SERVICES, "release_key", lambda *_: None)
            # Without that service, every download of a bundle would wait in vain for signatures.
            patch.setattr(bundle_download, "MAX_SIGNING_SECONDS", -1)
            yield machines
    finally:
        machines.stop_coordinator()
