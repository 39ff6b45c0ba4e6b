# SPDX-License-Identifier: Apache-2.0
"""How long a coordinator may keep one command busy, with all its answers together."""

import time
from collections.abc import Iterator
from contextlib import contextmanager
from math import inf
from typing import Final

COMMAND_SECONDS: Final = 40.0
STATEMENT_SECONDS: Final = 5.0
"""What somebody has signed gets its chance, however slow the answers were before."""


class CoordinatorTimeBudget:
    """A clock that stands while people read and files are hashed.  Threads may share only an endless one."""

    def __init__(self, seconds: float = inf) -> None:
        self._seconds = seconds
        self._since: float | None = None

    @property
    def seconds_left(self) -> float:
        since = self._since
        return self._seconds - (0 if since is None else time.monotonic() - since)

    def add(self, seconds: float) -> None:
        """Only what this machine sends earns time; nothing that the coordinator sends does."""
        self._seconds += seconds - min(self.seconds_left, 0)

    @contextmanager
    def running(self) -> Iterator[None]:
        if self._since is not None:
            yield
            return
        self._since = began = time.monotonic()
        try:
            yield
        finally:
            self._since, self._seconds = None, self._seconds - (time.monotonic() - began)
