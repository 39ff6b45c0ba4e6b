# SPDX-License-Identifier: Apache-2.0
"""Tests a request that a malicious coordinator logged although no rule allows it."""

import pytest

from quorumseal.rules.deadlines import commits_at
from quorumseal.rules.pending_approvers import approvers_to_notify
from quorumseal.rules.repetition import choose_repeated
from tests.harness.agents import code_of
from tests.harness.documents import approval
from tests.harness.in_memory_org import POLICY, ROLES, InMemoryOrg
from tests.rules.submission_helpers import approves


@pytest.fixture
def org() -> InMemoryOrg:
    """Return an organization that has no rule for emergencies."""
    return InMemoryOrg(rules=POLICY.rules[:2])


def test_the_request_cannot_be_approved(org: InMemoryOrg) -> None:
    request = org.force_request(action="break-glass")

    assert approves(org, request, "alice") == "decision.not_allowed no_role"


def test_the_request_is_never_due_even_if_approvals_are_logged(org: InMemoryOrg) -> None:
    request = org.force_request(action="break-glass")
    for name in ("alice", "carol"):
        org.force("statement", approval(name, request, org.now, ROLES).to_json(), request)

    assert commits_at(org.ceremony_state_of(request), org.state) is None


def test_nobody_is_notified_of_the_request(org: InMemoryOrg) -> None:
    request = org.force_request(action="break-glass")
    org.force("statement", approval("alice", request, org.now, ROLES).to_json(), request)

    assert not approvers_to_notify(org.ceremony_state_of(request), org.state)


def test_the_request_cannot_be_repeated(org: InMemoryOrg) -> None:
    ceremony = org.ceremony_state_of(org.force_request(action="break-glass"))

    code = code_of(lambda: choose_repeated("rita", [ceremony], org.state, org.store))

    assert code == "request.not_repeatable key"
