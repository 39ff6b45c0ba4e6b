# SPDX-License-Identifier: Apache-2.0
"""Runs the real ``Monitor`` against the log of an ``InMemoryOrg``."""

from collections.abc import Sequence
from datetime import UTC, datetime, timedelta
from pathlib import Path
from types import SimpleNamespace
from typing import Any, cast

from quorumseal.frozen import replace
from quorumseal.statements.policy_settings import Target
from signer_agent.context import AgentContext
from signer_agent.monitor.check import Monitor, Report
from signer_agent.monitor.fetcher import Fetcher
from signer_agent.monitor.ledger import Ledger
from tests.harness.in_memory_org import POLICY, SETTINGS, InMemoryOrg


class MonitoredOrg(InMemoryOrg):
    """An organization that was founded a day ago, and a monitor that may read the ``urls``."""

    def __init__(self, directory: Path, targets: Sequence[Target], *urls: str, **changes: Any) -> None:
        at = datetime.now(UTC).replace(microsecond=0) - timedelta(days=1)
        ordered = tuple(sorted(targets, key=lambda target: target.name))
        products = frozenset(target.product for target in targets)
        changes["rules"] = tuple(replace(rule, products=products) for rule in POLICY.rules)
        super().__init__(at=at, notes=replace(SETTINGS, targets=ordered).to_json(), **changes)
        self._monitor = Monitor(Fetcher(urls, {}), Ledger(directory / "monitor.sqlite"))

    def check(self) -> Report:
        """Run one round of the monitor."""
        host = SimpleNamespace(
            stored_log=lambda: (self.state, self.store),
            sync_if_possible=lambda **_: None,
            read_all_logs=lambda: None,
        )
        return self._monitor.check(cast("AgentContext", host))
