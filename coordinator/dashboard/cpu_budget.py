# SPDX-License-Identifier: Apache-2.0
"""Limits the CPU time of the dashboard's threads, so that a flood of HTTP requests cannot starve agents.

The dashboard runs in the coordinator's process, where only one thread can run Python code at a time. Counting
requests would not protect agents, because the attacker chooses how expensive each request is.

A flood can exhaust the budget and so delay a phone's veto, so the proxy should limit request rates. A
separate process would isolate agents fully, but would need its own access to the database and to the log
writer.
"""

import time
from collections.abc import Callable
from typing import Final

MAX_CPU_SHARE: Final = 0.1
"""The share of one core that each of the dashboard's three threads can use in the long run."""
MAX_BURST_SECONDS: Final = 3.0
"""The CPU time that an idle thread can save up, so that ordinary use does not have to wait."""


class CpuBudget:
    """A token bucket for the CPU time of one new thread. Only that thread may call ``wait``."""

    def __init__(
        self,
        cpu_clock: Callable[[], float] = time.thread_time,
        wall_clock: Callable[[], float] = time.monotonic,
        sleep: Callable[[float], None] = time.sleep,
    ) -> None:
        self._cpu_clock = cpu_clock
        self._wall_clock = wall_clock
        self._sleep = sleep
        self._credit = MAX_BURST_SECONDS
        self._used = 0.0
        self._at = wall_clock()

    def wait(self) -> None:
        """Charge the CPU time used since the previous call, and sleep until any debt is paid off."""
        used = self._cpu_clock()
        now = self._wall_clock()
        earned = (now - self._at) * MAX_CPU_SHARE
        spent = used - self._used

        self._credit = min(MAX_BURST_SECONDS, self._credit + earned - spent)
        self._used = used
        self._at = now

        if self._credit < 0:
            self._sleep(-self._credit / MAX_CPU_SHARE)
