# SPDX-License-Identifier: Apache-2.0
"""Tests that no output of the audit repeats an ending that the coordinator invented, or misses one."""

import csv
import io
from pathlib import Path

import pytest

from tests.auditor.harness import ask, auditable_org, check, export_for_audit, run
from tests.harness.documents import rejection
from tests.harness.in_memory_org import ROLES, InMemoryOrg

pytestmark = pytest.mark.slow

ENDINGS = ["rejected", "cancelled", "expired", "superseded", "void", "no_room"]


def org_with_invented_ending(ending: str, *, requester: str, action: str) -> InMemoryOrg:
    """Alice approves a request, which the coordinator then ends without a cause."""
    org = auditable_org()
    request = org.submit_request(requester, action=action)
    org.approve(request, "alice")
    org.force("abort", {"ending": ending}, request)
    return org


@pytest.mark.parametrize("ending", ENDINGS)
@pytest.mark.parametrize("query", ["approvals", "self-approvals", "break-glass"])
def test_the_csv_and_the_json_call_an_invented_ending_unexplained(query: str, ending: str) -> None:
    org = org_with_invented_ending(ending, requester="alice", action="break-glass")

    output = run(f"audit query {query} --log {export_for_audit(org)} --csv").out

    assert [row["end_reason"] for row in csv.DictReader(io.StringIO(output))] == ["unexplained"]
    assert [row["end_reason"] for row in ask(org, query)] == ["unexplained"]


@pytest.mark.parametrize("ending", ENDINGS)
def test_the_screens_and_the_report_say_that_the_coordinator_ended_the_request(ending: str) -> None:
    org = org_with_invented_ending(ending, requester="bob", action="release")

    releases = run(f"audit query releases --log {export_for_audit(org)}")
    checked = check(org, "--html report.html")

    assert "ended by the coordinator" in releases.text
    assert checked.exit == 3
    assert "ended by the coordinator" in Path("report.html").read_text(encoding="utf-8")


@pytest.mark.parametrize("ending", [None, "superseded"])
def test_a_veto_decides_the_ending_whatever_the_coordinator_logs(ending: str | None) -> None:
    org = auditable_org()
    request = org.submit_request()
    org.approve(request, "alice")
    org.force("statement", rejection("carol", request, org.now, ROLES).to_json(), request)
    if ending:
        org.force("abort", {"ending": ending}, request)

    approval, veto = ask(org, "approvals")

    assert approval["message"].endswith("(that request ended without approval)")
    assert approval["end_reason"] == "rejected"
    assert veto["end_reason"] == "rejected"
