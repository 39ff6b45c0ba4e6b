# SPDX-License-Identifier: Apache-2.0
"""Tests for ``quorumseal export approvals``."""

import shutil
import subprocess
import threading
from collections.abc import Iterator
from pathlib import Path

import pytest

from coordinator.publication.bundle_writer import BundleWriter
from coordinator.server.addon_host import CoordinatorHost
from quorumseal.addon_api.host_interfaces import start_services
from quorumseal.kernel.statements import Request
from quorumseal_addons.exports import service
from tests.harness.agents import open_agent_factory
from tests.harness.cli_org import CliOrg
from tests.harness.database_org import eventually
from tests.harness.documents import signer
from tests.harness.grpc_org import GrpcOrg
from tests.harness.in_memory_org import POLICY

pytestmark = pytest.mark.slow
KEYS = {
    "alice": "alice alice/p256 alice/2/hybrid/p256",
    "bob": "bob bob/2/hybrid",
    "dan": "dan dan/stick dan/2/hybrid/stick",
}


@pytest.fixture
def people(
    tmp_path: Path, monkeypatch: pytest.MonkeyPatch, capsys: pytest.CaptureFixture[str]
) -> Iterator[CliOrg]:
    signers = (
        signer(KEYS[member.name], *member.roles) if member.name in KEYS else member
        for member in POLICY.signers
    )
    with open_agent_factory(tmp_path, signers=tuple(signers)) as laptops:
        yield CliOrg(laptops, tmp_path / "work", monkeypatch, capsys)


def export_line(people: CliOrg, asked: Request) -> str:
    people.org.cosign_checkpoint()
    people.build(people.org.bundle(asked), "bundle.json")
    people.build(people.org.status_file(), "status.json")
    return f"export approvals bundle.json --trust {people.laptops.home('rita').trust_file} --to out --json"


@pytest.mark.skipif(not shutil.which("cosign"), reason="exported approvals, for lack of cosign")
@pytest.mark.parametrize(
    "approvers",
    ["alice/p256 bob dan/stick", "alice/2/hybrid/p256 bob/2/hybrid dan/2/hybrid/stick"],
    ids=["classical", "hybrid"],
)
def test_each_printed_command_checks_an_approval(people: CliOrg, approvers: str) -> None:
    people.run("rita", "request widget@1.0 widget.tar.gz --yes")
    asked = people.org.approve(people.ceremony_states()[0].request, approvers)
    rows = people.run("rita", export_line(people, asked)).json["approvals"]
    commands = [row[tool] for row in rows for tool in ("cosign", "openssl", "ssh-keygen") if tool in row]
    assert len(commands) == 5
    subprocess.run(["sh", "-ec", "\n".join(commands)], capture_output=True, check=True)


def test_nothing_is_written_of_a_release_that_is_revoked(people: CliOrg) -> None:
    asked = people.org.release()
    people.org.release(action="revoke")
    people.run("rita", export_line(people, asked), exit_code=4)
    assert not (people.directory / "out").exists()


def test_the_coordinator_publishes_them_if_its_settings_say_so(tmp_path: Path) -> None:
    settings, stop = tmp_path / "coordinator.toml", threading.Event()
    settings.write_text("")
    with GrpcOrg(f"sqlite:///{tmp_path / 'coordinator.sqlite'}") as served:
        host = CoordinatorHost(served.writer, BundleWriter(served.writer, []), settings)
        asked = served.approve(served.submit_request())
        served.witness()
        service.serve(host, stop)  # returns at once
        settings.write_text("[exports]\napprovals = true\n")
        (thread,) = start_services([service.__name__], host, stop)
        names = eventually(lambda: dict(host.published(asked.digest).beside))
        stop.set()
        thread.join()
    assert {*names} == {
        f"approvals/{who}.{end}" for who in ("alice", "carol") for end in ("pub", "sigstore.json")
    }
