# SPDX-License-Identifier: Apache-2.0
"""Resource limits and per-caller CPU budgets, which protect the server against denial of service."""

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
CPU_SHARE_FOR_TRANSFERS: Final = 1.0
"""Each caller's artifact transfers have this separate budget, so that they never delay the caller's veto."""
CPU_BURST_SECONDS: Final = 0.5
"""The CPU time that a previously idle caller can use without being throttled."""
_MIN_WAIT_SECONDS: Final = 0.01
"""The shortest throttling delay. Sleeping briefly for every RPC would cost more than answering it."""


class Limits(Frozen):
    """Resource limits for a single RPC, for a single caller, and for all callers together."""

    calls: int = 16_384
    """The maximum number of concurrent RPCs from all callers. An agent that long-polls the log uses one."""
    slots_per_caller: int = 4
    """How many RPCs per caller can have a message in memory. The other requests are not read yet."""
    calls_per_connection: int = 8
    """The maximum number of concurrent RPCs on one connection. Additional RPCs queue in the client."""
    stranger_connections: int = 512
    """How many connections can stay open without an authenticated RPC."""
    call_seconds: float = 180
    """The time limit for an RPC, from the first byte of the request to the last byte of the response."""
    auth_failure_seconds: float = 1
    """How long an unknown caller's error is delayed. A new invitation is loaded within this time."""
    idle_seconds: int = 30
    """How long a connection can stay open without any RPC."""
    drain_seconds: float = 5
    """How long running RPCs can take to finish when the coordinator shuts down."""
    attached_bytes_per_day: int = 256 * MIB
    """The daily quota for each signer's attachments."""

    @property
    def calls_per_caller(self) -> int:
        """The maximum number of concurrent RPCs from one caller."""
        return max(1, self.calls // 16)


def raise_open_files() -> int:
    """Raise the limit on open files as far as allowed, up to ``MAX_OPEN_FILES``, and return that number.

    Each connection uses a file descriptor. Most systems default to 1,024, which a single unauthenticated
    client could exhaust.
    """
    soft, hard = resource.getrlimit(resource.RLIMIT_NOFILE)
    allowed = MAX_OPEN_FILES if hard == resource.RLIM_INFINITY else min(hard, MAX_OPEN_FILES)
    if soft not in (resource.RLIM_INFINITY, allowed):
        resource.setrlimit(resource.RLIMIT_NOFILE, (max(soft, allowed), hard))
    return allowed


class CpuBudget:
    """A thread-safe rate limiter that delays a caller in proportion to the CPU time that it has used."""

    def __init__(
        self, elapsed: Callable[[], float] = time.monotonic, *, share: float = CPU_SHARE_PER_CALLER
    ) -> None:
        self._elapsed = elapsed
        self._share = share
        self._debt_ends_at = float("-inf")
        """The monotonic time at which the caller will have waited off all the CPU time that it used."""
        self._charging = threading.Lock()
        self._queue = asyncio.Lock()

    def charge(self, seconds: float) -> None:
        """Charge CPU time to the caller, which extends the caller's wait once its burst is used up."""
        with self._charging:
            earliest = self._elapsed() - CPU_BURST_SECONDS / self._share
            self._debt_ends_at = max(self._debt_ends_at, earliest) + seconds / self._share

    @contextmanager
    def charging_thread(self) -> Iterator[None]:
        """Charge the CPU time that the current thread uses inside the block."""
        began = time.thread_time()
        try:
            yield
        finally:
            self.charge(time.thread_time() - began)

    @property
    def wait_seconds(self) -> float:
        return max(0, self._debt_ends_at - self._elapsed())

    async def wait_and_charge(self, seconds: float) -> None:
        """Wait in line until the caller is within its budget, and then charge this RPC's estimated cost."""
        async with self._queue:
            while owed := self.wait_seconds:  # noqa: ASYNC110 - more time can be charged during the sleep
                await asyncio.sleep(max(owed, _MIN_WAIT_SECONDS))
            self.charge(seconds)
