# SPDX-License-Identifier: Apache-2.0
"""Replays histories, and prints each event with its commands: ``python -m tests.recovery SEED...``."""

from argparse import ArgumentParser

import pytest

from tests.recovery.explorer import play_history
from tests.recovery.reverts import REVERTS


def main() -> None:
    parser = ArgumentParser("python -m tests.recovery", description="Play histories until one of them fails.")
    parser.add_argument("seeds", nargs="+", type=int, metavar="SEED")
    parser.add_argument("--revert", choices=REVERTS, help="put a vulnerability back first")
    arguments = parser.parse_args()
    with pytest.MonkeyPatch.context() as patch:
        if arguments.revert:
            REVERTS[arguments.revert](patch)
        for seed in arguments.seeds:
            situations = play_history(seed, trace=print)
            print(f"Seed {seed} violates no invariant. It covers: {'; '.join(sorted(situations))}.")  # noqa: T201


if __name__ == "__main__":
    main()
