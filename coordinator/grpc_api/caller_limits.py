# SPDX-License-Identifier: Apache-2.0
"""A caller has few turns at a time, and pays for the work done in them.  So one member stops no other."""

import asyncio
from collections.abc import Awaitable, Callable
from concurrent.futures import Future
from typing import Any, TypeVar

from coordinator.membership.members import Caller
from coordinator.process.limits import CpuBudget, Limits
from coordinator.writer.writer import Batch, Writer

_Result = TypeVar("_Result")


class CallerUsage:
    """What one caller is using."""

    def __init__(self, limits: Limits) -> None:
        self.calls = 0
        self.budget = CpuBudget()
        self.turns = asyncio.Semaphore(limits.turns_per_caller)


class ConcurrencySlot:
    """The time in which one call may hold memory, and have work done."""

    def __init__(self, caller: Caller, account: CallerUsage) -> None:
        self.caller, self.budget = caller, account.budget
        self._turns, self._is_held = account.turns, False
        self._work: asyncio.Future[Any] | None = None

    async def __aenter__(self) -> None:
        await self._turns.acquire()
        self._is_held = True

    async def __aexit__(self, *_: object) -> None:
        if not self._is_held:
            return
        self._is_held = False
        if self._work is None or self._work.done():
            self._turns.release()
        else:  # or a caller who hangs up at once could queue any amount of work
            self._work.add_done_callback(lambda _: self._turns.release())

    async def pause(self, wait: Callable[[], Awaitable[None]]) -> None:
        """Give up the turn while waiting for news."""
        await self.__aexit__()
        await wait()
        await self.__aenter__()

    async def in_thread(self, work: Callable[[], _Result]) -> _Result:
        return await self._finish(asyncio.get_running_loop().run_in_executor(None, self._charged, work))

    async def in_writer(self, writer: Writer, work: Callable[[Batch], _Result]) -> _Result:
        return await self.wait_for(writer.run(lambda batch: self._charged(lambda: work(batch))))

    async def wait_for(self, work: Future[_Result]) -> _Result:
        return await self._finish(asyncio.wrap_future(work))

    def _charged(self, work: Callable[[], _Result]) -> _Result:
        with self.budget.charging_thread():
            return work()

    async def _finish(self, work: asyncio.Future[_Result]) -> _Result:
        self._work = work
        work.add_done_callback(lambda done: done.cancelled() or done.exception())  # its caller may have gone
        await asyncio.wait([work])  # Python 3.14's ``shield`` would log each error that nobody waits for
        return work.result()
