# SPDX-License-Identifier: Apache-2.0
"""Sample findings, and an ``InMemoryOrg`` whose approvers sign their findings as real agents do."""

from typing import Any

from quorumseal.record.finding_types import Finding
from quorumseal.record.severity import Severity
from tests.harness.in_memory_org import InMemoryOrg

SCRIPT = Finding(
    code="script", severity=Severity.CRITICAL, message="A new script runs", details=("node setup.js",)
)
BUILT = Finding(code="built", severity=Severity.PROVED, message="Built from commit 9c41e7a")


def org_with_findings(**changes: Any) -> InMemoryOrg:
    """Return an organization in which every approval refers to a list of findings."""
    org = InMemoryOrg(**changes)
    org.signs_findings = True
    return org
