# SPDX-License-Identifier: Apache-2.0
"""A worker thread with a queue, which limits the resources that HTTP requests can use."""

import asyncio
from collections.abc import Callable
from concurrent.futures import ThreadPoolExecutor
from typing import Final

from coordinator.dashboard.cpu_budget import CpuBudget
from quorumseal.errors import QuorumsealError

BUSY: Final = "dashboard.busy"
MAX_WAITING_PAGES: Final = 32
MAX_PAGE_SECONDS: Final = 10.0


class RenderPool:
    """Runs blocking handlers one at a time, each with a timeout, within a CPU budget.

    A pool has only one thread, so a flood can occupy only one of the database connections that agents need.
    After a timeout, the client gets an error, but the thread remains busy until the handler returns.
    """

    def __init__(self) -> None:
        self._pool = ThreadPoolExecutor(1, thread_name_prefix="dashboard")
        self._busy = 0
        self._budget = CpuBudget()

    async def run[T](self, work: Callable[[], T]) -> T:
        """Run a function in a thread. Raise a ``BUSY`` error if the queue is full or the call times out."""
        if self._busy > MAX_WAITING_PAGES:
            raise QuorumsealError(BUSY)

        self._busy += 1
        queued = self._pool.submit(self._run_within_budget, work)
        done = asyncio.wrap_future(queued)
        done.add_done_callback(self._finish)

        await asyncio.wait([done], timeout=MAX_PAGE_SECONDS)
        if not done.done():
            queued.cancel()  # If the call has not started, do not spend the budget on it.
            raise QuorumsealError(BUSY)

        try:
            return done.result()
        finally:
            del queued, done  # With an exception, they would form a cycle that keeps the request in memory.

    def close(self) -> None:
        """Cancel the queued calls, and wait for the running calls to finish."""
        self._pool.shutdown(cancel_futures=True)

    def _run_within_budget[T](self, work: Callable[[], T]) -> T:
        self._budget.wait()
        return work()

    def _finish[T](self, done: asyncio.Future[T]) -> None:
        self._busy -= 1
        if not done.cancelled():
            done.exception()  # Otherwise, asyncio would log an unretrieved exception after a timeout.
