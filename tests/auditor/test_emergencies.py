# SPDX-License-Identifier: Apache-2.0
"""Tests that the audit treats a regular request and the emergency that escalates it as one release."""

from collections.abc import Callable

import pytest

from quorumseal.frozen import replace
from quorumseal.kernel.statements import Request
from quorumseal.record.finding_types import Finding
from tests.auditor.exception_history import SCANNED
from tests.auditor.harness import ask, auditable_org, check, explained
from tests.harness.documents import DAY, HOUR, names
from tests.harness.findings import SCRIPT
from tests.harness.in_memory_org import POLICY, InMemoryOrg


def test_an_emergency_that_the_regular_quorum_overtook_is_listed_but_is_not_an_exception() -> None:
    org = auditable_org()
    org.escalate(regular := org.submit_request())
    org.approve(regular)
    org.cosign_checkpoint()
    (row,) = ask(org, "break-glass")
    assert row["message"].endswith("was not needed, because the regular approvals were complete first")
    assert check(org).exit == 0


@pytest.mark.parametrize(
    ("end", "said", "end_reason"),
    [
        (lambda org, _: org.change(), "was interrupted by a policy change", "interrupted"),
        (lambda org, regular: org.reject(regular, "carol"), "was rejected by carol", "rejected"),
        (lambda org, _: org.wait(2 * DAY), "expired", "expired"),
    ],
)
def test_an_emergency_that_was_not_approved_is_an_exception_that_says_why(
    end: Callable[[InMemoryOrg, Request], object], said: str, end_reason: str
) -> None:
    org = auditable_org()
    org.escalate(regular := org.submit_request())
    end(org, regular)
    assert explained(org) == {"break-glass": [f"alice's break-glass request for widget@1.0 {said}"]}
    assert ask(org, "break-glass")[0]["end_reason"] == end_reason


@pytest.mark.parametrize(("second_warning", "expected"), [(SCRIPT, 1), (replace(SCRIPT, code="other"), 2)])
def test_a_ratified_emergency_counts_once_unless_its_approvers_accepted_other_warnings(
    second_warning: Finding, expected: int
) -> None:
    break_glass = replace(POLICY.rules[2], quorum=SCANNED.quorum, waivable=names("scan"))
    org = auditable_org(rules=(SCANNED, POLICY.rules[1], break_glass, POLICY.rules[3]))
    emergency = org.escalate(regular := org.submit_request(waivers=names("scan")))
    org.approve(emergency, "bob carol", notes=org.decision_notes(SCRIPT))
    org.wait(HOUR)
    org.cosign_checkpoint()
    org.wait(DAY)
    org.approve(regular, "bob carol", notes=org.decision_notes(second_warning))
    org.cosign_checkpoint()
    found = check(org, "--json").json
    counts = {name: count for name, count in found["counts"].items() if count}
    assert found["releases"] == 1
    assert counts == {"break-glass": 1, "waivers": 1, "warnings": expected}
    assert ": ratified on 9 Jan 2024; " in found["exceptions"]["break-glass"][0]["message"]
    assert len(ask(org, "waivers")) == 2
