# SPDX-License-Identifier: Apache-2.0
"""Measure signing with a threshold key while a key share holder or the coordinator is frozen or killed.

All participants are processes on loopback. Each output line shows the time from the last approval until the
signatures are published, and the total CPU time of the coordinator and all agents for the whole release.
"""

import os
import signal
import time
from argparse import ArgumentParser
from collections.abc import Callable, Iterable
from itertools import count
from pathlib import Path
from statistics import median
from subprocess import Popen
from tempfile import TemporaryDirectory

from scripts.expectations import wait_until
from tests.harness.process_org import OPERATOR, THREE, ProcessOrg, open_process_org

_SIX = {**THREE, "dan": "engineering", "erin": "security", "frank": "release"}
_VERSIONS = (f"1.{number}" for number in count())


def main() -> None:
    parser = ArgumentParser(prog="scripts/measure shares", description=__doc__)
    more = "use four of six holders instead of two of three, and sign five releases for each kind of failure"
    parser.add_argument("--deep", action="store_true", help=more)
    deep = parser.parse_args().deep
    roles, needed, times = (_SIX, 4, 5) if deep else (THREE, 2, 1)
    with TemporaryDirectory() as directory, open_process_org(Path(directory)) as team:
        team.create_organization(roles, options=f"--publish-to {directory}/published")
        team.stop()
        running = {OPERATOR: team.serve(), **{name: team.spawn(name, "agent run") for name in roles}}
        holders = ",".join(roles)
        team.run(
            "alice", f"release-key create --product widget --holders {holders} --threshold {needed} --yes"
        )
        for name in [*roles][1:]:
            team.sign_proposal(name)

        def restart() -> None:
            running[OPERATOR].kill()
            running[OPERATOR].wait()
            running[OPERATOR] = team.serve()

        failures: dict[str, Callable[[], None]] = {
            f"{needed} of {len(roles)} holders sign": lambda: None,
            "the coordinator is killed": restart,
            "one holder is frozen": lambda: running["alice"].send_signal(signal.SIGSTOP),
            "one holder is killed": running["alice"].kill,
        }
        for title, failure in [*failures.items()][: None if deep else 1]:
            waited, used = zip(
                *(_release(team, running.values(), failure) for _ in range(times)), strict=True
            )
            spent = "" if failure is restart else f", {median(used):.2f} s of CPU time"
            print(f"{title:28} {median(waited):5.2f} s{spent}", flush=True)


def _release(
    team: ProcessOrg, running: Iterable[Popen[str]], failure: Callable[[], None]
) -> tuple[float, float]:
    version, before = next(_VERSIONS), _processor_seconds(running)
    # In the larger team, the approval of the requester (alice) does not count, so dan must approve too.
    is_large = (team.directory / "dan").exists()
    team.release(version, approvers="dan bob carol" if is_large else "bob carol")
    began = time.monotonic()
    failure()
    signature = f"published/**/widget@{version}.signatures/SHA256SUMS.sig"
    wait_until(f"widget {version} is signed", lambda: any(team.directory.glob(signature)))
    return time.monotonic() - began, _processor_seconds(running) - before


def _processor_seconds(running: Iterable[Popen[str]]) -> float:
    fields = (Path(f"/proc/{process.pid}/stat").read_text().rpartition(")")[2].split() for process in running)
    return sum(int(field[11]) + int(field[12]) for field in fields) / os.sysconf("SC_CLK_TCK")


if __name__ == "__main__":
    main()
