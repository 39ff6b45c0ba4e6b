# SPDX-License-Identifier: Apache-2.0
"""A compromised coordinator, which serves several branches of its log and skips its own checks.

It is the real coordinator, restarted on copies of its data directory. The agents' checks stay in place.
"""

import shutil
import threading
from collections.abc import Callable, Iterator
from contextlib import contextmanager, suppress
from datetime import timedelta
from pathlib import Path
from typing import Literal

import pytest

from coordinator.log import rollback_detector
from quorumseal.errors import QuorumsealError
from quorumseal.kernel.entries import EntryType, read_body
from quorumseal.kernel.statements import Request
from quorumseal.proofs.signatures.dsse import Envelope
from quorumseal.replay import appending, vetoes
from quorumseal.replay.ceremony_state import CeremonyState, ceremonies_of
from quorumseal.replay.log_store import LogHistory
from quorumseal.rules import state_machine, termination
from quorumseal.rules.state_machine import CoordinatorStateMachine
from tests.recovery.machines import Machines
from tests.recovery.organization import bundle_name, download_site

Branch = Literal["with the stop", "without the stop"]


class HostileCoordinator:
    """Attacks one version. Use ``compromising`` to create an instance."""

    def __init__(self, machines: Machines, version: str) -> None:
        self._machines = machines
        self._version = version
        self._branch: Branch = "with the stop"

    def fork(self) -> None:
        """Copy the log, and continue on the branch that will get the stop."""
        self._machines.stop_coordinator()
        shutil.copytree(self._machines.coordinator_directory, self._directory_of("without the stop"))
        self._start()

    def serve(self, branch: Branch) -> None:
        self._machines.stop_coordinator()
        self._machines.coordinator_directory.rename(self._directory_of(self._branch))
        self._directory_of(branch).rename(self._machines.coordinator_directory)
        self._branch = branch
        self._start()

    def _start(self) -> None:
        self._machines.start_coordinator()
        self._machines.coordinator.writer.clock.record_agreement()  # It would wait for the first caller.

    def _directory_of(self, branch: Branch) -> Path:
        return self._machines.coordinator_directory.with_name(branch)

    def ceremonies(self) -> list[CeremonyState]:
        with self._machines.coordinator.context.log() as (_, history):
            return ceremonies_of(history, "widget", self._version)

    def pad(self, entries: int) -> None:
        """Append notes that mean nothing, to choose which branch is longer."""

        def append(machine: CoordinatorStateMachine) -> None:
            for number in range(entries):
                machine._append(machine._build_entry(EntryType.NOTE, {"padding": number}))

        self._write(append)

    def renew_status(self) -> None:
        self._write(lambda machine: machine.refresh_status(timedelta(0)))

    def abort_newest_request(self) -> None:
        ceremony = self.ceremonies()[-1]
        body = {"ending": "expired"}
        self._write(lambda machine: machine._append_final_entry(ceremony, EntryType.ABORT, {**body}))

    def collect_statements(self) -> list[Envelope]:
        """Return the requests and approvals of the version that have reached their quorum on this branch."""
        entries = (
            stored.entry
            for ceremony in self.ceremonies()
            if ceremony.is_committed
            for stored in ceremony.chain
        )
        return [read_body(entry, Envelope) for entry in entries if entry.type is EntryType.STATEMENT]

    def append_statements(self, envelopes: list[Envelope]) -> None:
        self._write(lambda machine: [machine.submit(envelope) for envelope in envelopes])

    def publish(self) -> bool:
        """Put this branch's bundle and status file on the download site, and return whether it has any."""
        site = self._machines.directory(download_site(self._version))
        for ceremony in self.ceremonies():
            with suppress(QuorumsealError):
                published = self._machines.coordinator.context.published(ceremony.request.digest)
                (site / bundle_name(self._version)).write_bytes(published.bundle)
                (site / "status.json").write_bytes(published.status)
                return True
        return False

    def _write(self, work: Callable[[CoordinatorStateMachine], object]) -> None:
        self._machines.coordinator.writer.run(lambda batch: work(batch.state_machine)).result()


@contextmanager
def compromising(machines: Machines, version: str) -> Iterator[HostileCoordinator]:
    """Turn off the coordinator's checks, and destroy its data directory afterward."""

    def check_vetoes_in_agents(request: Request, history: LogHistory) -> None:
        if threading.current_thread().name != "writer":
            vetoes.check_vetoes(request, history)

    with pytest.MonkeyPatch.context() as patch:
        patch.setattr(rollback_detector, "has_moved", lambda *_: False)
        patch.setattr(rollback_detector, "_find_loss", lambda *_: None)
        patch.setattr(state_machine, "check_admissible", lambda *_, **__: None)
        patch.setattr(termination, "check_version", lambda *_, **__: None)
        patch.setattr(appending, "check_vetoes", check_vetoes_in_agents)
        yield HostileCoordinator(machines, version)
        machines.stop_coordinator()
    shutil.rmtree(machines.coordinator_directory)
