# SPDX-License-Identifier: Apache-2.0
"""Appends entries that an honest coordinator would refuse."""

from quorumseal.kernel.statements import Request
from tests.harness.documents import approval, rejection
from tests.harness.in_memory_org import ROLES, InMemoryOrg


def force_approvals(org: InMemoryOrg, asked: Request, by: str = "alice carol") -> Request:
    for label in by.split():
        org.force(
            "statement", approval(label, asked, org.now, ROLES, notes=org.decision_notes()).to_json(), asked
        )
    return asked


def force_rejection(org: InMemoryOrg, asked: Request, by: str) -> Request:
    org.force("statement", rejection(by, asked, org.now, ROLES).to_json(), asked)
    return asked


def force_commit(org: InMemoryOrg, asked: Request) -> None:
    org.force("commit", None, asked)
    org.force("status", {"head": org.state.witness_state.head})


def count_blocked_key(org: InMemoryOrg) -> None:
    org.block("dan", "alice bob")
    force_commit(org, force_approvals(org, org.submit_request(), "alice dan"))
