# SPDX-License-Identifier: Apache-2.0
"""Runs real ``coordinator run`` processes on one database, and connects the members of ``org`` to them."""

import shutil
import subprocess
from contextlib import ExitStack, chdir, closing
from datetime import timedelta
from typing import Final

from coordinator.server.settings import DataDirectory, change_setting
from quorumseal.errors import QuorumsealError
from quorumseal.kernel.statements import Request
from quorumseal.proofs.signatures.dsse import Envelope
from quorumseal.rpc.grpc_client import connect
from quorumseal.rpc.transport import Transport
from quorumseal.statements.notes import RequestNotes
from signer_agent.agent import Agent
from tests.harness.agents import AgentFactory, code_of
from tests.harness.documents import DAY, request, subject
from tests.harness.grpc_org import now
from tests.harness.keys import secret
from tests.harness.operator_cli import DIRECTORY, set_up_with_log, settings
from tests.harness.ports import free_address
from tests.harness.process_org import ProcessOrg
from tests.harness.waiting import eventually

UNREACHABLE: Final = "coordinator.unreachable"


class CoordinatorCluster:
    """One server for SQLite, or two for PostgreSQL. No coordinator runs until ``start`` is called."""

    def __init__(self, team: ProcessOrg, database: str, stack: ExitStack) -> None:
        self.team = team
        self.database = database
        self._stack = stack
        machines = ["one"] if database.startswith("sqlite") else ["one", "two"]
        self.addresses = {machine: free_address() for machine in machines}
        self.processes: dict[str, subprocess.Popen[str]] = {}
        with chdir(team.computer("operator")):
            self.org = set_up_with_log(f"--database {database}")
            self._certificate = settings().tls_certificate.read_bytes()
            for machine, address in self.addresses.items():
                copy = shutil.copytree(DIRECTORY, team.computer(machine) / DIRECTORY)
                change_setting(DataDirectory(path=copy), "listen", address)
        self._laptops = AgentFactory(team.computer("laptops"), stack)
        self._laptops.link.org = self.org

    def start(self, *machines: str) -> None:
        for machine in machines or self.addresses:
            self.processes[machine] = self.team.serve(machine)

    def running_log(self, machine: str) -> str:
        return (self.team.computer(machine) / "coordinator.log").read_text()

    def link(self, who: str, machine: str = "", *, patience: float = 10) -> Transport:
        """Return a transport to one server, or to whichever server is active."""
        address = self.addresses[machine] if machine else ",".join(self.addresses.values())
        link = connect(address, self._certificate, "acme", secret(f"{who}/witness"), patience=patience)
        return self._stack.enter_context(closing(link))

    def agent(self, who: str) -> Agent:
        return Agent(self._laptops.home(who), self.link(who))

    def find_writer(self) -> str:
        def serves(machine: str) -> bool:
            with closing(self.link("dan", machine, patience=0)) as transport:
                return code_of(transport.get_pending) is None

        return eventually(lambda: next(filter(serves, self.addresses), None))

    def draft(self, version: str, duration: timedelta = DAY) -> Request:
        notes = RequestNotes(deadline=now() + duration)
        artifacts = (subject(content=version.encode()),)
        policy = self.org.state.policy
        return request("rita", policy, now(), version=version, notes=notes.to_json(), artifacts=artifacts)


def is_acknowledged(transport: Transport, envelope: Envelope) -> bool:
    """Submit a statement. A missing response is tolerated, but a rejection fails, even for a duplicate."""
    try:
        transport.submit(envelope, ())
    except QuorumsealError as error:
        if error.code != UNREACHABLE:
            raise
        return False
    return True
