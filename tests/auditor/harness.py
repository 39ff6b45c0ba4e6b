# SPDX-License-Identifier: Apache-2.0
"""Helpers that export the log of an in-memory organization and audit it offline, without an agent."""

import json
from datetime import UTC, datetime
from pathlib import Path
from typing import Any, Final

from quorumseal.kernel.documents import write_file
from quorumseal.rpc.transfer_files import write_transfer_file
from tests.harness.findings import org_with_findings
from tests.harness.in_memory_org import InMemoryOrg
from tests.harness.operator_cli import run_operator_command
from tests.harness.process_org import CommandResult

FOUNDED: Final = datetime(2024, 1, 8, 9, tzinfo=UTC)
"""This date must be in the past, because the audit rejects entries that are ahead of the real clock."""


def auditable_org(**changes: Any) -> InMemoryOrg:
    """Return an organization that was created at ``FOUNDED``, and whose approvers sign their findings."""
    return org_with_findings(at=FOUNDED, **changes)


def run(line: str) -> CommandResult:
    return run_operator_command(line, exit_code=None)


def export_for_audit(org: InMemoryOrg, name: str = "log") -> str:
    """Write a log export and a trust file to the current directory, and return the arguments for them."""
    write_transfer_file(name, org.export())
    Path("trust.json").write_bytes(write_file(org.trust))
    return f"{name} --trust trust.json"


def check(org: InMemoryOrg, options: str = "") -> CommandResult:
    return run(f"audit check {export_for_audit(org)} {options}")


def explained(org: InMemoryOrg, options: str = "") -> dict[str, list[str]]:
    """Return the messages of ``audit check``, grouped by query. Queries without results are omitted."""
    found = json.loads(check(org, f"{options} --json").out)["exceptions"]
    return {name: [row["message"] for row in rows] for name, rows in found.items() if rows}


def ask(org: InMemoryOrg, question: str) -> Any:
    return run(f"audit query {question} --log {export_for_audit(org)} --json").json["rows"]
