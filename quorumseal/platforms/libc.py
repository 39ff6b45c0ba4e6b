# SPDX-License-Identifier: Apache-2.0
"""Functions of the C library that Python does not offer on every operating system."""

import ctypes
import os
import sys
from contextlib import suppress
from typing import Final

LIBC: Final = ctypes.CDLL("ucrtbase" if sys.platform == "win32" else None, use_errno=True)
"""The C library that Python has already loaded, so that no directory is searched for it."""

_M_ARENA_MAX = -8  # An option of glibc's mallopt.
_USAGE_WORDS = 12  # The size of macOS's rusage_info_v0.
_FOOTPRINT_WORD = 9  # The position of its ri_phys_footprint.

if sys.platform == "win32":

    def pread(descriptor: int, size: int, offset: int, /) -> bytes:
        """Read up to ``size`` bytes at ``offset``. Unlike on Unix, this moves the file position."""
        os.lseek(descriptor, offset, os.SEEK_SET)
        return os.read(descriptor, size)

else:
    pread = os.pread


def measure_macos_memory(pid: int) -> int:
    """Return how many bytes of memory a process uses on macOS, including memory that was compressed.

    Raises:
        ProcessLookupError: If the process has ended.
        OSError: If the memory cannot be measured.
    """
    usage = (ctypes.c_uint64 * _USAGE_WORDS)()
    if LIBC.proc_pid_rusage(pid, 0, usage):
        raise OSError(ctypes.get_errno(), os.strerror(ctypes.get_errno()))
    return int(usage[_FOOTPRINT_WORD])


def use_one_heap() -> None:
    """Make new threads share glibc's main heap (arena). Call this before gRPC starts its threads.

    By default, each thread gets its own heap, which keeps the memory that was freed there. Data
    arrives on any of gRPC's threads, so the peak memory would grow with the number of those threads.
    """
    with suppress(AttributeError):  # Other C libraries do not have this function.
        LIBC.mallopt(_M_ARENA_MAX, 1)
