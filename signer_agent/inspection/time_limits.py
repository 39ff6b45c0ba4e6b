# SPDX-License-Identifier: Apache-2.0
"""How long reading an artifact may take, which depends only on its size.

If an honest archive came near its limit, approvers would disagree because of their processors. The limit is
therefore about seven times what a server needs for source code that is compressed with xz. Most archive bombs
end much sooner, at the limits on sizes and counts in ``formats.decompression``.
"""

from collections.abc import Iterable
from contextlib import suppress
from pathlib import Path
from typing import Final

ELAPSED_SECONDS_PER_CPU_SECOND: Final = 4
"""A busy computer gives a process only a part of a processor."""
_BASE_CPU_SECONDS: Final = 30
_CPU_SECONDS_PER_MIB: Final = 3
_MAX_CPU_SECONDS_FOR_SIZE: Final = 3600
_ELAPSED_SECONDS_PER_FILE: Final = 1


def cpu_seconds_to_read(size: int) -> float:
    """Return the limit on the CPU time for reading an artifact of ``size`` bytes once."""
    return _BASE_CPU_SECONDS + _cpu_seconds_for_size(size)


def extra_seconds_for_files(paths: Iterable[str]) -> float:
    """Return the elapsed time that these artifacts add to the deadline of a whole inspection."""
    seconds = 0.0
    for path in paths:
        seconds += _ELAPSED_SECONDS_PER_FILE
        with suppress(OSError):  # The inspection reports a file that cannot be read.
            seconds += ELAPSED_SECONDS_PER_CPU_SECOND * _cpu_seconds_for_size(Path(path).stat().st_size)
    return seconds


def _cpu_seconds_for_size(size: int) -> float:
    return min(_CPU_SECONDS_PER_MIB * size / (1 << 20), _MAX_CPU_SECONDS_FOR_SIZE)
