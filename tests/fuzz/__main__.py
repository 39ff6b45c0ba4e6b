# SPDX-License-Identifier: Apache-2.0
"""Run the fuzz targets one after another. All durations are CPU time, not elapsed time."""

import os
import re
import resource
import shutil
import subprocess
import sys
from argparse import ArgumentParser
from pathlib import Path
from typing import Final

from tests.fuzz.run import fuzz, minimise
from tests.fuzz.target import GO_TARGETS, NAMES

PROJECT: Final = Path(__file__).parents[2]
LONGEST: Final = ("bundle", "status", "archives")
_MIN_ROUND_INPUTS: Final = 2000
_GO: Final = {**os.environ, "CGO_ENABLED": "0", "GOFLAGS": "-trimpath"}


def _run(words: list[str], directory: Path, cwd: Path) -> str:
    """Run a command and return its output, which goes to a log file so that it survives an interruption."""
    with (directory / "log.txt").open("w") as log:
        ended = subprocess.run(words, cwd=cwd, env=_GO, stdout=log, stderr=log, check=False)
    if ended.returncode != 0:
        raise ChildProcessError
    return (directory / "log.txt").read_text(errors="replace")


def _spent_by_children() -> float:
    return sum(resource.getrusage(resource.RUSAGE_CHILDREN)[:2])


def fuzz_go(name: str, seconds: float, directory: Path) -> str:
    """Fuzz a target of the Go verifier, and return a line of statistics.

    Each round is limited by a number of inputs, because Go's time limit counts elapsed time and can be
    reported as a failure.
    """
    package, function = GO_TARGETS[name]
    place = PROJECT / "verifier_go/internal" / package
    program = str(directory / "program")
    _run(["go", "test", "-c", f"-fuzz={function}", "-o", program], directory, place)
    flags = f"run=^$ fuzz={function} parallel=1 fuzzminimizetime=0".split()
    start = _spent_by_children()
    spent = 0.0
    inputs = 0
    while spent < seconds:
        count = _MIN_ROUND_INPUTS + int((seconds - spent) * inputs / spent if spent else 0)
        words = [f"-test.{flag}" for flag in (*flags, f"fuzztime={count}x", f"fuzzcachedir={directory}")]
        printed = _run([program, *words], directory, place)
        inputs += max(map(int, re.findall(r"execs: (\d+)", printed)), default=0)
        spent = _spent_by_children() - start
    return f"{spent:5.0f} s {inputs:>11,} inputs"


def main() -> int:
    names = [*NAMES, *(f"go-{target}" for target in GO_TARGETS)]
    parser = ArgumentParser("scripts/fuzz", description=__doc__, epilog=f"Targets: {', '.join(names)}.")
    parser.add_argument(
        "targets", nargs="*", default=names, metavar="TARGET", help="the targets to fuzz (default: all)"
    )
    parser.add_argument("--seconds", type=float, default=5, help="CPU time for each target (default: 5)")
    parser.add_argument("--deep", action="store_true", help="fuzz each target for one to ten minutes")
    parser.add_argument("--keep", action="store_true", help="add new Python inputs to the corpus")
    asked = parser.parse_args()
    failed = 0
    if unknown := set(asked.targets) - set(names):
        parser.error(f"there is no target {min(unknown)}")
    for target in asked.targets:
        if target not in NAMES and shutil.which("go") is None:
            sys.stdout.write(f"{target:16}NOT RUN, for lack of Go\n")
            continue
        name = target.removeprefix("go-")
        directory = PROJECT / "build/fuzz" / target
        (directory / "inputs").mkdir(parents=True, exist_ok=True)
        seconds = asked.seconds
        if asked.deep:
            seconds = 600 if name in LONGEST else 60

        try:
            said = (fuzz if name == target else fuzz_go)(name, seconds, directory) if seconds else ""
            said += minimise(name, directory) if asked.keep and name == target else ""
        except ChildProcessError:
            last = (directory / "log.txt").read_text(errors="replace").splitlines()[-40:]
            said = "\n".join(["FAILED", *(line[:200] for line in last)])
            failed = failed + 1
        sys.stdout.write(f"{target:16}{said}\n")
        sys.stdout.flush()
    return 1 if failed else 0


if __name__ == "__main__":
    sys.exit(main())
