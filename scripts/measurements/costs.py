# SPDX-License-Identifier: Apache-2.0
"""What commands cost.  They run in turns, so that a busy machine slows all alike."""

import subprocess
import sys
from collections.abc import Mapping, Sequence, Set
from pathlib import Path
from statistics import median
from typing import Final, NamedTuple

# A process inherits the peak memory of its parent, so the parent is as small as can be: some 8 MiB.
_PARENT: Final = """
import os, sys
silent = [(os.POSIX_SPAWN_OPEN, stream, os.devnull, os.O_WRONLY, 0) for stream in (1, 2)]
_, status, used = os.wait4(os.posix_spawnp(sys.argv[1], sys.argv[1:], os.environ, file_actions=silent), 0)
print(os.waitstatus_to_exitcode(status), used.ru_utime + used.ru_stime, used.ru_maxrss)
"""
_PEAK_UNITS_PER_MIB: Final = 1 << 20 if sys.platform == "darwin" else 1 << 10


class Cost(NamedTuple):
    """Processor time and peak memory."""

    seconds: float
    mib: float

    def __str__(self) -> str:
        return f"{self.seconds:.3f} s, {self.mib:.0f} MiB"


def measure(
    commands: Mapping[str, Sequence[str]], directory: Path, turns: int, exits: Set[int] = frozenset({0})
) -> dict[str, Cost]:
    """Return the medians of each command."""
    rounds = [{name: _run(words, directory, exits) for name, words in commands.items()} for _ in range(turns)]
    return {
        name: Cost(median(each[name].seconds for each in rounds), median(each[name].mib for each in rounds))
        for name in commands
    }


def _run(words: Sequence[str], directory: Path, exits: Set[int]) -> Cost:
    answer = subprocess.check_output(
        [sys.executable, "-I", "-S", "-c", _PARENT, *words], cwd=directory, text=True
    )
    code, seconds, peak = answer.split()
    if int(code) not in exits:
        raise RuntimeError(f"{' '.join(words)} ended with {code}, so its cost means nothing")
    return Cost(float(seconds), int(peak) / _PEAK_UNITS_PER_MIB)


def beside(figure: float, aim: float, decimals: int = 2) -> str:
    """Return a figure with its aim, and a ! if it is beyond."""
    return f"{figure:6,.{decimals}f}{'!' if figure > aim else ' '}(aim {aim:,})"
