# SPDX-License-Identifier: Apache-2.0
"""Calls a function in a forked, restricted process on Linux and macOS.

The restrictions contain a parser that a malicious file has taken over. They consist of resource limits and,
on Linux, a seccomp filter. macOS rejects the limit on memory, so there the parent measures the child's memory
many times per second, and kills the child if it uses too much.
"""

import ctypes
import os
import resource
import select
import signal
import struct
import sys
import time
from collections.abc import Callable
from contextlib import suppress
from functools import cache
from pathlib import Path
from typing import Final, NoReturn

from quorumseal.platforms.libc import LIBC, measure_macos_memory

assert sys.platform != "win32"  # noqa: S101 - This tells mypy to skip the module when it checks for Windows.

_measure_memory: Callable[[int], int] | None = measure_macos_memory if sys.platform == "darwin" else None
"""Returns the memory of a process, on a system whose kernel does not enforce the memory limit."""
_POLL_SECONDS: Final = 0.02
_MAX_TRIAL_SECONDS: Final = 30
_TRIAL_MEMORY_BYTES: Final = 64 << 20
_OPEN_DESCRIPTORS: Final = "/proc/self/fd"
_MAX_DESCRIPTORS: Final = 1 << 16

# These constants are from prctl(2).
_NO_NEW_PRIVILEGES = 38
_SET_SECCOMP = 22
_FILTER = 2

# These instructions are from bpf(4).
_LOAD = 0x20
_JUMP_IF_EQUAL = 0x15
_RETURN = 0x06

_ALLOW = 0x7FFF0000
_DENY = 0x00050001  # A denied system call fails with EPERM.
_ARCH_OFFSET = 4
_CALL_OFFSET = 0
_INSTRUCTION: Final = struct.Struct("HBBI")

_ALLOWED_CALLS: Final = {
    "x86_64": (0xC000003E, (0, 1, 3, 5, 8, 17, 9, 10, 11, 12, 25, 28, 13, 14, 15, 202, 228, 318, 60, 231)),
    "aarch64": (
        0xC00000B7,
        (63, 64, 57, 80, 62, 67, 222, 226, 215, 214, 216, 233, 134, 135, 139, 98, 113, 278, 93, 94),
    ),
}
"""For each CPU architecture, its seccomp identifier (``AUDIT_ARCH_*``) and the numbers of these system calls:

read, write, close, fstat, lseek, pread64; mmap, mprotect, munmap, brk, mremap, madvise; rt_sigaction,
rt_sigprocmask, rt_sigreturn, futex, clock_gettime, getrandom, exit, exit_group.
"""


def call_in_sandbox(
    work: Callable[[], bytes],
    memory_bytes: int,
    cpu_seconds: int,
    until: float,
    reads: int | None,
    max_bytes: int,
) -> bytes:
    """Call ``work`` in a forked process, and return its result, or empty bytes if the process fails."""
    needs_sandbox = can_set_up_sandbox()

    def sandboxed_work() -> bytes:
        is_sandboxed = _enter_sandbox(memory_bytes, cpu_seconds)
        # If the trial succeeded, no finding reports a missing sandbox, so the work must not run without one.
        if needs_sandbox and not is_sandboxed:
            return b""
        return work()

    return _run_child(sandboxed_work, memory_bytes, until, reads, max_bytes)


@cache
def can_set_up_sandbox() -> bool:
    """Test the sandbox in a child process. The child reads no untrusted data, so its result is reliable."""

    def trial() -> bytes:
        is_sandboxed = _enter_sandbox(_TRIAL_MEMORY_BYTES, cpu_seconds=1)
        return b"y" if is_sandboxed else b""

    until = time.monotonic() + _MAX_TRIAL_SECONDS
    answer = _run_child(trial, _TRIAL_MEMORY_BYTES, until, reads=None, max_bytes=1)
    return bool(answer)


def _run_child(
    work: Callable[[], bytes], memory_bytes: int, until: float, reads: int | None, max_bytes: int
) -> bytes:
    """Fork, call ``work`` in the child, and collect its output. The child is always killed afterward."""
    inherited_bytes = _measure_memory(os.getpid()) if _measure_memory else 0
    read_end, write_end = os.pipe()
    child = os.fork()
    if not child:
        _child_main(work, write_end, reads)
    os.close(write_end)

    try:
        answer = bytearray()
        while len(answer) <= max_bytes:
            timeout = until - time.monotonic()
            if timeout <= 0:
                break

            if _measure_memory:
                timeout = min(timeout, _POLL_SECONDS)
                with suppress(ProcessLookupError):
                    if _measure_memory(child) > inherited_bytes + memory_bytes:
                        break

            readable, _, _ = select.select([read_end], [], [], timeout)
            if readable:
                chunk = os.read(read_end, 1 << 20)
                if not chunk:
                    return bytes(answer)
                answer += chunk
        return b""
    finally:
        os.close(read_end)
        os.kill(child, signal.SIGKILL)
        os.waitpid(child, 0)


def _child_main(work: Callable[[], bytes], pipe: int, reads: int | None) -> NoReturn:
    try:
        # Closing standard output matters most. The inspector writes its own result there, and that result
        # is allowed to contain verified findings.
        _close_descriptors_except({pipe} if reads is None else {pipe, reads})

        answer = memoryview(work())
        while answer:
            written = os.write(pipe, answer)
            answer = answer[written:]
    finally:
        os._exit(0)  # Skip the cleanup handlers, which belong to the parent process.


def _close_descriptors_except(kept: set[int]) -> None:
    start = 0
    for descriptor in sorted(kept | {_find_end_of_descriptors()}):
        if start < descriptor:
            os.closerange(start, descriptor)
        start = descriptor + 1


def _find_end_of_descriptors() -> int:
    """Return the number after the highest open descriptor, or a generous guess on a system without ``/proc``.

    Some builds of Python, such as conda-forge's, close a range with one system call for each number in it.
    With the guess, that takes much longer than the fork, and a review forks twice for every file.
    """
    with suppress(OSError):
        return max(int(name) for name in os.listdir(_OPEN_DESCRIPTORS)) + 1
    return _MAX_DESCRIPTORS


def _memory_in_use() -> int:
    with suppress(OSError):
        pages = int(Path("/proc/self/statm").read_bytes().split()[0])
        return pages * resource.getpagesize()
    return 0


def _enter_sandbox(memory_bytes: int, cpu_seconds: int) -> bool:
    """Set up as much of the sandbox as possible, and return whether all of it is in effect."""
    has_limits = True
    for limit, value in (
        (resource.RLIMIT_AS, _memory_in_use() + memory_bytes),
        (resource.RLIMIT_CPU, cpu_seconds),
        (resource.RLIMIT_FSIZE, 0),
        (resource.RLIMIT_CORE, 0),
        (resource.RLIMIT_NPROC, 0),
        (resource.RLIMIT_NOFILE, 0),
    ):
        try:
            _, hard_limit = resource.getrlimit(limit)
            lowest = value if hard_limit == resource.RLIM_INFINITY else min(value, hard_limit)
            resource.setrlimit(limit, (lowest, lowest))
        except OSError, ValueError:
            has_limits = False  # macOS rejects some limits. The parent watches time and memory.

    _install_seccomp_filter()
    try:
        # Test the filter with a forbidden call, because an outer filter could fake the result of prctl.
        Path.cwd()
    except PermissionError:
        return has_limits
    except OSError:
        pass  # The filter is not active. The directory was deleted, or macOS needed a descriptor to name it.
    return False


def find_allowed_calls() -> tuple[int, tuple[int, ...]]:
    """Return this computer's entry in ``_ALLOWED_CALLS``, or an entry without calls if it is unsupported."""
    system = os.uname()
    if system.sysname == "Linux" and system.machine in _ALLOWED_CALLS:
        return _ALLOWED_CALLS[system.machine]
    return 0, ()


def _install_seccomp_filter() -> None:
    """Install a seccomp filter that denies all calls except ``_ALLOWED_CALLS``, if the platform has one."""
    architecture, calls = find_allowed_calls()
    if not calls:
        return

    # An instruction has an operation, how many instructions to skip if true and if false, and an operand.
    # Another architecture jumps to _DENY, and a listed call jumps to _ALLOW.
    program = [
        (_LOAD, 0, 0, _ARCH_OFFSET),
        (_JUMP_IF_EQUAL, 0, len(calls) + 1, architecture),
        (_LOAD, 0, 0, _CALL_OFFSET),
        *((_JUMP_IF_EQUAL, len(calls) - index, 0, call) for index, call in enumerate(calls)),
        (_RETURN, 0, 0, _DENY),
        (_RETURN, 0, 0, _ALLOW),
    ]
    code = ctypes.create_string_buffer(b"".join(_INSTRUCTION.pack(*fields) for fields in program))
    header = ctypes.create_string_buffer(struct.pack("HP", len(program), ctypes.addressof(code)))

    none = ctypes.c_ulong(0)
    LIBC.prctl(_NO_NEW_PRIVILEGES, ctypes.c_ulong(1), none, none, none)
    LIBC.prctl(_SET_SECCOMP, ctypes.c_ulong(_FILTER), header)
