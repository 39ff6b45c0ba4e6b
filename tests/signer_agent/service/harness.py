# SPDX-License-Identifier: Apache-2.0
"""Runs a machine signer's automatic approval against a request."""

from collections.abc import Callable
from datetime import UTC, datetime
from io import StringIO
from pathlib import Path

from quorumseal.frozen import replace
from quorumseal.kernel.statements import Request
from quorumseal.terminal.screen import Screen
from signer_agent.service.auto_approval import AutoApprover
from tests.harness.agents import AgentFactory, open_agent_factory
from tests.harness.documents import ARTIFACT, GOOD, names, need, rule, signer
from tests.harness.in_memory_org import POLICY, QUORUM, REQUESTER_ROLES, InMemoryOrg

BUILT = (need("engineering"), need("builders"))


def approves(
    directory: Path,
    ask: Callable[[InMemoryOrg], Request],
    *,
    builds: tuple[bytes | None, ...] = (GOOD,),
    is_machine: bool = True,
    checks: str = "",
    built_in: str = "widget@1.0",
) -> bool:
    """Return whether the signer ci approves after it has checked each of its builds once."""
    rules = (
        rule(
            "release",
            (need("engineering"), need("builders", 1, checks)),
            "engineering",
            waivable=names("scan"),
        ),
        rule("revoke", BUILT, "engineering"),
        rule("break-glass", QUORUM, REQUESTER_ROLES),
    )
    signers = (*POLICY.signers[:-1], signer("ci", "builders", machine=is_machine))
    with open_agent_factory(directory, rules=rules, signers=signers) as agent_factory:
        asked = ask(agent_factory.org)
        home = agent_factory.home("ci")
        home.write_settings(replace(home.read_settings(), artifacts=home.directory, approve_matching=True))
        agent_factory.org.now = datetime.now(UTC)
        approver = AutoApprover(Screen(StringIO()))
        for build in builds:
            if build is not None:
                (home.directory / built_in).mkdir(exist_ok=True)
                (home.directory / built_in / ARTIFACT).write_bytes(build)
            approver.approve_matching(agent_factory.synced("ci"))
        return has_decided(agent_factory, asked)


def has_decided(agent_factory: AgentFactory, asked: Request) -> bool:
    return any(
        decision.decision.signer == "ci"
        for decision in agent_factory.org.ceremony_state_of(asked).ceremony.decisions
    )
