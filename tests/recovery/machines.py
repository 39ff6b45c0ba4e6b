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
from contextlib import ExitStack, contextmanager
from functools import partial
from pathlib import Path
from typing import Final

import pytest

from coordinator.server.coordinator import running
from coordinator.server.settings import DataDirectory, read_settings
from quorumseal.rpc import grpc_client
from signer_agent.inspection.inspector_runner import InspectionResult
from tests.harness.consumer_dir import run
from tests.harness.process_org import CommandResult, free_address

OPERATOR: Final = "operator"


class Machines:
    """The computers of one organization, of its attackers, and of its consumers."""

    def __init__(self, directory: Path) -> None:
        self._directory = directory
        self._coordinator = ExitStack()
        self._is_serving = False
        self.address = free_address()
        self.coordinator_directory = self.directory(OPERATOR) / "quorumseal-coordinator"

    def directory(self, machine: str) -> Path:
        """Return the directory that is both the machine's home directory and its working directory."""
        (self._directory / machine).mkdir(exist_ok=True)
        return self._directory / machine

    def run(self, machine: str, command: str, *, types_yes: bool = False) -> CommandResult:
        """Run ``quorumseal COMMAND``. With ``types_yes``, a person at a terminal confirms every prompt."""
        directory = self.directory(machine)
        with pytest.MonkeyPatch.context() as patch, _standard_input(types_yes=types_yes) as standard_input:
            for name in [name for name in os.environ if name.startswith(("QUORUMSEAL", "SSH", "XDG"))]:
                patch.delenv(name)
            patch.setenv("HOME", str(directory))
            patch.setattr(sys, "stdin", standard_input)
            if not self._is_serving:  # An agent would otherwise retry for ten seconds.
                patch.setattr(grpc_client, "connect", partial(grpc_client.connect, patience=0))
            return run(directory, *shlex.split(command))

    def start_coordinator(self) -> None:
        """Do what ``coordinator run`` does, except for logging and signal handling."""
        self._coordinator.enter_context(
            running(read_settings(DataDirectory(path=self.coordinator_directory)))
        )
        self._is_serving = True

    def stop_coordinator(self) -> None:
        self._is_serving = False
        self._coordinator.close()


class _ConfirmingTerminal(io.FileIO):
    """A terminal that answers when it is read, because prompts discard whatever was typed in advance."""

    def readline(self, _size: int | None = -1, /) -> str:  # type: ignore[override]
        return "yes\n"


@contextmanager
def _standard_input(*, types_yes: bool) -> Iterator[io.IOBase]:
    if not types_yes:
        yield io.StringIO()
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
            yield machines
    finally:
        machines.stop_coordinator()
