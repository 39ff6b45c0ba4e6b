# SPDX-License-Identifier: Apache-2.0
"""Measure the CPU time and memory of commands. The commands alternate, so system load affects all equally."""

import subprocess
import sys
from collections.abc import Mapping, Sequence, Set
from pathlib import Path
from statistics import median
from typing import Final, NamedTuple

# A process inherits its parent's peak memory, so each command is started by a minimal parent of about 8 MiB.
_PARENT: Final = """
import os, sys
silent = [(os.POSIX_SPAWN_OPEN, stream, os.devnull, os.O_WRONLY, 0) for stream in (1, 2)]
_, status, used = os.wait4(os.posix_spawnp(sys.argv[1], sys.argv[1:], os.environ, file_actions=silent), 0)
print(os.waitstatus_to_exitcode(status), used.ru_utime + used.ru_stime, used.ru_maxrss)
"""
_PEAK_UNITS_PER_MIB: Final = 1 << 20 if sys.platform == "darwin" else 1 << 10


class Cost(NamedTuple):
    """The CPU time and peak memory of a command."""

    seconds: float
    mib: float

    def __str__(self) -> str:
        return f"{self.seconds:.3f} s, {self.mib:.0f} MiB"


def measure(
    commands: Mapping[str, Sequence[str]], directory: Path, rounds: int, exits: Set[int] = frozenset({0})
) -> dict[str, Cost]:
    """Run each command ``rounds`` times, and return its median cost. Its exit code must be in ``exits``."""
    runs = [
        {name: _run(command, directory, exits) for name, command in commands.items()} for _ in range(rounds)
    ]
    return {
        name: Cost(median(costs[name].seconds for costs in runs), median(costs[name].mib for costs in runs))
        for name in commands
    }


def _run(command: Sequence[str], directory: Path, exits: Set[int]) -> Cost:
    answer = subprocess.check_output(
        [sys.executable, "-I", "-S", "-c", _PARENT, *command], cwd=directory, text=True
    )
    code, seconds, peak = answer.split()
    if int(code) not in exits:
        raise RuntimeError(f"{' '.join(command)} exited with code {code}, so the measurement is invalid")
    return Cost(float(seconds), int(peak) / _PEAK_UNITS_PER_MIB)


def format_result(figure: float, target: float, decimals: int = 2) -> str:
    """Format a result with its target, and mark it with "!" if it exceeds the target."""
    return f"{figure:6,.{decimals}f}{'!' if figure > target else ' '}(target {target:,})"
