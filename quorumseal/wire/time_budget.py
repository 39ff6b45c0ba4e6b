# SPDX-License-Identifier: Apache-2.0
"""Limits the total time that one command spends waiting for the coordinator.

With only a timeout for each RPC, a malicious coordinator could stall a command with many slow responses.
"""

import time
from collections.abc import Iterator
from contextlib import contextmanager
from math import inf
from typing import Final

COMMAND_SECONDS: Final = 40.0
STATEMENT_SECONDS: Final = 5.0
"""Extra time for submitting a signed statement, so it is sent even if earlier RPCs used up the budget."""


class CoordinatorTimeBudget:
    """A countdown that runs only during RPCs, and not while the user reads a screen or files are hashed.

    Threads may share a budget only if it is unlimited, which is the default.
    """

    def __init__(self, seconds: float = inf) -> None:
        self._seconds = seconds
        self._since: float | None = None

    @property
    def seconds_left(self) -> float:
        since = self._since
        return self._seconds - (0 if since is None else time.monotonic() - since)

    def add(self, seconds: float) -> None:
        """Extend the budget, forgiving any overrun.

        Call this only for data that the client sends, so that the coordinator cannot extend its own budget.
        """
        self._seconds += seconds - min(self.seconds_left, 0)

    @contextmanager
    def running(self) -> Iterator[None]:
        """Charge the time spent in the block to the budget. Nested blocks are counted only once."""
        if self._since is not None:
            yield
            return
        self._since = began = time.monotonic()
        try:
            yield
        finally:
            self._since, self._seconds = None, self._seconds - (time.monotonic() - began)
