# SPDX-License-Identifier: Apache-2.0
"""Measure `quorumseal gate` as a process, between a real coordinator and the stand-in of GitHub.

It prints what the gate answers in each case, how soon after the last approval, and its processor time.
The aims are those of 0.1.0: its usual best delay, and its processor time at the size of --deep.
"""

import argparse
import os
import time
from collections.abc import Mapping, Sequence
from pathlib import Path
from statistics import median
from tempfile import TemporaryDirectory
from typing import Final, NamedTuple

from scripts.expectations import wait_until
from scripts.measurements.costs import beside
from tests.forges.stage.github import GitHubDouble, Run, make_app_key, served
from tests.forges.stage.story import add_gate_settings, build, states
from tests.stage.team import Team, gather

_POLICY: Final = """\
organisation = "acme"
machines = {{ gate = ["pipelines"] }}
[[rule]]
action = "release"
products = ["widget"]
requesters = ["everyone", "pipelines"]
quorum = {{ engineering = {seats} }}
[[rule]]
action = "revoke"
products = ["widget"]
requester_counts = true
quorum = {{ engineering = 2 }}
[people]
{people}
"""
_APPROVERS: Final = ("bob", "carol", "dan", "erin")


class Figures(NamedTuple):
    """What one run of the gate has done."""

    answers: Mapping[str, list[str]]
    delays: list[float]
    """From the end of the last approver's command.  The job may have been let go before."""
    processor_seconds: float
    """Of the gate and its children, from its start to its end."""


def measure_gate(team: Team, releases: int, seats: int, **environment: str) -> Figures:
    """The gate gets this environment; its output is in ``gate.log`` on its machine."""
    with served(GitHubDouble(make_app_key()[0].public_key())) as github:
        approvers = _APPROVERS[:seats]
        people = "\n".join(f'{name} = ["engineering"]' for name in ("alice", *approvers))
        team.found(policy=_POLICY.format(seats=seats, people=people))
        add_gate_settings(
            team.machine("gate") / ".quorumseal", "github", github.url, 'Rita-at-Acme = "alice"'
        )
        honest = [github.push_tag(f"v1.{each}", build(f"1.{each}")) for each in range(releases)]
        moved, replaced = (github.push_tag(f"v{each}", build(each)) for each in ("2.0", "3.0"))
        with (team.machine("gate") / "gate.log").open("w") as log:
            team.environment, team.forks = environment, False  # its start counts, too
            gate = team.spawn("gate", "gate --json", stdout=log, stderr=log)
            team.environment = {}
        wait_until("the gate has seen each job", lambda: all(run.notes for run in github.runs.values()))
        delays = [_approve(team, approvers, run) for run in honest]
        github.tags["v2.0"] = "bad0" * 10
        _approve(team, approvers, moved)
        github.upload(replaced, build("3.0", b"with a worm"))
        _approve(team, approvers, replaced)
        gate.terminate()
        _, status, used = os.wait4(gate.pid, 0)
        gate.returncode = os.waitstatus_to_exitcode(status)
    if gate.returncode:
        raise RuntimeError(f"the gate ended with {gate.returncode}")
    answers = {
        "approved": sorted({state for run in honest for state in states(run)}),
        "approved, and the tag has moved": states(moved),
        "approved, and a file was replaced": states(replaced),
    }
    return Figures(answers, delays, used.ru_utime + used.ru_stime)


def _approve(team: Team, approvers: Sequence[str], run: Run) -> float:
    (files,) = team.machine("gate").glob(f".quorumseal/held/*-{run.number}-1/dist")
    for name in approvers:
        team.run(name, f"approve widget@{run.branch[1:]} {files} --yes --despite new-job --why Read.")
    approved_at = time.monotonic()
    wait_until("the gate answers", lambda: run.answers)
    return max(run.answered_at - approved_at, 0)


def main() -> None:
    parser = argparse.ArgumentParser(prog="scripts/measure gate", description=__doc__)
    parser.add_argument("--deep", action="store_true", help="five releases and four approvers, not one")
    releases, seats = (5, 4) if parser.parse_args().deep else (1, 1)
    with TemporaryDirectory() as scratch, gather(Path(scratch)) as team:
        figures = measure_gate(team, releases, seats)
    for case, answers in figures.answers.items():
        print(f"{case:38}the job is {', '.join(answers)}")
    delays = figures.delays
    print(f"{'seconds after the last approval':38}{beside(median(delays), 1.3)}, at most {max(delays):.2f}")
    print(f"{'processor seconds for each job':38}{beside(figures.processor_seconds / (releases + 2), 0.63)}")


if __name__ == "__main__":
    main()
