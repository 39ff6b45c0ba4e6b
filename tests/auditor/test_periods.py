# SPDX-License-Identifier: Apache-2.0
"""Tests that a later event never removes a version from an earlier audit period."""

import json

import pytest

from quorumseal.kernel.policy import Action
from tests.auditor.harness import ask, auditable_org, check
from tests.harness.documents import HOUR, subject
from tests.harness.in_memory_org import InMemoryOrg

pytestmark = pytest.mark.slow


def end_period(org: InMemoryOrg) -> str:
    """Have the log witnessed, and return a time between all earlier and all later entries."""
    org.cosign_checkpoint()
    end = org.now + HOUR
    org.wait(2 * HOUR)
    return end.isoformat()


def outcomes(org: InMemoryOrg, period: str) -> dict[str, int]:
    counts = json.loads(check(org, f"{period} --json").out)["outcomes"]
    return {outcome: count for outcome, count in counts.items() if count}


@pytest.mark.parametrize("later", ["open", "approved"])
def test_requesting_a_rejected_version_again_leaves_the_rejection_in_its_period(later: str) -> None:
    org = auditable_org()
    org.reject(org.submit_request(), "carol")
    end = end_period(org)
    again = org.submit_request(artifacts=(subject(content=b"fixed"),))
    if later == "approved":
        org.approve(again)

    assert [row["release"] for row in ask(org, f"releases --until {end}")] == ["widget@1.0"]
    assert outcomes(org, f"--until {end}") == {"rejected": 1}
    assert outcomes(org, f"--since {end}") == {later: 1}
    assert outcomes(org, "") == {later: 1}


def test_a_version_counts_as_approved_in_only_one_period() -> None:
    org = auditable_org()
    request = org.submit_request()
    first = end_period(org)
    org.approve(request)
    second = end_period(org)
    org.submit_request(action=Action.REVOKE)

    assert outcomes(org, f"--until {first}") == {"open": 1}
    assert outcomes(org, f"--since {first} --until {second}") == {"approved": 1}
    assert outcomes(org, f"--since {second}") == {}
