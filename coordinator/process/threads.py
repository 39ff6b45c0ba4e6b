# SPDX-License-Identifier: Apache-2.0
"""Threads that survive errors, and a queue of work with answers."""

import logging
import threading
import time
from collections.abc import Callable
from concurrent.futures import Future
from typing import Final, Generic, TypeVar

from coordinator.process.logging_setup import log_fields
from quorumseal.errors import QuorumsealError, UserFacingError

_Item = TypeVar("_Item")
_Answer = TypeVar("_Answer")
_log = logging.getLogger(__name__)
_PAUSE_SECONDS: Final = 1.0
_PAUSE_AFTER_DEFECT_SECONDS: Final = 10.0


class BatchQueue(Generic[_Item, _Answer]):
    """Work that waits for one thread, which takes many at a time; a full queue refuses more."""

    def __init__(self, most: int) -> None:
        self._most = most
        self._waiting: list[tuple[_Item, Future[_Answer], float]] = []
        self._changed = threading.Condition()
        self.is_closed = False

    @property
    def oldest_seconds(self) -> float:
        with self._changed:
            return time.monotonic() - self._waiting[0][2] if self._waiting else 0.0

    def put(self, item: _Item) -> Future[_Answer]:
        with self._changed:
            if self.is_closed:
                raise shutting_down()
            if len(self._waiting) >= self._most:
                reason = f"{self._most} calls wait for the writer already"
                raise UserFacingError("coordinator.busy", reason, "Try again in a moment.")
            answer: Future[_Answer] = Future()
            self._waiting.append((item, answer, time.monotonic()))
            self._changed.notify()
            return answer

    def wait(self, seconds: float) -> list[_Item]:
        """Return the items without an answer, the oldest first; wait so long for one."""
        with self._changed:
            self._changed.wait_for(lambda: self._waiting or self.is_closed, seconds)
            return [item for item, _, _ in self._waiting]

    def answer_oldest(self, outcome: _Answer | Exception) -> None:
        with self._changed:
            _, future, _ = self._waiting.pop(0)
        if not future.set_running_or_notify_cancel():
            return  # its caller has gone away
        if isinstance(outcome, Exception):
            future.set_exception(outcome)
        else:
            future.set_result(outcome)

    def refuse_all(self, error: Exception) -> None:
        for _ in self.wait(0):
            self.answer_oldest(error)

    def close(self) -> None:
        with self._changed:
            self.is_closed = True
            self._changed.notify()


def shutting_down() -> UserFacingError:
    return UserFacingError(
        "coordinator.closing", "the coordinator is shutting down", "Try again in a moment."
    )


class Worker:
    """Calls ``work`` until closed; ``work`` returns for how many seconds there is nothing to do.

    After an error it tries again soon.  After an unforeseen error it waits longer, and news does not wake
    it.
    """

    def __init__(self, name: str, work: Callable[[], float]) -> None:
        self.name = name
        self._work = work
        self._news = threading.Event()
        self._stopping = threading.Event()
        self._thread = threading.Thread(target=self._run, name=name, daemon=True)

    @property
    def is_stopping(self) -> bool:
        return self._stopping.is_set()

    @property
    def is_alive(self) -> bool:
        return self._thread.is_alive()

    def start(self) -> None:
        self._thread.start()

    def wake(self) -> None:
        self._news.set()

    def rest(self, seconds: float) -> None:
        """Let news gather; only closing ends this early."""
        self._stopping.wait(seconds)

    def close(self, *, seconds: float | None = None) -> None:
        """Wait for the work in progress: to its end, or so long."""
        self._stopping.set()
        self._news.set()
        if self._thread.ident is not None:
            self._thread.join(seconds)

    def _run(self) -> None:
        while True:
            self._news.clear()
            if self.is_stopping:
                return
            try:
                pause = self._work()
            except QuorumsealError as error:
                _log.warning("%s waits: %s", self.name, error, extra=log_fields(reason=error))
                self._news.wait(_PAUSE_SECONDS)
            except Exception:
                _log.exception("unforeseen error in %s, which goes on after a moment", self.name)
                self.rest(_PAUSE_AFTER_DEFECT_SECONDS)
            else:
                self._news.wait(pause)
