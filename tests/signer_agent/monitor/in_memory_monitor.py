# SPDX-License-Identifier: Apache-2.0
"""Runs the real ``Monitor`` against the log of an ``InMemoryOrg``."""

from collections.abc import Callable, Sequence
from datetime import UTC, datetime, timedelta
from pathlib import Path
from types import SimpleNamespace
from typing import Any, cast

from quorumseal.frozen import replace
from quorumseal.statements.policy_settings import Target
from signer_agent.context import AgentContext
from signer_agent.monitor.check import Monitor, Report
from signer_agent.monitor.fetcher import Fetcher
from tests.harness.in_memory_org import POLICY, SETTINGS, InMemoryOrg


def org_with_targets(targets: Sequence[Target], **changes: Any) -> InMemoryOrg:
    """Return an organization that was created a day ago, and that can release the targets' products."""
    at = datetime.now(UTC).replace(microsecond=0) - timedelta(days=1)
    ordered = tuple(sorted(targets, key=lambda target: target.name))
    products = frozenset(target.product for target in targets)
    rules = tuple(replace(rule, products=products) for rule in POLICY.rules)
    return InMemoryOrg(at=at, rules=rules, notes=replace(SETTINGS, targets=ordered).to_json(), **changes)


def monitor_of(org: InMemoryOrg, directory: Path, *urls: str) -> Callable[[], Report]:
    """Create a monitor that may read the ``urls``, and return a function that runs one round of it."""
    monitor = Monitor(Fetcher(urls, {}), directory / "monitor-cache")
    context = SimpleNamespace(
        stored_log=lambda: (org.state, org.store),
        sync_if_possible=lambda **_: None,
    )
    return lambda: monitor.check(cast("AgentContext", context))
