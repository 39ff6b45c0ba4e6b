# SPDX-License-Identifier: Apache-2.0
"""Fail over a real Patroni cluster while two coordinators are under load.

Run this module through benchmarks/run-failover, which finds the programs that it needs.

The coordinators reach PostgreSQL through PgBouncer (transaction pooling, round robin) and HAProxy. Four of
the five witnesses stay offline. Planned switchovers alternate with crashes of the primary.

The run fails if service does not resume, an acknowledged statement is lost or duplicated, a signed checkpoint
is not part of the final log, a coordinator exits, or both coordinators serve at once. It prints the time from
each promotion to the next acknowledged write, but a slow result does not fail the run.
"""

import os
import shutil
import signal
import time
from argparse import ArgumentParser, RawDescriptionHelpFormatter
from collections import Counter
from collections.abc import Iterable, Iterator, Sequence
from concurrent.futures import Future, ThreadPoolExecutor
from contextlib import ExitStack, closing, contextmanager
from http import HTTPStatus
from itertools import count
from pathlib import Path
from statistics import median
from tempfile import mkdtemp
from threading import Event
from typing import Final

from benchmarks.patroni import PatroniCluster, call, running_patroni
from coordinator.log.tip import open_log_checkpoint
from coordinator.server.settings import DataDirectory, change_setting
from quorumseal.errors import QuorumsealError
from quorumseal.kernel.documents import write_payload
from quorumseal.kernel.entries import EntryType, read_entry
from quorumseal.kernel.policy import Policy
from quorumseal.kernel.statements import Approval
from quorumseal.keys.key_loader import open_unencrypted_key
from quorumseal.proofs.log.merkle import Frontier, leaf_hash
from quorumseal.proofs.log.signed_note import Checkpoint
from quorumseal.proofs.signatures.dsse import Envelope, sign_payload
from quorumseal.proofs.strict_json.parser_and_writer import canonical_json
from quorumseal.rpc.grpc_client import GrpcTransport, connect
from quorumseal.statements.notes import DecisionNotes, RequestNotes
from signer_agent.agent import Agent
from signer_agent.home.home import AgentHome
from tests.harness.cluster import running_pooler
from tests.harness.documents import DAY, names, request, subject
from tests.harness.expectations import expect, wait_until
from tests.harness.grpc_org import now
from tests.harness.ports import free_address, free_port
from tests.harness.process_org import OPERATOR, OPERATOR_DOCTOR, THREE, ProcessOrg, open_process_org

_CALLERS: Final = 3
_PAUSE_SECONDS: Final = 0.1
_PEOPLE: Final = {**THREE, "dave": "engineering", "erin": "security"}
_ONLINE_WITNESS: Final = "carol"
_STANDBY: Final = "standby"
_DIRECTORY: Final = "quorumseal-coordinator"


class Deployment:
    """An organization with two coordinators and one running agent."""

    def __init__(self, team: ProcessOrg, database: str) -> None:
        self.team = team
        self._health_ports = {OPERATOR: free_port(), _STANDBY: free_port()}
        addresses = {OPERATOR: team.address, _STANDBY: free_address()}
        self._address = ",".join(addresses.values())
        signers = " ".join(f"--signer {name}={role}" for name, role in _PEOPLE.items())
        places = f"--address {self._address} --listen {team.address} --database {database}"
        created = team.run(OPERATOR, f"coordinator init acme --product widget {signers} {places} --json")
        shutil.copytree(team.computer(OPERATOR) / _DIRECTORY, team.computer(_STANDBY) / _DIRECTORY)
        for machine, address in addresses.items():
            directory = DataDirectory(path=team.computer(machine) / _DIRECTORY)
            change_setting(directory, "listen", address)
            with directory.settings_file.open("a") as settings:
                settings.write(f'metrics = "127.0.0.1:{self._health_ports[machine]}"\n')
        self.coordinators = {machine: team.serve(machine) for machine in addresses}
        team.join_initial_signers(created.json["invitations"])
        with Agent(AgentHome(self.home("alice"))) as agent:
            self.policy: Policy = agent.state.policy
        with (team.computer(_ONLINE_WITNESS) / "agent.log").open("a") as log:
            team.spawn(_ONLINE_WITNESS, "agent run", stdout=log, stderr=log)

    def home(self, name: str) -> Path:
        return self.team.computer(name) / ".quorumseal"

    def connect(self) -> GrpcTransport:
        """Connect as the online witness, so that no RPC makes an offline witness appear to be online."""
        home = self.home(_ONLINE_WITNESS)
        certificate = (home / "coordinator.pem").read_bytes()
        key = open_unencrypted_key(home / "agent.key")
        return connect(self._address, certificate, "acme", key)

    def serves(self, machine: str) -> bool:
        return call(self._health_ports[machine], "/ready")[0] == HTTPStatus.OK


class Load:
    """Releases one version after another, and records what the coordinators acknowledge and sign."""

    def __init__(self, deployment: Deployment) -> None:
        self.acknowledged: list[Envelope] = []
        self.checkpoints: set[Checkpoint] = set()
        self.both_served = False
        self._acknowledged_at: list[float] = []
        self._deployment = deployment
        self._versions = count(1)
        self._stopping = Event()
        self._keys = {name: open_unencrypted_key(deployment.home(name) / "signing.key") for name in THREE}
        self._threads: list[Future[None]] = []

    @contextmanager
    def running(self) -> Iterator[None]:
        tasks = [self._collect_checkpoints, self._watch_readiness, *[self._release] * _CALLERS]
        with ThreadPoolExecutor(len(tasks)) as pool:
            self._threads = [pool.submit(task) for task in tasks]
            try:
                yield
            finally:
                self._stopping.set()
        for thread in self._threads:
            thread.result()

    def wait_for_writes(self, since: float, *, writes: int = 1) -> float:
        """Wait for this many acknowledgments after ``since``, and return the time of the first."""

        def later() -> list[float]:
            for thread in filter(Future.done, self._threads):
                thread.result()
            for machine, process in self._deployment.coordinators.items():
                if process.poll() is not None:
                    raise SystemExit(f"FAILED: the coordinator on {machine} exited with {process.returncode}")
            return [moment for moment in self._acknowledged_at if moment > since]

        wait_until("writes are acknowledged", lambda: len(later()) >= writes, pause=_PAUSE_SECONDS)
        return min(later())

    def _release(self) -> None:
        with closing(self._deployment.connect()) as link:
            while True:
                for envelope in self._sign_release(f"{next(self._versions)}.0"):
                    while True:
                        if self._stopping.wait(_PAUSE_SECONDS):
                            return
                        with _unless_unreachable():
                            link.submit(envelope, ())
                            self._acknowledged_at.append(time.monotonic())
                            self.acknowledged.append(envelope)
                            break

    def _sign_release(self, version: str) -> Iterator[Envelope]:
        notes = RequestNotes(deadline=now() + DAY).to_json()
        artifacts = (subject(content=version.encode()),)
        sent_request = request(
            "alice", self._deployment.policy, now(), version=version, artifacts=artifacts, notes=notes
        )
        yield sign_payload(write_payload(sent_request), self._keys["alice"])
        for name, role in THREE.items():
            approval = Approval(
                signer=name,
                signed_at=now(),
                request=sent_request.digest,
                roles=names(role),
                checks=frozenset(),
                notes=DecisionNotes().to_json(),
            )
            yield sign_payload(write_payload(approval, sent_request.approval_subjects), self._keys[name])

    def _collect_checkpoints(self) -> None:
        log = self._deployment.policy.log
        size = 0
        with closing(self._deployment.connect()) as link:
            while not self._stopping.is_set():
                with _unless_unreachable():
                    page = link.read_log(log.origin, size, wait_seconds=1)
                    size = page.start + len(page.entries)
                    if page.checkpoint:
                        self.checkpoints.add(open_log_checkpoint(page.checkpoint, log))

    def _watch_readiness(self) -> None:
        while not self._stopping.wait(_PAUSE_SECONDS):
            # Checking the first coordinator again rules out a takeover between the first two checks.
            self.both_served |= all(map(self._deployment.serves, (OPERATOR, _STANDBY, OPERATOR)))


@contextmanager
def _unless_unreachable() -> Iterator[None]:
    """An outage is expected during a failover.  Any other error ends the run."""
    try:
        yield
    except QuorumsealError as error:
        if error.code != "coordinator.unreachable":
            raise


def count_lost_or_doubled(acknowledged: Iterable[Envelope], log: Sequence[bytes]) -> int:
    entries = (entry for entry in map(read_entry, log) if entry.type is EntryType.STATEMENT)
    logged = Counter(canonical_json(entry.body) for entry in entries)
    return sum(logged[canonical_json(envelope.to_json())] != 1 for envelope in acknowledged)


def count_contradicting(checkpoints: Iterable[Checkpoint], log: Sequence[bytes]) -> int:
    """Count the checkpoints that do not describe a prefix of this log."""
    tree = Frontier()
    roots = {}
    for entry in log:
        tree, _ = tree.extend([leaf_hash(entry)])
        roots[tree.size] = tree.root()
    return sum(roots.get(checkpoint.size) != checkpoint.root for checkpoint in checkpoints)


def _fail_over(cluster: PatroniCluster, deployment: Deployment, load: Load, *, crash: bool) -> float:
    """Replace the primary once, and return the seconds from the promotion to the next acknowledged write."""
    primary, successor = cluster.wait_until_healthy()
    load.wait_for_writes(time.monotonic(), writes=100)
    began = time.monotonic()
    with ThreadPoolExecutor(1) as pool:
        if crash:
            primary.kill()
        else:
            pool.submit(
                call, primary.api_port, "/switchover", {"leader": primary.name, "candidate": successor.name}
            )
        wait_until(f"{successor.name} is promoted", lambda: successor.is_primary, pause=_PAUSE_SECONDS)
        promoted = time.monotonic()
        seconds = load.wait_for_writes(promoted) - promoted
    serving = " and ".join(filter(deployment.serves, deployment.coordinators))
    print(
        f"{'crash' if crash else 'switchover':<10}  promoted after {promoted - began:4.1f} s, "
        f"resumed {seconds:4.1f} s later on {serving:<8}  (load average {os.getloadavg()[0]:.1f})",
        flush=True,
    )
    if crash:
        primary.start()
    return seconds


def _check_outcome(deployment: Deployment, load: Load) -> None:
    # This agent was offline throughout, so it now downloads and verifies the whole log.
    with Agent(AgentHome(deployment.home("dave"))) as agent:
        agent.sync()
        log = [entry for page in agent.replica.pages() for entry in page.entries]
    with Agent(AgentHome(deployment.home(_ONLINE_WITNESS))) as witness:
        witness.sync()
        expect("the online witness has seen no split view", not witness.replica.split_view_proofs())
    expect(
        f"each of {len(load.acknowledged):,} acknowledged statements is in the log exactly once",
        bool(load.acknowledged) and not count_lost_or_doubled(load.acknowledged, log),
    )
    expect(
        f"all {len(load.checkpoints):,} signed checkpoints that were seen belong to the final log",
        bool(load.checkpoints) and not count_contradicting(load.checkpoints, log),
    )
    expect(
        "no coordinator exited", all(process.poll() is None for process in deployment.coordinators.values())
    )
    expect("the coordinators were never seen to serve at the same time", not load.both_served)
    for machine in deployment.coordinators:
        doctor = deployment.team.run(machine, OPERATOR_DOCTOR, exit_code=None)
        if doctor.exit:
            print(doctor.out + doctor.err)
        expect(f"doctor passes on {machine}", doctor.exit == 0)


def _measure(directory: Path, rounds: int, *, with_pooler: bool) -> list[float]:
    with ExitStack() as stack:
        cluster = stack.enter_context(running_patroni(directory))
        primary, _ = cluster.wait_until_healthy()
        primary.query("CREATE USER quorumseal")
        primary.query("CREATE DATABASE quorumseal OWNER quorumseal")
        port = cluster.proxy_port
        if with_pooler:
            port = stack.enter_context(running_pooler(port))
        time.sleep(3)  # HAProxy also routes to the replicas until its first health checks have failed.
        team = stack.enter_context(open_process_org(directory))
        deployment = Deployment(team, f"postgresql://quorumseal@127.0.0.1:{port}/quorumseal")
        load = Load(deployment)
        with load.running():
            seconds = [_fail_over(cluster, deployment, load, crash=crash) for crash in [False, True] * rounds]
            load.wait_for_writes(time.monotonic(), writes=20)
        _check_outcome(deployment, load)
    return seconds


def main() -> None:
    parser = ArgumentParser(description=__doc__, formatter_class=RawDescriptionHelpFormatter)
    parser.add_argument("--rounds", type=int, default=5, help="the number of switchovers, and of crashes")
    parser.add_argument("--no-pooler", action="store_true", help="connect without PgBouncer")
    arguments = parser.parse_args()
    signal.signal(signal.SIGTERM, signal.default_int_handler)  # This also stops the servers.
    directory = Path(mkdtemp(prefix="quorumseal-failover-"))
    print(f"If this run fails, its logs are kept in {directory}", flush=True)
    seconds = _measure(directory, arguments.rounds, with_pooler=not arguments.no_pooler)
    shutil.rmtree(directory)
    print(f"From promotion to resumed service: median {median(seconds):.1f} s, maximum {max(seconds):.1f} s")


if __name__ == "__main__":
    main()
