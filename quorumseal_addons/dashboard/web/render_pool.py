# SPDX-License-Identifier: Apache-2.0
"""Threads that build pages, within limits."""

import asyncio
from collections.abc import Callable
from concurrent.futures import ThreadPoolExecutor
from typing import Final, TypeVar

from quorumseal.errors import QuorumsealError

BUSY: Final = "dashboard.busy"
MAX_THREADS: Final = 3
MAX_WAITING_PAGES: Final = 32
MAX_PAGE_SECONDS: Final = 10.0
_Answer = TypeVar("_Answer")


class RenderPool:
    """Builds a bounded number of pages at once, each within a time limit.

    After the limit the reader gets an error; the thread stays busy until the database answers.
    """

    def __init__(self) -> None:
        self._pool = ThreadPoolExecutor(MAX_THREADS, thread_name_prefix="dashboard")
        self._busy = 0

    async def run(self, work: Callable[[], _Answer]) -> _Answer:
        """Run in a thread; refuse if too many wait, or if it takes too long."""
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
        self._pool.shutdown(cancel_futures=True)

    def _finish(self, done: asyncio.Future[_Answer]) -> None:
        self._busy -= 1
        if not done.cancelled():
            done.exception()  # marks the error as seen, if the reader has gone
