# SPDX-License-Identifier: Apache-2.0
"""Calls to forges and downloads, each in a thread of its own: a slow one holds up no other job."""

from collections.abc import Callable
from concurrent.futures import Future
from threading import Thread
from typing import Any, TypeVar

_Result = TypeVar("_Result")


class BackgroundCalls:
    """At most one call for each key.  The gate's own thread works on the results."""

    def __init__(self) -> None:
        self._begun = dict[object, tuple[Future[Any], Callable[[Any], None]]]()

    def begin(self, key: object, work: Callable[[], _Result], then: Callable[[_Result], None]) -> None:
        """Begin a call; ``finish`` passes its result to ``then``."""
        future = Future[_Result]()

        def run() -> None:
            try:
                future.set_result(work())
            except BaseException as reason:
                future.set_exception(reason)

        self._begun[key] = future, then
        Thread(target=run, name="gate call", daemon=True).start()
        self.finish(key)

    def finish(self, key: object) -> bool:
        """Pass the result of a call on, or raise its error; return False while the call runs."""
        if key in self._begun:
            future, then = self._begun[key]
            if not future.done():
                return False
            del self._begun[key]
            then(future.result())
        return True

    def __contains__(self, key: object) -> bool:
        """Whether a call has begun, and is not finished."""
        return key in self._begun

    def __len__(self) -> int:
        return len(self._begun)
