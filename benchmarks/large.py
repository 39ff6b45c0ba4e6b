# SPDX-License-Identifier: Apache-2.0
"""Take a release of 500 packages, and one of a 2 GB file, from the request to "verify" at a terminal.

For each command, this prints the longest silence, and the peak memory of its largest process, which may be
the inspector or a sandboxed child. It also compares the CPU time of approving a local file of 500 MB with
that of "openssl dgst". It needs Linux, OpenSSL, and 12 GB for temporary files.
"""

import argparse
import json
import os
import re
import sys
import time
from contextlib import suppress
from itertools import pairwise
from pathlib import Path
from tempfile import TemporaryDirectory

from benchmarks.attacks import write_package
from benchmarks.costs import MEASURING_PARENT, Cost, read_cost, run_once
from tests.harness.process_org import ProcessOrg, open_process_org


def main() -> None:
    parser = argparse.ArgumentParser(prog="benchmarks/run large", description=__doc__)
    parser.add_argument("--smallest", action="store_true", help="use tiny inputs, to check that this runs")
    divisor = 100 if parser.parse_args().smallest else 1

    with TemporaryDirectory() as directory, open_process_org(Path(directory)) as team:
        team.create_organization(options="--product disk --product firmware").stop()
        team.forks = False  # A fork would inherit the memory of every command's modules.
        coordinator = team.serve()
        team.launcher = list(MEASURING_PARENT)
        team.environment["TERM"] = "xterm"

        print("The longest silence, the peak memory, and the CPU time of each command")
        _measure_packages(team, 500 // divisor)
        _measure_large_file(team, 2000 // divisor)
        _compare_with_openssl(team, 500 // divisor)

        status = Path(f"/proc/{coordinator.pid}/status").read_text()
        peak_kib = int(re.findall(r"VmHWM:\s*(\d+)", status)[0])
        print(f"\nThe coordinator's peak memory was {peak_kib / 1024:.0f} MiB.")


def _measure_packages(team: ProcessOrg, count: int) -> None:
    directory = team.computer("packages")
    for number in range(count):
        manifest = json.dumps({"name": f"@part{number}/widget", "version": "1.0.0"})
        files = {"package/package.json": manifest.encode(), "package/index.js": b"exports.n = %d;\n" % number}
        write_package(directory / f"part{number}-widget-1.0.0.tgz", files)

    print(f"\n{count} packages")
    _release(team, "widget@1.0.0", directory)


def _measure_large_file(team: ProcessOrg, megabytes: int) -> None:
    print(f"\nOne file of {megabytes:,} MB")
    _release(team, "disk@1.0.0", _write_file(team, "disk.img", megabytes))


def _release(team: ProcessOrg, release: str, path: Path) -> None:
    """Bob downloads the files, and Carol has her own. Any warning, such as a timeout, fails the run."""
    _run(team, "alice", f"request {release} {path} --yes")
    _run(team, "bob", f"review {release}")
    _run(team, "bob", f"approve {release} --yes")
    _run(team, "carol", f"approve {release} {path} --yes")
    _run(team, "alice", f"fetch {release} --to {team.computer('consumer')}")

    proofs = f"--bundle {release}.quorumseal.json --status status.json"
    product = release.partition("@")[0]
    _run(team, "consumer", f"verify {path} --trust trust.json --product {product} {proofs}")


def _compare_with_openssl(team: ProcessOrg, megabytes: int) -> None:
    print(f"\nA local file of {megabytes} MB")
    path = _write_file(team, "firmware.img", megabytes)
    _run(team, "alice", f"request firmware@1.0.0 {path} --no-upload --yes")

    for approver in ("bob", "carol"):
        approval = _run(team, approver, f"approve firmware@1.0.0 {path} --yes")
        openssl, _ = run_once(("openssl", "dgst", "-sha256", str(path)), path.parent)
        print(f"    {approval.seconds / openssl.seconds:.2f} times the CPU time of openssl dgst ({openssl})")


def _write_file(team: ProcessOrg, name: str, megabytes: int) -> Path:
    path = team.computer("build") / name
    block = b"\0" + os.urandom(999_999)  # No archive or compressed file starts with this byte.
    with path.open("wb") as file:
        file.writelines([block] * megabytes)
    return path


def _run(team: ProcessOrg, person: str, line: str) -> Cost:
    """Run a command at a terminal, print its measurements, and return its cost."""
    terminal, program_end = os.openpty()
    process = team.spawn(person, line, stderr=program_end)
    os.close(program_end)
    output, silence = watch_terminal(terminal)
    os.close(terminal)

    code, cost = read_cost(team.finish(process).out)
    if code:
        sys.exit(f"{line} exited with code {code}, so the measurement is invalid:\n{output}")

    label = f"{line.split()[0]} ({person})"
    results = f"{silence:6.2f} s {cost.mib:5.0f} MiB"
    print(f"  {label:18}{results}  {cost.seconds:5.1f} s of CPU time", flush=True)
    return cost


def watch_terminal(terminal: int) -> tuple[str, float]:
    """Read until the command ends. Return its output, and the longest time without any."""
    output = b""
    times = [time.monotonic()]
    with suppress(OSError):  # Linux reports a closed terminal as an error.
        while data := os.read(terminal, 1 << 16):
            output += data
            times.append(time.monotonic())
    times.append(time.monotonic())

    silence = max(later - earlier for earlier, later in pairwise(times))
    return output.decode(errors="replace"), silence


if __name__ == "__main__":
    main()
