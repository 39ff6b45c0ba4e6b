# SPDX-License-Identifier: Apache-2.0
"""Tests the critical finding for a version that lost a decision in a recovery."""

import pytest

from quorumseal.record.finding_types import DISCARDED
from tests.harness.in_memory_org import InMemoryOrg, start_log_that_discards


def findings_of(org: InMemoryOrg, version: str = "1.0") -> tuple[list[str], int]:
    record = org.record(version)
    return [shared.finding.code for shared in record.findings], record.verdict.critical_count


@pytest.mark.parametrize("action", ["release", "revoke"])
def test_a_discarded_version_has_a_critical_finding_until_a_quorum_decides_on_it(action: str) -> None:
    org = InMemoryOrg()
    org.signs_findings = True
    for version in "1.0", "2.0":
        org.release(version)
    start_log_that_discards(org, "widget@1.0")
    assert findings_of(org) == (["discarded"], 1)
    assert findings_of(org, "2.0") == ([], 0)
    org.release(action=action)
    assert findings_of(org) == ([], 0)


def test_a_version_that_the_kept_history_has_revoked_gets_no_finding() -> None:
    org = InMemoryOrg()
    org.signs_findings = True
    org.release()
    org.release(action="revoke")
    start_log_that_discards(org, "widget@1.0")
    assert findings_of(org) == ([], 0)


def test_the_finding_appears_once_if_an_approver_has_signed_it() -> None:
    org = InMemoryOrg()
    org.signs_findings = True
    start_log_that_discards(org, "widget@1.0")
    org.approve(org.submit_request(), "alice", notes=org.decision_notes(DISCARDED))
    assert findings_of(org) == (["discarded"], 1)
