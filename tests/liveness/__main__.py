# SPDX-License-Identifier: Apache-2.0
"""Replays histories of the liveness test, and prints their events and commands."""

import sys
from argparse import ArgumentParser

from tests.liveness.explorer import explore, summarize


def main() -> int:
    parser = ArgumentParser(prog="python -m tests.liveness", description=__doc__)
    parser.add_argument("seeds", type=int, nargs="+", metavar="SEED")
    parser.add_argument("--quiet", action="store_true", help="print only the histories that fail")
    options = parser.parse_args()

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
