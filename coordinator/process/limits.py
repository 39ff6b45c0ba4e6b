# SPDX-License-Identifier: Apache-2.0
"""Limits of what a peer can send or hold, and each caller's share of the processor."""

import asyncio
import resource
import threading
import time
from collections.abc import Callable, Iterator
from contextlib import contextmanager
from typing import Final

from quorumseal.frozen import Frozen

MIB: Final = 1 << 20
MAX_OPEN_FILES: Final = 1 << 16
CPU_SHARE_PER_CALLER: Final = 1 / 4
CPU_BURST_SECONDS: Final = 0.5
"""What a caller may use at once after a rest."""
_MIN_WAIT_SECONDS: Final = 0.01
"""Shorter waits are added up: one for each call would take longer than answering it."""


class Limits(Frozen):
    """How much one call, one caller and all callers together may take."""

    calls: int = 16_384
    """In progress, of all callers.  An agent that waits for news has one."""
    turns_per_caller: int = 4
    """Calls whose message or answer is in memory.  The messages of the others stay with their sender."""
    calls_per_connection: int = 8
    """More wait in the client."""
    call_seconds: float = 180
    """From a call's first byte to the last of its answer."""
    stranger_seconds: float = 1
    """How long a stranger waits for an error: by then the coordinator knows of a new invitation."""
    idle_seconds: int = 30
    """How long a connection may stay open without a call."""
    drain_seconds: float = 5
    """How long calls in progress may take to finish when the coordinator stops."""
    attached_bytes_per_day: int = 256 * MIB
    """For each signer."""

    @property
    def calls_per_caller(self) -> int:
        return max(1, self.calls // 16)


def raise_open_files() -> int:
    """Let this process open as many files as its system allows, and return that number.

    Each connection is an open file.  Most systems begin with 1,024: one stranger's computer can use that up.
    """
    soft, hard = resource.getrlimit(resource.RLIMIT_NOFILE)
    allowed = MAX_OPEN_FILES if hard == resource.RLIM_INFINITY else min(hard, MAX_OPEN_FILES)
    if soft not in (resource.RLIM_INFINITY, allowed):
        resource.setrlimit(resource.RLIMIT_NOFILE, (max(soft, allowed), hard))
    return allowed


class CpuBudget:
    """The processor time that a caller has used and must wait for.  Any thread may charge it."""

    def __init__(self, elapsed: Callable[[], float] = time.monotonic) -> None:
        self._elapsed = elapsed
        self._settled = float("-inf")
        """When the caller has waited for all that it used."""
        self._charging = threading.Lock()
        self._queue = asyncio.Lock()

    def charge(self, seconds: float) -> None:
        with self._charging:
            rested = self._elapsed() - CPU_BURST_SECONDS / CPU_SHARE_PER_CALLER
            self._settled = max(self._settled, rested) + seconds / CPU_SHARE_PER_CALLER

    @contextmanager
    def charging_thread(self) -> Iterator[None]:
        """Charge what this thread uses meanwhile."""
        began = time.thread_time()
        try:
            yield
        finally:
            self.charge(time.thread_time() - began)

    @property
    def wait_seconds(self) -> float:
        return max(0, self._settled - self._elapsed())

    async def wait_and_charge(self, seconds: float) -> None:
        """Wait until nothing is owed, one call after the other, and charge what this call will use."""
        async with self._queue:
            while owed := self.wait_seconds:  # noqa: ASYNC110 - more may be owed by then
                await asyncio.sleep(max(owed, _MIN_WAIT_SECONDS))
            self.charge(seconds)
