# SPDX-License-Identifier: Apache-2.0
"""Serves log pages to agents with long polling. A waiting agent needs only a future, not a thread."""

import asyncio
from contextlib import suppress
from functools import partial
from typing import Any, Final

from coordinator.api.callers import ConcurrencySlot
from coordinator.writer.writer import Writer
from quorumseal.errors import require
from quorumseal.rpc.transport import LogPage

_WATCH_SECONDS: Final = 0.5
type _Waiting = set[asyncio.Future[None]]


class LogPager:
    """Returns log pages, and wakes waiting RPCs when the log grows. Use it only in the event loop."""

    def __init__(self, writer: Writer) -> None:
        self._writer = writer
        self._waiting: _Waiting = set()
        self._waiting_for_others: _Waiting = set()
        self._is_closed = False

    def start(self) -> None:
        loop = asyncio.get_running_loop()

        def on_tip(_: object) -> None:
            with suppress(RuntimeError):  # The event loop has already been closed.
                loop.call_soon_threadsafe(_wake, self._waiting)

        self._writer.watch(on_tip)
        self._watch_serving()

    def close(self) -> None:
        self._is_closed = True
        self._end_long_polls()

    async def read(
        self, slot: ConcurrencySlot, origin: str | None, start: int, wait_seconds: float
    ) -> LogPage:
        """Return the page at ``start``. If the caller is up to date, wait for new entries first."""
        reader = self._writer.reader
        page = reader.find_page(origin, start)

        # A caller that is ahead of the log, or is reading a different log, gets an immediate response.
        if page is not None and _is_up_to_date(page, origin, start) and wait_seconds:
            await self._wait(slot, self._waiting, wait_seconds)
            page = reader.find_page(origin, start)

        if page is not None:
            return page
        return await slot.in_thread(partial(reader.read_page, origin, start))

    async def wait_while_serving(
        self, slot: ConcurrencySlot, answer: asyncio.Future[Any], seconds: float
    ) -> None:
        """Wait up to ``seconds`` for ``answer``. Raise an error if this coordinator stops being active."""
        await self._wait(slot, self._waiting_for_others, seconds, answer)

    async def _wait(
        self, slot: ConcurrencySlot, waiting: _Waiting, seconds: float, *answers: asyncio.Future[Any]
    ) -> None:
        """Release the slot until ``waiting`` is woken, an answer arrives, or the time is over."""
        wakeup = asyncio.get_running_loop().create_future()
        timeout = 0 if self._is_closed else seconds
        wait = partial(asyncio.wait, [wakeup, *answers], timeout=timeout, return_when=asyncio.FIRST_COMPLETED)

        waiting.add(wakeup)
        try:
            await slot.pause(wait)
        finally:
            waiting.discard(wakeup)

        require(not self._is_closed, "coordinator.closing")
        self._writer.require_serving()

    def _end_long_polls(self) -> None:
        _wake(self._waiting)
        _wake(self._waiting_for_others)

    def _watch_serving(self) -> None:
        """End all long polls when this coordinator becomes a standby, so that callers try another server."""
        if not self._writer.is_serving:
            self._end_long_polls()
        asyncio.get_running_loop().call_later(_WATCH_SECONDS, self._watch_serving)


def _is_up_to_date(page: LogPage, origin: str | None, start: int) -> bool:
    """Return whether a page is empty, and starts exactly where the caller has stopped reading."""
    return page.origin == (origin or "") and page.start == start and not page.entries


def _wake(waiting: _Waiting) -> None:
    while waiting:
        waiting.pop().set_result(None)
