# SPDX-License-Identifier: Apache-2.0
"""Replays histories of the liveness test, and prints their events and commands."""

import sys
from argparse import ArgumentParser

import pytest

from tests.liveness.explorer import explore, summarize
from tests.liveness.reverts import REVERTS


def main() -> int:
    parser = ArgumentParser(prog="python -m tests.liveness", description=__doc__)
    parser.add_argument("seeds", type=int, nargs="+", metavar="SEED")
    parser.add_argument("--quiet", action="store_true", help="print only the histories that fail")
    parser.add_argument("--revert", choices=REVERTS, metavar="NAME", help="plant this bug from reverts.py")
    options = parser.parse_args()

    if options.revert:
        REVERTS[options.revert].bug.plant(pytest.MonkeyPatch())

    outcomes = []
    for seed in options.seeds:
        trace: list[str] = []
        try:
            outcomes.append(explore(seed, trace))
        except AssertionError as error:
            print(f"Seed {seed} failed:", *trace, error, sep="\n  ", flush=True)
        else:
            if not options.quiet:
                print(f"Seed {seed} passed:", *trace, sep="\n  ", flush=True)

    print(summarize(outcomes))
    return 0 if len(outcomes) == len(options.seeds) else 1


if __name__ == "__main__":
    sys.exit(main())
