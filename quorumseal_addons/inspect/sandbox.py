# SPDX-License-Identifier: Apache-2.0
"""Takes from a process all that reading an untrusted file does not need.

Parsers have defects, and a file may use one to take over the process that reads it.  Then it can still
write a false answer, but open no file, reach no network, and neither start nor end another process.

The sandbox consists of resource limits and, on Linux, a seccomp filter.  If it cannot be set up, files are
still read in a separate process, and ``list_sandbox_findings`` tells the approver.
"""

import ctypes
import os
import resource
import select
import signal
import struct
import time
from collections.abc import Callable
from contextlib import suppress
from functools import cache
from pathlib import Path
from typing import Final, NoReturn

from quorumseal.record.findings import Finding
from quorumseal.record.severity import Severity

MAX_ANSWER_BYTES: Final = 32 << 20
_MAX_TRIAL_SECONDS: Final = 30
_TRIAL_MEMORY_BYTES: Final = 64 << 20
_MAX_DESCRIPTORS: Final = 1 << 16
_NO_NEW_PRIVILEGES, _SET_SECCOMP, _FILTER = 38, 22, 2  # prctl(2)
_LOAD, _JUMP_IF_EQUAL, _RETURN = 0x20, 0x15, 0x06  # bpf(4)
_ALLOW, _DENY = 0x7FFF0000, 0x00050001  # the call fails with EPERM
_MACHINE_AT, _CALL_AT = 4, 0
_INSTRUCTION: Final = struct.Struct("HBBI")

_ALLOWED_CALLS: Final = {
    "x86_64": (0xC000003E, (0, 1, 3, 5, 8, 17, 9, 10, 11, 12, 25, 28, 13, 14, 15, 202, 228, 318, 60, 231)),
    "aarch64": (
        0xC00000B7,
        (63, 64, 57, 80, 62, 67, 222, 226, 215, 214, 216, 233, 134, 135, 139, 98, 113, 278, 93, 94),
    ),
}
"""By machine: its mark in the kernel, and the numbers of the calls

read, write, close, fstat, lseek, pread64; mmap, mprotect, munmap, brk, mremap, madvise; rt_sigaction,
rt_sigprocmask, rt_sigreturn, futex, clock_gettime, getrandom, exit, exit_group.
"""


def run_confined(
    work: Callable[[], bytes], *, memory_bytes: int, cpu_seconds: int, until: float, reads: int | None = None
) -> bytes:
    """Return what ``work`` returns in a confined copy of this process; nothing if it does not end in time.

    It keeps the one descriptor that it ``reads``, and can import nothing.  ``until`` is an instant
    of ``time.monotonic``.
    """
    needs_sandbox = _can_set_up_sandbox()

    def confine_and_work() -> bytes:
        # The findings will not mention the sandbox if the trial succeeded, so this child must have one too.
        return work() if _confine(memory_bytes, cpu_seconds) or not needs_sandbox else b""

    return _run_child(confine_and_work, until, reads)


def list_sandbox_findings() -> list[Finding]:
    """Return a finding if untrusted files are read without a complete sandbox on this machine."""
    if _can_set_up_sandbox():
        return []
    if not _find_allowed_calls()[1]:
        says = "Files were read without a seccomp sandbox, which needs Linux on x86-64 or arm64"
        return [Finding(code="no-sandbox", mark=Severity.UNKNOWN, says=says)]
    says = (
        "The sandbox could not be set up, so files were read without it. "
        "Allow seccomp filters on this machine, or review on another one"
    )
    return [Finding(code="no-sandbox", mark=Severity.WARNING, says=says)]


@cache
def _can_set_up_sandbox() -> bool:
    """Try the sandbox in a child that reads nothing untrusted, so that its answer can be believed."""
    until = time.monotonic() + _MAX_TRIAL_SECONDS
    return bool(_run_child(lambda: b"yes" if _confine(_TRIAL_MEMORY_BYTES, 1) else b"", until, None))


def _run_child(work: Callable[[], bytes], until: float, reads: int | None) -> bytes:
    ours, theirs = os.pipe()
    child = os.fork()
    if not child:
        _answer(work, theirs, reads)
    os.close(theirs)
    try:
        answer = bytearray()
        while len(answer) <= MAX_ANSWER_BYTES and (left := until - time.monotonic()) > 0:
            if select.select([ours], [], [], left)[0]:
                if not (piece := os.read(ours, 1 << 20)):
                    return bytes(answer)
                answer += piece
        return b""
    finally:
        os.close(ours)
        os.kill(child, signal.SIGKILL)
        os.waitpid(child, 0)


def _answer(work: Callable[[], bytes], pipe: int, reads: int | None) -> NoReturn:
    try:
        # Above all standard output: there the inspector answers, and may say what is proved.
        start = 0
        for kept in sorted({pipe, pipe if reads is None else reads, _MAX_DESCRIPTORS}):
            if start < kept:
                os.closerange(start, kept)
            start = kept + 1
        answer = memoryview(work())
        while answer:
            answer = answer[os.write(pipe, answer) :]
    finally:
        os._exit(0)  # what is left to tidy up is the parent's


def _memory_in_use() -> int:
    with suppress(OSError):
        return int(Path("/proc/self/statm").read_bytes().split()[0]) * resource.getpagesize()
    return 0


def _confine(memory_bytes: int, cpu_seconds: int) -> bool:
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
            current = resource.getrlimit(limit)[1]
            lowest = value if current == resource.RLIM_INFINITY else min(value, current)
            resource.setrlimit(limit, (lowest, lowest))
        except (OSError, ValueError):
            has_limits = False  # macOS refuses some; the process that waits has a clock of its own
    _allow_few_calls()
    try:
        Path.cwd()  # The filter forbids this call.  An outer filter could fake the result of prctl.
    except PermissionError:
        return has_limits
    except FileNotFoundError:
        pass  # The call reached the kernel.
    return False


def _find_allowed_calls() -> tuple[int, tuple[int, ...]]:
    """Return this machine's entry in ``_ALLOWED_CALLS``.  It has no calls if there is no filter for it."""
    system = os.uname()
    return _ALLOWED_CALLS.get(system.machine, (0, ())) if system.sysname == "Linux" else (0, ())


def _allow_few_calls() -> None:
    """Let Linux refuse all other system calls; elsewhere, the limits must do."""
    machine, calls = _find_allowed_calls()
    if not calls:
        return
    program = [(_LOAD, 0, 0, _MACHINE_AT), (_JUMP_IF_EQUAL, 0, len(calls) + 1, machine)]
    program += [(_LOAD, 0, 0, _CALL_AT)]
    program += [(_JUMP_IF_EQUAL, len(calls) - place, 0, call) for place, call in enumerate(calls)]
    program += [(_RETURN, 0, 0, _DENY), (_RETURN, 0, 0, _ALLOW)]
    code = ctypes.create_string_buffer(b"".join(_INSTRUCTION.pack(*each) for each in program))
    header = ctypes.create_string_buffer(struct.pack("HP", len(program), ctypes.addressof(code)))
    kernel, none = ctypes.CDLL(None), ctypes.c_ulong(0)
    kernel.prctl(_NO_NEW_PRIVILEGES, ctypes.c_ulong(1), none, none, none)
    kernel.prctl(_SET_SECCOMP, ctypes.c_ulong(_FILTER), header)
