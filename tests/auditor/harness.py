# SPDX-License-Identifier: Apache-2.0
"""Helpers that export the log of an in-memory organization and audit it offline, without an agent."""

import json
from collections.abc import Iterator
from datetime import UTC, datetime
from pathlib import Path
from typing import Any, Final

from quorumseal.kernel.documents import write_file
from quorumseal.rpc.transfer_files import Item, write_transfer_file
from quorumseal.rpc.transport import LogPage
from quorumseal.rules.proposals import Proposal
from tests.harness.operator_cli import run_operator_command
from tests.harness.org_with_findings import OrgWithFindings
from tests.harness.process_org import CommandResult

FOUNDED: Final = datetime(2024, 1, 8, 9, tzinfo=UTC)
"""This date must be in the past, because the audit rejects entries that are ahead of the real clock."""


class AuditHarness(OrgWithFindings):
    """An in-memory organization that can export all of its logs, including replaced ones."""

    def __init__(self, **changes: Any) -> None:
        super().__init__(at=FOUNDED, **changes)
        self.ended_logs: list[LogPage] = []

    def adopt(self, proposal: Proposal) -> None:
        if proposal.policy.log.origin != self.state.policy.log.origin:
            self.ended_logs.append(self.page())
        super().adopt(proposal)

    def page(self) -> LogPage:
        entries = tuple(stored.entry.data for stored in self.store.entries[self.state.first :])
        origin = self.state.policy.log.origin
        return LogPage(origin=origin, start=0, entries=entries, checkpoint=self.checkpoint(), is_last=True)

    def items(self) -> Iterator[Item]:
        yield from (*self.ended_logs, self.page())
        yield from self.attachments.values()


def run(line: str) -> CommandResult:
    return run_operator_command(line, exit_code=None)


def hand_over(org: AuditHarness, name: str = "log") -> str:
    """Write a log export and a trust file to the current directory, and return the arguments for them."""
    write_transfer_file(name, org.items())
    Path("trust.json").write_bytes(write_file(org.trust))
    return f"{name} --trust trust.json"


def check(org: AuditHarness, options: str = "") -> CommandResult:
    return run(f"audit check {hand_over(org)} {options}")


def explained(org: AuditHarness, options: str = "") -> dict[str, list[str]]:
    """Return the messages of ``audit check``, grouped by query. Queries without results are omitted."""
    found = json.loads(check(org, f"{options} --json").out)["exceptions"]
    return {name: [row["message"] for row in rows] for name, rows in found.items() if rows}


def ask(org: AuditHarness, question: str) -> Any:
    return run(f"audit query {question} --log {hand_over(org)} --json").json["rows"]
