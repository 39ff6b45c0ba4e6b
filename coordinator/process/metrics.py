# SPDX-License-Identifier: Apache-2.0
"""Metrics that are counted as things happen.  ``coordinator.server.metrics`` reads the others."""

from collections.abc import Callable
from enum import StrEnum, auto
from typing import Final

from prometheus_client import Histogram, disable_created_metrics

_leave_out_start_times: Callable[[], None] = disable_created_metrics
_leave_out_start_times()  # each would be one more series, and no dashboard reads them


class CallOutcome(StrEnum):
    """How a call ended."""

    ANSWERED = auto()
    REFUSED = auto()
    """By the rules, or by a mistake of its caller."""
    UNAVAILABLE = auto()
    """The coordinator cannot do it now; callers try again."""
    FAILED = auto()
    """By a defect of the program."""
    ABANDONED = auto()
    """Its caller went away before there was an answer."""


CALL_SECONDS: Final = Histogram(
    "quorumseal_call_seconds",
    "how long calls took, and how they ended; ReadLog waits for news",
    ("method", "outcome"),
    buckets=(0.05, 0.25, 1, 5),
    registry=None,
)
COMMIT_SECONDS: Final = Histogram(
    "quorumseal_commit_seconds",
    "how long the database took to make a batch durable",
    buckets=(0.01, 0.05, 0.1, 0.5, 2),
    registry=None,
)
COUNTED: Final = (CALL_SECONDS, COMMIT_SECONDS)
