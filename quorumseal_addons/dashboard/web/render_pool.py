# SPDX-License-Identifier: Apache-2.0
"""A thread pool that limits the resources that HTTP requests can use."""

import asyncio
from collections.abc import Callable
from concurrent.futures import ThreadPoolExecutor
from typing import Final, TypeVar

from quorumseal.errors import QuorumsealError

BUSY: Final = "dashboard.busy"
MAX_THREADS: Final = 3
MAX_WAITING_PAGES: Final = 32
MAX_PAGE_SECONDS: Final = 10.0
_Result = TypeVar("_Result")


class RenderPool:
    """Runs a limited number of blocking handlers at once, each with a timeout.

    After a timeout, the client gets an error, but the thread remains busy until the handler returns.
    """

    def __init__(self) -> None:
        self._pool = ThreadPoolExecutor(MAX_THREADS, thread_name_prefix="dashboard")
        self._busy = 0

    async def run(self, work: Callable[[], _Result]) -> _Result:
        """Run a function in a thread. Raise a ``BUSY`` error if the queue is full or the call times out."""
        if self._busy >= MAX_THREADS + MAX_WAITING_PAGES:
            raise QuorumsealError(BUSY)
        self._busy += 1
        done = asyncio.get_running_loop().run_in_executor(self._pool, work)
        done.add_done_callback(self._finish)
        await asyncio.wait([done], timeout=MAX_PAGE_SECONDS)
        if not done.done():
            raise QuorumsealError(BUSY)
        return done.result()

    def close(self) -> None:
        """Cancel the queued calls, and wait for the running calls to finish."""
        self._pool.shutdown(cancel_futures=True)

    def _finish(self, done: asyncio.Future[_Result]) -> None:
        self._busy -= 1
        if not done.cancelled():
            done.exception()  # Otherwise, asyncio would log an unretrieved exception after a timeout.
