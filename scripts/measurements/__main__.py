# SPDX-License-Identifier: Apache-2.0
"""Print what verifying costs, each figure with its aim."""

import argparse
import hashlib
import inspect
import os
import re
import subprocess
import sys
from collections.abc import Iterable
from importlib import import_module
from itertools import islice
from pathlib import Path
from tempfile import TemporaryDirectory
from typing import Final

from quorumseal.kernel.documents import Sha256, Subject, read_file, write_file
from quorumseal.kernel.entries import read_body
from quorumseal.kernel.statements import Approval
from quorumseal.kernel.verifier import Bundle
from quorumseal.proofs.signatures.dsse import Envelope
from quorumseal.proofs.signatures.sigstore import sigstore_bundle
from quorumseal.proofs.strict_json.values import format_timestamp
from scripts.measurements.costs import beside, measure
from scripts.measurements.inputs import BadInput, status_with, with_the_logs_key, without_keys
from tests.harness.documents import ARTIFACT, GOOD, HOUR, START
from tests.harness.example_org import FIRST, FOUNDERS, ExampleOrg
from tests.harness.keys import secret

_PROJECT: Final = Path(__file__).parents[2]
_BUNDLE: Final = "release.quorumseal.json"
_VERIFY: Final = ("verify", ARTIFACT, "--trust", "trust.json", "--at", format_timestamp(START + HOUR))
_VERIFIERS: Final = {
    "Python": (str(Path(sys.executable).with_name("quorumseal")), *_VERIFY),
    "Go": ("./verifier", *_VERIFY),
}
_COSIGN: Final = (
    *("cosign", "verify-blob-attestation", "--insecure-ignore-tlog", "--type", Approval.TYPE),
    *("--key", "approver.pem", "--bundle", "approval.json", ARTIFACT),
)


def main() -> None:
    parser = argparse.ArgumentParser(prog="scripts/measure", description=__doc__)
    parser.add_argument("--deep", action="store_true", help="take more turns")
    parser.add_argument("--smallest", action="store_true", help="only show that it runs")
    arguments = parser.parse_args()
    short_turns, bad_turns, long_turns = (31, 5, 7) if arguments.deep else (5, 1, 1)
    releases, bad_inputs, megabytes = 10_000, None, 1000
    if arguments.smallest:
        short_turns, releases, bad_inputs, megabytes = 1, 2, 1, 1
    with TemporaryDirectory() as scratch:
        directory = Path(scratch)
        _prepare(directory)
        print("Medians of processor time and peak memory.  A figure beyond its aim has a !")
        _small_file(directory, "Ed25519 keys", FOUNDERS, short_turns)
        _small_file(directory, "a P-256 key among them", "alice/p256 bob carol dan", short_turns)
        _loaded_lines(directory)
        _long_status(directory, releases, short_turns)
        _bad_inputs(directory, "without keys", islice(without_keys(), bad_inputs), bad_turns)
        _bad_inputs(directory, "with the log's key", islice(with_the_logs_key(), bad_inputs), bad_turns)
        _large_file(directory, megabytes, long_turns)


def _prepare(directory: Path) -> None:
    built = subprocess.check_output(
        [_PROJECT / "scripts/build-verifier"], env={**os.environ, "DIST": str(directory)}, text=True
    )
    Path(built.strip()).rename(directory / "verifier")
    subprocess.run((sys.executable, "-m", "compileall", "-q", _PROJECT / "quorumseal"), check=True)
    (directory / "trust.json").write_bytes(write_file(FIRST.trust()))
    (directory / ARTIFACT).write_bytes(GOOD)


def _small_file(directory: Path, title: str, approvers: str, turns: int) -> None:
    bundle = ExampleOrg().release(approvers)
    (directory / _BUNDLE).write_bytes(bundle)
    approval = read_body(read_file(bundle, Bundle).entries[1], Envelope)
    key = secret(approvers.split()[0]).public
    (directory / "approval.json").write_bytes(sigstore_bundle(approval, key))
    (directory / "approver.pem").write_bytes(key.to_pem())
    costs = measure({**_VERIFIERS, "cosign": _COSIGN}, directory, turns)
    print(f"\nA small file, {title}, over cosign with one approval ({costs['cosign']})")
    for name, aim in ("Python", 1.75), ("Go", 0.25):
        print(f"  {name:7}{beside(costs[name].seconds / costs['cosign'].seconds, aim)}  ({costs[name]})")


def _loaded_lines(directory: Path) -> None:
    words = (sys.executable, "-v", *_VERIFIERS["Python"])
    told = subprocess.run(words, cwd=directory, capture_output=True, text=True, check=True).stderr
    modules = re.findall(r"(?m)^import '(quorumseal\b.*)' #", told)
    if "quorumseal.kernel.verifier" not in modules:
        raise RuntimeError("python -v no longer names what it imports")
    lines = sum(inspect.getsource(import_module(module)).count("\n") for module in modules)
    print(f"\nLines of ours that verify loads, in {len(modules)} files\n  Python {beside(lines, 7500, 0)}")


def _long_status(directory: Path, releases: int, turns: int) -> None:
    acme = ExampleOrg()
    (directory / _BUNDLE).write_bytes(acme.release())
    (directory / "long.json").write_bytes(status_with(acme, releases))
    print(f"\nSeconds that a status of {releases:,} releases adds")
    for name, words in _VERIFIERS.items():
        costs = measure({"without": words, "with": (*words, "--status", "long.json")}, directory, turns)
        added = costs["with"].seconds - costs["without"].seconds
        print(f"  {name:7}{beside(added, 0.2)}  ({costs['with']})")


def _bad_inputs(directory: Path, attacker: str, inputs: Iterable[BadInput], turns: int) -> None:
    print(f"\nBad input {attacker}: seconds and MiB in {', then in '.join(_VERIFIERS)}")
    for bad in inputs:
        (directory / _BUNDLE).write_bytes(bad.bundle)
        if bad.status is not None:
            (directory / "status.json").write_bytes(bad.status)
        costs = measure(_VERIFIERS, directory, turns, {bad.exit}).values()
        print(f"  {bad.title:34}", *(beside(cost.seconds, 1) + beside(cost.mib, 256, 0) for cost in costs))
        (directory / "status.json").unlink(missing_ok=True)


def _large_file(directory: Path, megabytes: int, turns: int) -> None:
    with (directory / ARTIFACT).open("w+b") as file:
        file.writelines([os.urandom(1_000_000)] * megabytes)
        file.seek(0)
        artifact = Subject(name=ARTIFACT, digest=Sha256(sha256=hashlib.file_digest(file, "sha256").digest()))
    (directory / _BUNDLE).write_bytes(ExampleOrg().release(artifacts=(artifact,)))
    costs = measure({**_VERIFIERS, "openssl": ("openssl", "dgst", "-sha256", ARTIFACT)}, directory, turns)
    print(f"\nA file of {megabytes:,} MB over openssl dgst ({costs['openssl']}), and MiB")
    for name in _VERIFIERS:
        ratio = costs[name].seconds / costs["openssl"].seconds
        print(f"  {name:7}{beside(ratio, 1.1)}{beside(costs[name].mib, 40, 0)}  ({costs[name]})")


if __name__ == "__main__":
    main()
