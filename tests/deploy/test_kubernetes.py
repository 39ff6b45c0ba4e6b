# SPDX-License-Identifier: Apache-2.0
"""Runs the Helm chart in a real Kubernetes cluster, under the restricted profile and the documented quota."""

import json
import re
import sys
import threading
import time
from collections.abc import Callable, Iterator, Sequence
from concurrent.futures import ThreadPoolExecutor
from contextlib import AbstractContextManager, contextmanager
from itertools import count
from textwrap import indent
from typing import Any, Final, NamedTuple

import pytest

from tests.deploy.lab import open_lab
from tests.deploy.lab.helm_release import (
    BUNDLES,
    COORDINATORS,
    DOCTOR,
    HelmRelease,
    read_commands,
    read_table,
)
from tests.deploy.lab.kubernetes import DATABASE, PASSWORD, create_storage, destroy_storage, start_cluster
from tests.deploy.lab.signers import SIGNERS, TEAM, Signers
from tests.harness.waiting import MAX_WAIT_SECONDS, eventually

pytestmark = [pytest.mark.deep("kubernetes"), pytest.mark.timeout(1800)]

ROUNDS: Final = 5
_PSQL: Final = f"PGPASSWORD={PASSWORD} psql {DATABASE}"


@pytest.fixture
def acme() -> Iterator[HelmRelease]:
    with open_lab() as lab:
        lab.install_client()
        start_cluster(lab)
        create_storage(lab)
        release = HelmRelease(lab)
        try:
            release.install()
            yield release
        finally:
            lab.run(f"kubectl -n acme get pods,events; kubectl -n acme logs {COORDINATORS} --prefix || true")


def test_an_organization_keeps_releasing_through_typos_restores_and_an_upgrade(acme: HelmRelease) -> None:
    add_publisher(acme)
    start_publisher(acme)
    release_and_verify(acme, "1.0")
    check_typos_are_refused(acme)
    add_job_key(acme)
    back_up_twice(acme)
    release_and_verify(acme, "1.1")
    restore_after_losing_a_pod_during_a_read(acme)
    destroy_and_restore(acme)
    upgrade(acme)
    release_and_verify(acme, "2.0")


def add_publisher(acme: HelmRelease) -> None:
    signers = acme.signers
    invited = signers.run("alice", "team add publisher publishers --machine --yes", exit_code=5)
    (invitation,) = re.findall(r"publisher@acme@\S+", invited)
    joined = signers.run(
        "publisher", f"join {invitation} {acme.confirmation()} --new-key --no-passphrase --json"
    )
    reply = json.loads(joined[joined.index("{") :])["reply"]

    def sign_proposal(options: str = "", exit_code: int = 0) -> None:
        proposal = json.loads(signers.run("bob", "policy show --json"))["proposals"][0]["proposal"]
        signers.run("bob", f"policy sign {proposal} {options} --yes", exit_code=exit_code)

    signers.run("alice", f"team add publisher publishers --machine --key {reply} --yes")
    sign_proposal(f"--key {reply}")
    target = read_table("publish-targets.md", "A directory").replace(".tar.gz", ".txt")
    policy = acme.lab.root / TEAM.lstrip("/") / "policy.toml"
    policy.write_text(signers.run("alice", "policy show --toml") + target)
    signers.run("alice", "policy edit policy.toml --yes")
    sign_proposal(exit_code=5)  # The other members have not confirmed the new target yet.
    signers.run("alice", "policy show --trust trust.json")


def start_publisher(acme: HelmRelease) -> None:
    acme.run("USER=root\n" + read_commands("publish-targets.md", "A directory"))
    with (acme.lab.root / TEAM.lstrip("/") / "publisher/agent.toml").open("a") as settings:
        settings.write(read_table("publish-targets.md", "A directory", 1))
    agent = acme.signers.command("publisher", "agent run")
    acme.lab.daemon("publisher", f"PATH=/opt/client/bin:$PATH {agent}")


def release_and_verify(acme: HelmRelease, version: str) -> None:
    acme.signers.release(version)
    verify(acme, version)


def verify(acme: HelmRelease, version: str) -> None:
    """Verify the file that the publisher delivered, with the bundle and status file from the Ingress."""
    file = f"/srv/downloads/widget/{version}/widget-{version}.txt"
    bundle = f"widget@{version}.quorumseal.json"
    output = acme.wait_for(f"""
        cd {TEAM}
        curl --fail --silent --show-error --fail-early -O {BUNDLES}/{bundle} -O {BUNDLES}/status.json
        quorumseal verify {file} --bundle {bundle} --status status.json --trust trust.json --version {version}
    """)
    assert "Verified" in output


def check_typos_are_refused(acme: HelmRelease) -> None:
    def find_processes() -> set[str]:
        return {pod["status"]["containerStatuses"][0]["containerID"] for pod in acme.wait_for_pods()}

    values = acme.values.read_text()
    before = find_processes()
    typos = {
        "coordinator.toml": f"{values}extraTables: '[artifacts'\n",
        "job.kye": f"{values}extraTables: |\n  [ci]\n  job_key = 'job.kye'\n",
        '"quorumsael" does not exist': values.replace("example/quorumseal", "example/quorumsael"),
    }
    for named, text in typos.items():
        acme.values.write_text(text)
        assert "pre-upgrade hooks failed" in acme.deploy(exit_code=1)
        assert named in " ".join(acme.run("kubectl -n acme logs acme-check").split())
    acme.values.write_text(values)
    assert find_processes() == before
    acme.signers.run("bob", "list")


def add_job_key(acme: HelmRelease) -> None:
    script = read_commands("ci.md", "1. The operator creates a key for jobs")
    invite, join, *rest = script.replace("quorumseal-coordinator", "~/acme").splitlines()
    invited = acme.signers.run("alice", invite.removeprefix("quorumseal "), exit_code=5)
    (invitation,) = re.findall(r"pipelines@acme@\S+", invited)
    acme.run("\n".join([f"{join.replace('INVITATION', invitation)} {acme.confirmation()}", *rest]))
    create = re.findall(r".*quorumseal-keys.*", read_commands("kubernetes.md", "3."))[0]
    acme.run(f"{create} --dry-run=client -o yaml | kubectl -n acme replace -f -")
    table = read_table("ci.md", "2. The operator enables")
    acme.values.write_text(f"{acme.values.read_text()}extraTables: |\n{indent(table, '  ')}")
    acme.deploy()
    wait_for_new_pods(acme, "cat coordinator/coordinator.toml | grep job_key")


def wait_for_new_pods(acme: HelmRelease, command: str) -> None:
    """Wait until a command succeeds in the active pod, and check that the coordinator has no problems."""
    acme.wait_for(f"kubectl -n acme exec deployment/acme-coordinator -c coordinator -- {command}")
    acme.wait_for_pods()
    acme.wait_for(acme.signers.command("bob", "list"))
    assert "has 1 warning" in acme.wait_for(DOCTOR)


def back_up_twice(acme: HelmRelease) -> None:
    for _ in range(2):
        script = read_commands("backup.md", "1. The operator backs up")
        assert "Backed up" in acme.run(f"{script} --data-dir ~/acme")
        time.sleep(1)  # A backup is named after the second in which it was made.
    assert len(acme.run("ls backups").split()) == 2
    acme.run("cp -a ~/acme ~/saved-acme")


def restore(acme: HelmRelease) -> None:
    """Restore the newest backup, Carol's export, and the status file that was downloaded earlier."""
    acme.run(f"rm -f {TEAM}/carol.transfer")
    acme.signers.run("carol", "fetch --log carol.transfer")
    script = read_commands("backup.md", "5. The operator restores").replace("carol", f"{TEAM}/carol")
    acme.run(script.replace("backups/FILE.backup", '"$(ls -t backups/* | head -n 1)"') + " --data-dir ~/acme")


def connect_witnesses(acme: HelmRelease) -> None:
    for name in (*SIGNERS, "publisher"):
        acme.wait_for(acme.signers.command(name, "list"))
    assert "has 1 warning" in acme.wait_for(DOCTOR)


def restore_after_losing_a_pod_during_a_read(acme: HelmRelease) -> None:
    acme.run(read_commands("backup.md", "3. The operator downloads"))
    active, _ = acme.wait_for_pods()
    reads = f"""SELECT pid FROM pg_stat_activity JOIN pg_locks USING (pid)
        WHERE client_addr = '{active["status"]["podIP"]}' AND relation = 'head'::regclass
        AND pid NOT IN (SELECT pid FROM pg_locks WHERE locktype = 'advisory')"""  # noqa: S608 - the lab's address
    # The pod reads the log every second. This lock makes one read wait until the pod has been cut off.
    locker = f'{_PSQL} -c "BEGIN; LOCK TABLE head; SELECT pg_sleep({MAX_WAIT_SECONDS})"'
    acme.lab.daemon("locker", f"PGAPPNAME=locker {locker}")
    acme.wait_for_rows(f"{reads} AND NOT granted AND query NOT LIKE '%advisory%'")
    with cut_off(acme, active):
        acme.wait_for_rows(
            "SELECT pg_terminate_backend(pid) FROM pg_stat_activity WHERE application_name = 'locker'"
        )
        acme.run(read_commands("kubernetes.md", "Back up and restore"))
        acme.wait_for_rows(f"{reads} AND granted AND state_change < now() - interval '10 s'")
        restore(acme)
    # The guide uses Helm instead of kubectl scale if the values have changed.
    acme.deploy()
    connect_witnesses(acme)


def destroy_and_restore(acme: HelmRelease) -> None:
    acme.run(read_commands("backup.md", "3. The operator downloads"))
    acme.run("kubectl delete namespace acme; rm -r ~/acme")
    destroy_storage(acme.lab)
    create_storage(acme.lab)
    acme.run("cp -a ~/saved-acme ~/acme")
    restore(acme)
    acme.create_namespace()
    acme.deploy()
    acme.set_up_dns()
    connect_witnesses(acme)
    for version in ("1.0", "1.1"):  # Only Carol's export contains the second release.
        verify(acme, version)


def upgrade(acme: HelmRelease) -> None:
    acme.lab.change_version("1.0.1")
    acme.push_image()
    acme.deploy()
    wait_for_new_pods(acme, "quorumseal --version | grep -F 1.0.1")


@contextmanager
def delete(acme: HelmRelease, pod: Any) -> Iterator[None]:
    acme.run(f"kubectl -n acme delete pod {pod['metadata']['name']} --wait=false")
    yield


@contextmanager
def freeze(acme: HelmRelease, pod: Any) -> Iterator[None]:
    state = f"/sys/fs/cgroup/freezer/kubepods/burstable/pod{pod['metadata']['uid']}/freezer.state"
    acme.run(f"echo FROZEN >{state}")
    yield
    acme.run(f"echo THAWED >{state}")


@contextmanager
def cut_off(acme: HelmRelease, pod: Any) -> Iterator[None]:
    rule = f"PREROUTING --table raw --source {pod['status']['podIP']} --jump DROP"
    acme.run(f"iptables --insert {rule}")
    yield
    acme.run(f"iptables --delete {rule}")


class Acknowledgment(NamedTuple):
    """A request or an approval for which a member's command reported success."""

    version: str
    signer: str
    at: float


class SteadyLoad:
    """Requests and approves one release after another, and abandons a release if a command fails."""

    def __init__(self, signers: Signers) -> None:
        self._signers = signers
        self.stop = threading.Event()
        self.acknowledged: list[Acknowledgment] = []
        self.failures = 0

    def run(self) -> None:
        """Keep releasing until ``stop`` is set."""
        for version in (f"1.{number}" for number in count()):
            self._signers.lab.run(f"echo {version} >{TEAM}/widget.txt")
            for name in SIGNERS:
                if self.stop.is_set():
                    return
                action = "request" if name == "alice" else "approve"
                command = self._signers.command(name, f"{action} widget@{version} widget.txt --yes")
                if not self._signers.lab.run(f"{command} && echo ACKNOWLEDGED || true").endswith(
                    "ACKNOWLEDGED\n"
                ):
                    self.failures += 1
                    break
                self.acknowledged.append(Acknowledgment(version, name, time.monotonic()))

    def wait_for_acknowledgment(self) -> float:
        """Wait for the next command that succeeds, and return the time at which it ended."""
        known = len(self.acknowledged)
        return eventually(lambda: self.acknowledged[known:], "a successful command")[0].at


def test_nothing_acknowledged_is_lost_if_the_active_pod_is_deleted_frozen_or_cut_off(
    acme: HelmRelease, capfd: pytest.CaptureFixture[str]
) -> None:
    load = SteadyLoad(acme.signers)
    report = ["Seconds from each fault until the standby was ready/until a command succeeded:"]
    with ThreadPoolExecutor() as threads:
        running = threads.submit(load.run)
        try:
            for fault in (delete, freeze, cut_off):
                times = [fail_over(acme, load, fault) for _ in range(ROUNDS)]
                report.append(f"  {fault.__name__}: {' '.join(times)}")
        finally:
            load.stop.set()
        running.result()
    report.append(f"{len(load.acknowledged)} commands succeeded, and {load.failures} failed.")
    with capfd.disabled():
        sys.stderr.write("\n".join(["", *report, ""]))
    check_logged(acme, load.acknowledged)


def fail_over(
    acme: HelmRelease, load: SteadyLoad, fault: Callable[[HelmRelease, Any], AbstractContextManager[None]]
) -> str:
    """Keep a fault in the active pod until the standby has taken over, and return how long that took."""
    active, standby = acme.wait_for_pods()
    load.wait_for_acknowledgment()
    began = time.monotonic()
    with fault(acme, active):
        acme.run(f"kubectl -n acme wait --for=condition=Ready --timeout=5m pod/{standby['metadata']['name']}")
        return f"{time.monotonic() - began:.1f}/{load.wait_for_acknowledgment() - began:.1f}"


def check_logged(acme: HelmRelease, acknowledged: Sequence[Acknowledgment]) -> None:
    """Check the log with a new auditor, who must get every entry from the coordinator."""
    acme.wait_for_pods()
    acme.signers.run("ada", acme.invite_auditor("ada"))
    logged = set()
    for version in {version for version, _, _ in acknowledged}:
        record = json.loads(acme.signers.run("ada", f"show widget@{version} --json"))["record"]
        approvals = (approval for role in record["requests"][0]["roles"] for approval in role["approvals"])
        logged |= {(version, approval["signer"]) for approval in approvals}
    assert {(version, signer) for version, signer, _ in acknowledged} <= logged
