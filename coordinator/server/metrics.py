# SPDX-License-Identifier: Apache-2.0
"""What Prometheus reads.  All comes from memory, so a scrape is answered while the database is away."""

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
    """A coordinator at one moment."""

    health: Health
    state: LogState | None
    oldest_write_seconds: float
    calls_in_progress: int
    certificate_expires: datetime


class Metrics(Collector):
    """What is read at each scrape, what was counted, and the memory and files of this process."""

    def __init__(self, read: Callable[[], MetricsSnapshot]) -> None:
        self._read, self._registry = read, CollectorRegistry()
        for collector in (self, *COUNTED):
            self._registry.register(collector)
        ProcessCollector(registry=self._registry)

    def write(self) -> bytes:
        return generate_latest(self._registry)

    def collect(self) -> Iterator[GaugeMetricFamily]:
        now = self._read()
        for name, about, value in _gauges(now):
            yield GaugeMetricFamily(f"quorumseal_{name}", about, value)
        faults = GaugeMetricFamily("quorumseal_fault", "1 for each fault that doctor names", labels=["code"])
        for code in sorted({error.code for error in now.health.faults}):
            faults.add_metric([code], 1)
        yield faults


def _gauges(now: MetricsSnapshot) -> Iterator[tuple[str, str, float]]:
    yield "serving", "1 if it serves, 0 if it stands by", now.health.is_serving
    yield "oldest_write_seconds", "how long the oldest unanswered write has waited", now.oldest_write_seconds
    yield "calls_in_progress", "those of agents that wait for news included", now.calls_in_progress
    yield "certificate_expiry_timestamp_seconds", "when TLS stops", now.certificate_expires.timestamp()
    if (state := now.state) is None or not now.health.is_serving:
        return
    yield "policy_expiry_timestamp_seconds", "when releases stop", state.policy.expires.timestamp()
    yield "log_entries", "of all logs of the organization; there are never fewer", state.size
    yield "open_requests", "that are not yet decided", len(state.open_ceremonies)
    actions = [ceremony_state.request.action for ceremony_state in state.open_ceremonies.values()]
    yield "open_break_glass", "that can still be vetoed", actions.count(Action.BREAK_GLASS)
    yield "blocked_keys", "that the policy still lists", len(state.blocked)
