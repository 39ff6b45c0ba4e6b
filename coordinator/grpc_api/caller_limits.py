# SPDX-License-Identifier: Apache-2.0
"""Limits each caller's concurrency and CPU time, so that one member cannot starve the others."""

import asyncio
from collections.abc import Awaitable, Callable
from concurrent.futures import Future
from typing import Any, TypeVar

from coordinator.membership.members import Caller
from coordinator.process.limits import CpuBudget, Limits
from coordinator.writer.writer import Batch, Writer

_Result = TypeVar("_Result")


class CallerUsage:
    """One caller's resource usage: its running RPCs, its CPU budget, and its free concurrency slots."""

    def __init__(self, limits: Limits) -> None:
        self.calls = 0
        self.budget = CpuBudget()
        self.slots = asyncio.Semaphore(limits.slots_per_caller)


class ConcurrencySlot:
    """An async context manager that an RPC must hold while it keeps messages in memory or has work done."""

    def __init__(self, caller: Caller, account: CallerUsage) -> None:
        self.caller, self.budget = caller, account.budget
        self._slots, self._is_held = account.slots, False
        self._work: asyncio.Future[Any] | None = None

    async def __aenter__(self) -> None:
        await self._slots.acquire()
        self._is_held = True

    async def __aexit__(self, *_: object) -> None:
        if not self._is_held:
            return
        self._is_held = False
        if self._work is None or self._work.done():
            self._slots.release()
        else:  # Otherwise, a caller could queue unlimited work by disconnecting right after each request.
            self._work.add_done_callback(lambda _: self._slots.release())

    async def pause(self, wait: Callable[[], Awaitable[None]]) -> None:
        """Release the slot during a long poll, and acquire it again afterward."""
        await self.__aexit__()
        await wait()
        await self.__aenter__()

    async def in_thread(self, work: Callable[[], _Result]) -> _Result:
        """Run blocking work in the thread pool, and charge its CPU time to the caller."""
        return await self._finish(asyncio.get_running_loop().run_in_executor(None, self._charged, work))

    async def in_writer(self, writer: Writer, work: Callable[[Batch], _Result]) -> _Result:
        """Run a work item in the writer thread, and charge its CPU time to the caller."""
        return await self.wait_for(writer.run(lambda batch: self._charged(lambda: work(batch))))

    async def wait_for(self, work: Future[_Result]) -> _Result:
        """Wait for work in another thread. The slot stays held until the work ends, even on cancellation."""
        return await self._finish(asyncio.wrap_future(work))

    def _charged(self, work: Callable[[], _Result]) -> _Result:
        with self.budget.charging_thread():
            return work()

    async def _finish(self, work: asyncio.Future[_Result]) -> _Result:
        self._work = work
        # Mark any exception as retrieved, because the caller may have disconnected.
        work.add_done_callback(lambda done: done.cancelled() or done.exception())
        # In Python 3.14, asyncio.shield would log every error that is not awaited.
        await asyncio.wait([work])
        return work.result()
