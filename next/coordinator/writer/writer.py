# SPDX-License-Identifier: Apache-2.0
"""The one thread that writes the log.  What it has acknowledged is on disk."""

from collections.abc import Callable
from concurrent.futures import Future
from typing import TypeVar

from coordinator.storage.storage import Transaction
from quorumseal.rules.state import LogState
from quorumseal.rules.step import Step
from quorumseal.value import Value

_Result = TypeVar("_Result")


class Batch(Value):
    """What a piece of work gets: several share one transaction, and one instant."""

    step: Step
    transaction: Transaction


class Head(Value):
    """The end of the log, as it is stored."""

    state: LogState
    checkpoint: bytes
    """Signed by the log's key."""


class Writer:
    """Takes work from any thread."""

    head: Head | None
    """None until the organisation is founded."""

    def run(self, work: Callable[[Batch], _Result]) -> Future[_Result]:
        """Do the work; the result comes once it is durable.  Work refuses before it writes."""
        raise NotImplementedError

    def watch(self, on_head: Callable[[Head], None]) -> None:
        """Call this in the writer's thread with each new head; it must not block."""
        raise NotImplementedError
