# SPDX-License-Identifier: Apache-2.0
"""Prometheus metrics that are updated as events occur. The monitoring server has the gauges."""

from collections.abc import Callable
from enum import StrEnum, auto
from typing import Final

from prometheus_client import Histogram, disable_created_metrics

_disable_created_metrics: Callable[[], None] = disable_created_metrics
_disable_created_metrics()  # The *_created metrics would add time series that no dashboard uses.


class CallOutcome(StrEnum):
    """The result of an RPC, used as a metric label."""

    ANSWERED = auto()
    REFUSED = auto()
    """The request violated a rule or was invalid."""
    UNAVAILABLE = auto()
    """The coordinator temporarily cannot handle the request, and the caller should retry."""
    FAILED = auto()
    """The RPC failed because of an internal error."""
    ABANDONED = auto()
    """The caller disconnected before the response was ready."""


CALL_SECONDS: Final = Histogram(
    "quorumseal_call_seconds",
    "RPC duration in seconds, by method and outcome. ReadLog includes time spent waiting for new entries.",
    ("method", "outcome"),
    buckets=(0.05, 0.25, 1, 5),
    registry=None,
)
COMMIT_SECONDS: Final = Histogram(
    "quorumseal_commit_seconds",
    "Time in seconds to sign a batch of log entries and commit it to disk.",
    buckets=(0.01, 0.05, 0.1, 0.5, 2),
    registry=None,
)
COUNTED: Final = (CALL_SECONDS, COMMIT_SECONDS)
