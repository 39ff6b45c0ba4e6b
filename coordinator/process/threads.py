# SPDX-License-Identifier: Apache-2.0
"""Threading utilities: a bounded work queue with futures, and a background worker that survives errors."""

import logging
import threading
import time
from collections.abc import Callable
from concurrent.futures import Future
from typing import Final

from coordinator.process.logging_setup import log_fields
from quorumseal.errors import QuorumsealError, UserFacingError

_log = logging.getLogger(__name__)
_PAUSE_SECONDS: Final = 1.0
_PAUSE_AFTER_BUG_SECONDS: Final = 10.0


class BatchQueue[Item, Answer]:
    """A bounded queue whose single consumer processes items in batches and completes a future for each."""

    def __init__(self, capacity: int) -> None:
        self._capacity = capacity
        self._waiting: list[tuple[Item, Future[Answer], float]] = []
        self._changed = threading.Condition()
        self.is_closed = False

    @property
    def oldest_seconds(self) -> float:
        """How long the oldest item has been in the queue, or 0 if the queue is empty."""
        with self._changed:
            if not self._waiting:
                return 0.0
            _, _, queued_at = self._waiting[0]
            return time.monotonic() - queued_at

    def put(self, item: Item) -> Future[Answer]:
        """Add an item, and return the future for its result. Raise an error if full or closed."""
        with self._changed:
            if self.is_closed:
                raise shutting_down()
            if len(self._waiting) >= self._capacity:
                reason = f"the writer's queue is full, with {self._capacity} requests waiting"
                raise UserFacingError("coordinator.busy", reason, "Try again in a moment.")

            answer: Future[Answer] = Future()
            self._waiting.append((item, answer, time.monotonic()))
            self._changed.notify()
            return answer

    def wait(self, seconds: float) -> list[Item]:
        """Wait up to ``seconds`` for an item. Return all items, oldest first, without removing them."""
        with self._changed:
            self._changed.wait_for(lambda: self._waiting or self.is_closed, seconds)
            return [item for item, _, _ in self._waiting]

    def complete_oldest(self, outcome: Answer | Exception) -> None:
        """Remove the oldest item, and complete its future with a result or an exception."""
        with self._changed:
            _, future, _ = self._waiting.pop(0)

        if not future.set_running_or_notify_cancel():
            return  # The caller canceled the future.
        if isinstance(outcome, Exception):
            future.set_exception(outcome)
        else:
            future.set_result(outcome)

    def fail_all(self, error: Exception) -> None:
        """Remove all items, and fail their futures with this error."""
        for _ in self.wait(0):
            self.complete_oldest(error)

    def close(self) -> None:
        with self._changed:
            self.is_closed = True
            self._changed.notify()


def shutting_down() -> UserFacingError:
    """Return the error for work that is rejected because the coordinator is shutting down."""
    return UserFacingError(
        "coordinator.closing", "the coordinator is shutting down", "Try again in a moment."
    )


class Worker:
    """A background thread that calls ``work`` repeatedly. ``work`` returns the seconds until the next call.

    If ``work`` raises a ``QuorumsealError``, the worker retries soon. After any other exception, it waits
    longer and ignores ``wake`` during that wait.
    """

    def __init__(self, name: str, work: Callable[[], float]) -> None:
        self.name = name
        self._work = work
        self._wakeup = threading.Event()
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
        """Call ``work`` again without waiting for the current delay to end."""
        self._wakeup.set()

    def rest(self, seconds: float) -> None:
        """Sleep so that events can accumulate. ``close`` interrupts the sleep, but ``wake`` does not."""
        self._stopping.wait(seconds)

    def close(self, *, seconds: float | None = None) -> None:
        """Stop the worker, and wait for its current call to finish, for at most ``seconds`` if given."""
        self._stopping.set()
        self._wakeup.set()
        if self._thread.ident is not None:
            self._thread.join(seconds)

    def _run(self) -> None:
        while True:
            self._wakeup.clear()
            if self.is_stopping:
                return

            try:
                pause = self._work()
            except QuorumsealError as error:
                _log.warning('The task "%s" will retry: %s', self.name, error, extra=log_fields(reason=error))
                self._wakeup.wait(_PAUSE_SECONDS)
            except Exception:
                _log.exception('Internal error in the task "%s". It will retry shortly.', self.name)
                self.rest(_PAUSE_AFTER_BUG_SECONDS)
            else:
                self._wakeup.wait(pause)
