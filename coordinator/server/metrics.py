# SPDX-License-Identifier: Apache-2.0
"""Prometheus gauges. All values come from memory, so scrapes also succeed during a database outage."""

from collections.abc import Callable, Iterator
from datetime import datetime

from prometheus_client import CollectorRegistry, ProcessCollector, generate_latest
from prometheus_client.core import GaugeMetricFamily
from prometheus_client.registry import Collector

from coordinator.process.metrics import COUNTED
from coordinator.server.monitoring_server import Health
from quorumseal.frozen import Frozen
from quorumseal.kernel.policy import Action
from quorumseal.rules.state import LogState


class MetricsSnapshot(Frozen):
    """The values that the gauges report, read at the time of a scrape."""

    health: Health
    state: LogState | None
    oldest_write_seconds: float
    calls_in_progress: int
    certificate_expires: datetime


class Metrics(Collector):
    """Collects the coordinator's gauges, its histograms, and the standard process metrics."""

    def __init__(self, read: Callable[[], MetricsSnapshot]) -> None:
        self._read, self._registry = read, CollectorRegistry()
        for collector in (self, *COUNTED):
            self._registry.register(collector)
        ProcessCollector(registry=self._registry)

    def write(self) -> bytes:
        """Return all metrics in the Prometheus text format."""
        return generate_latest(self._registry)

    def collect(self) -> Iterator[GaugeMetricFamily]:
        now = self._read()
        for name, about, value in _gauges(now):
            yield GaugeMetricFamily(f"quorumseal_{name}", about, value)
        faults = GaugeMetricFamily("quorumseal_fault", "1 for each current error, by code.", labels=["code"])
        for code in sorted({error.code for error in now.health.faults}):
            faults.add_metric([code], 1)
        yield faults


def _gauges(now: MetricsSnapshot) -> Iterator[tuple[str, str, float]]:
    yield "serving", "1 if this coordinator is active, or 0 if it is a standby.", now.health.is_serving
    yield "oldest_write_seconds", "Age of the oldest pending write, in seconds.", now.oldest_write_seconds
    yield "calls_in_progress", "Number of RPCs in progress, including long polls.", now.calls_in_progress
    expires = now.certificate_expires.timestamp()
    yield "certificate_expiry_timestamp_seconds", "Unix time at which the TLS certificate expires.", expires
    if (state := now.state) is None or not now.health.is_serving:
        return
    expires = state.policy.expires.timestamp()
    yield "policy_expiry_timestamp_seconds", "Unix time at which the policy expires.", expires
    yield "log_entries", "Total entries in all of the organization's logs. This never decreases.", state.size
    yield "open_requests", "Number of requests that are not yet decided.", len(state.open_ceremonies)
    actions = [ceremony_state.request.action for ceremony_state in state.open_ceremonies.values()]
    yield "open_break_glass", "Number of open break-glass requests.", actions.count(Action.BREAK_GLASS)
    yield "blocked_keys", "Number of blocked keys that the policy still lists.", len(state.blocked)
