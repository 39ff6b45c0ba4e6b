# SPDX-License-Identifier: Apache-2.0
"""Waits with a deadline, so that a condition that never becomes true fails a test instead of hanging it.

Poll with ``eventually``, and pass ``MAX_WAIT_SECONDS`` to any method that accepts a timeout. Calls that have
no deadline of their own, such as reading from a pipe, are ended by the test's timeout in ``pyproject.toml``.
"""

import threading
import time
from collections.abc import Callable
from typing import Final

MAX_WAIT_SECONDS: Final = 300
"""This is long enough for a heavily loaded computer, because tests must not depend on its speed."""


def eventually[T](
    find: Callable[[], T | None],
    description: str = "the condition",
    *,
    seconds: float = MAX_WAIT_SECONDS,
    pause: float = 0.01,
) -> T:
    """Call ``find`` every ``pause`` seconds until it returns a true value, and return that value.

    Raises:
        TimeoutError: ``find`` returned no true value within ``seconds``.
    """
    deadline = time.monotonic() + seconds
    while not (found := find()):
        if time.monotonic() >= deadline:
            raise TimeoutError(f"Timed out after {seconds} seconds while waiting for {description}.")
        time.sleep(pause)
    return found


def join_thread(thread: threading.Thread) -> None:
    """Wait for a thread to end, or raise ``TimeoutError``. ``Thread.join`` would time out silently."""
    thread.join(MAX_WAIT_SECONDS)
    if thread.is_alive():
        raise TimeoutError(f"The thread {thread.name} did not end.")


def wait_for_event(event: threading.Event) -> None:
    """Wait for an event to be set, or raise ``TimeoutError``. ``Event.wait`` would time out silently."""
    if not event.wait(MAX_WAIT_SECONDS):
        raise TimeoutError("The event was not set.")
