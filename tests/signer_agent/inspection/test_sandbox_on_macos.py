# SPDX-License-Identifier: Apache-2.0
"""Tests the logic that inspection uses on macOS, with Linux standing in for the macOS kernel.

Nothing here shows that macOS behaves like the stand-ins.
"""

import ctypes
import errno
import os
import resource
import struct
import time
from collections.abc import Callable
from pathlib import Path
from types import SimpleNamespace

import pytest

from quorumseal.errors import UserFacingError
from quorumseal.platforms import libc, unix_sandbox
from signer_agent.inspection import sandbox
from tests.harness.host import needs_linux

pytestmark = needs_linux


def proc_pid_rusage(pid: int, flavor: int, usage: ctypes.Array[ctypes.c_uint64]) -> int:
    """Fill in a ``rusage_info_v0``: a UUID, seven other counters, the footprint, and two times."""
    assert flavor == 0
    pages = int(Path(f"/proc/{pid}/statm").read_text().split()[1])
    struct.pack_into("16x56xQ16x", usage, 0, pages * resource.getpagesize())
    return 0


@pytest.fixture(autouse=True)
def like_macos(monkeypatch: pytest.MonkeyPatch) -> None:
    """Reject the memory limit, offer no seccomp, and need a file descriptor to name the current directory."""
    set_limit = resource.setrlimit

    def set_other_limit(limit: int, values: tuple[int, int]) -> None:
        if limit == resource.RLIMIT_AS:
            raise ValueError("current limit exceeds maximum limit")
        set_limit(limit, values)

    class MacPath(type(Path())):  # type: ignore[misc]
        cwd = staticmethod(lambda: os.open(".", os.O_RDONLY))

    monkeypatch.setattr(resource, "setrlimit", set_other_limit)
    monkeypatch.setattr(libc, "LIBC", SimpleNamespace(proc_pid_rusage=proc_pid_rusage))
    monkeypatch.setattr(unix_sandbox, "Path", MacPath)
    monkeypatch.setattr(unix_sandbox, "_ALLOWED_CALLS", {})
    monkeypatch.setattr(unix_sandbox, "_measure_memory", libc.measure_macos_memory)
    monkeypatch.setattr(unix_sandbox, "can_set_up_sandbox", lambda: False)


def run(work: Callable[[], bytes]) -> bytes:
    return sandbox.run_sandboxed(work, memory_bytes=32 << 20, cpu_seconds=20, until=time.monotonic() + 60)


def test_a_reader_that_stays_within_its_memory_answers() -> None:
    assert run(lambda: b"%d" % len(b"x" * (8 << 20))) == b"8388608"


@pytest.mark.slow
def test_the_parent_kills_a_reader_that_uses_too_much_memory() -> None:
    def hold_memory() -> bytes:
        memory = b"x" * (96 << 20)
        time.sleep(20)
        return memory[:1]

    assert run(hold_memory) == b""


def test_inspection_fails_if_memory_cannot_be_measured(monkeypatch: pytest.MonkeyPatch) -> None:
    def refuse(*_: object) -> int:
        ctypes.set_errno(errno.EPERM)
        return -1

    monkeypatch.setattr(libc, "LIBC", SimpleNamespace(proc_pid_rusage=refuse))
    with pytest.raises(UserFacingError, match="Cannot start a restricted process"):
        run(lambda: b"answer")
