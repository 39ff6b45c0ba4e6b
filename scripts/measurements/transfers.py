# SPDX-License-Identifier: Apache-2.0
"""Measure artifact transfers through a real coordinator on loopback, and print each result with its target.

The first part compares the elapsed time of an upload and of a download with cp plus openssl dgst, and reports
the agent's peak memory. The second part sends vetoes while ten uploads are running, some of them from the
signer who vetoes. Run this on a quiet machine. It needs openssl, and 12 GB for temporary files.
"""

import hashlib
import os
import subprocess
import sys
import time
from argparse import ArgumentParser
from collections.abc import Sequence
from contextlib import ExitStack
from pathlib import Path
from statistics import median
from tempfile import TemporaryDirectory
from typing import Final

from quorumseal.kernel.documents import Sha256, Subject, write_payload
from quorumseal.kernel.statements import Rejection, Request
from quorumseal.proofs.signatures.dsse import sign_payload
from quorumseal.rules.statement_notes import RequestNotes
from scripts.expectations import expect, wait_until
from scripts.measurements.costs import format_result, measure
from signer_agent.agent import Agent
from signer_agent.home.home import AgentHome
from tests.harness.documents import DAY, names, request
from tests.harness.grpc_org import now
from tests.harness.process_org import OPERATOR, THREE, ProcessOrg, open_process_org

_UPLOADS: Final = 10
_VETOES: Final = 5
_TRANSFER: Final = """
import sys
from quorumseal.wire.artifact_transfer import download_artifact, upload_artifact
from signer_agent.agent import Agent
from signer_agent.home.home import AgentHome
home, digest, path, *request = sys.argv[1:]
with Agent(AgentHome.find(home)) as agent:
    agent.sync()
    transfer = upload_artifact if request else download_artifact
    transfer(agent.transport, *request, bytes.fromhex(digest), path)
"""
"""An agent that only transfers a file. The real commands also inspect it, which is measured elsewhere."""


def main() -> None:
    parser = ArgumentParser(prog="scripts/measure transfers", description=__doc__)
    parser.add_argument("--smallest", action="store_true", help="use tiny inputs, to check that this runs")
    parser.add_argument("--deep", action="store_true", help="run three rounds instead of one")
    arguments = parser.parse_args()
    is_smallest, rounds = arguments.smallest, 3 if arguments.deep else 1
    mib = 1 if is_smallest else 1024
    print(f"Load average at the start: {os.getloadavg()[0]:.1f} on {os.cpu_count()} cores")
    with TemporaryDirectory() as scratch, open_process_org(Path(scratch)) as org:
        org.create_organization()
        _compare_with_copying(org, mib, rounds)
        _veto_during_uploads(org, mib, check_overlap=not is_smallest)


def _compare_with_copying(org: ProcessOrg, mib: int, rounds: int) -> None:
    source, copy = org.directory / "source", org.directory / "copy"
    results: dict[str, list[tuple[float, float]]] = {"upload": [], "download": []}
    references = []
    for number in range(rounds):
        with source.open("wb") as file:
            file.writelines([os.urandom(1 << 20)] * mib)
        digest = _hash(source)
        asked = _request(org, "alice", f"1.{number}", digest)
        os.sync()
        references.append(_run(("sh", "-c", f"cp '{source}' '{copy}' && openssl dgst -sha256 '{copy}'"))[0])
        copy.unlink()
        results["upload"].append(_run(_transfer(org, "alice", digest, source, asked.digest)))
        results["download"].append(_run(_transfer(org, "bob", digest, copy)))
        copy.unlink()
        _veto(org, asked)
    print(f"{mib:,} MiB: elapsed time relative to cp plus openssl dgst ({median(references):.2f} s), and MiB")
    for name, runs in results.items():
        ratio = median(seconds / reference for (seconds, _), reference in zip(runs, references, strict=True))
        print(f"  {name:9}{format_result(ratio, 5)}{format_result(max(peak for _, peak in runs), 128, 0)}")


def _veto_during_uploads(org: ProcessOrg, mib: int, *, check_overlap: bool) -> None:
    vetoed = [_request(org, "alice", f"2.{number}", os.urandom(32)) for number in range(_VETOES)]
    commands = []
    for number in range(_UPLOADS):
        name, path = [*THREE][number % len(THREE)], org.directory / f"sparse-{number}"
        path.write_text(str(number))
        os.truncate(path, mib << 20)
        digest = _hash(path)
        commands.append(_transfer(org, name, digest, path, _request(org, name, f"3.{number}", digest).digest))
    partials = org.computer(OPERATOR) / "quorumseal-coordinator" / "artifacts" / "partial"
    with ExitStack() as stack:
        uploads = [stack.enter_context(subprocess.Popen(command)) for command in commands]
        for upload in uploads:
            stack.callback(upload.kill)
        if check_overlap:
            wait_until("all uploads have started", lambda: len([*partials.glob("*/*")]) == _UPLOADS)
        seconds = [_veto(org, asked) for asked in vetoed]
        if check_overlap:
            expect("all uploads were still running", all(upload.poll() is None for upload in uploads))
    print(f"Seconds from sending a veto to reading it in the log, during {_UPLOADS} uploads")
    print(f"  slowest of {_VETOES}{format_result(max(seconds), 1)}")


def _hash(path: Path) -> bytes:
    with path.open("rb") as file:
        return hashlib.file_digest(file, "sha256").digest()


def _home(org: ProcessOrg, name: str) -> str:
    return str(org.computer(name) / ".quorumseal")


def _transfer(org: ProcessOrg, name: str, digest: bytes, path: Path, *request_digest: str) -> Sequence[str]:
    return (sys.executable, "-c", _TRANSFER, _home(org, name), digest.hex(), str(path), *request_digest)


def _run(command: Sequence[str]) -> tuple[float, float]:
    """Return a command's elapsed seconds and its peak memory in MiB."""
    began = time.monotonic()
    cost = measure({"command": command}, Path.cwd(), 1)["command"]
    return time.monotonic() - began, cost.mib


def _request(org: ProcessOrg, name: str, version: str, digest: bytes) -> Request:
    with Agent(AgentHome.find(_home(org, name))) as agent:
        artifacts = (Subject(name="widget.bin", digest=Sha256(sha256=digest)),)
        notes = RequestNotes(deadline=now() + DAY).to_json()
        asked = request(name, agent.sync().policy, now(), version=version, artifacts=artifacts, notes=notes)
        agent.send(sign_payload(write_payload(asked), agent.open_signing_key()), ())
        return asked


def _veto(org: ProcessOrg, asked: Request) -> float:
    """Veto a request as bob, and return the seconds until his agent has read the veto in the log."""
    with Agent(AgentHome.find(_home(org, "bob"))) as agent:
        agent.sync()
        veto = Rejection(signer="bob", signed_at=now(), request=asked.digest, roles=names(THREE["bob"]))
        signed, began = sign_payload(write_payload(veto), agent.open_signing_key()), time.monotonic()
        if asked.digest in agent.send(signed, ()).open_ceremonies:
            raise RuntimeError("the veto did not end the request")
        return time.monotonic() - began


if __name__ == "__main__":
    main()
