# SPDX-License-Identifier: Apache-2.0
"""Tests that a coordinator cannot get a clean audit of a period by dating its entries before that period.

In each attack, the coordinator writes nothing after January 8, and uses that date again on January 10.
"""

from collections.abc import Callable
from datetime import timedelta

import pytest

from quorumseal.replay.key_blocks import keys_of
from quorumseal.statements.notes import KeyBlock
from tests.auditor.harness import auditable_org, check
from tests.harness.documents import DAY, approval, sign
from tests.harness.in_memory_org import ROLES, InMemoryOrg

PERIOD = "--since 2024-01-10 --until 2024-01-11"


def complete_an_emergency(org: InMemoryOrg) -> None:
    """Use alice's stolen key, with which the coordinator can also choose the date of her approval."""
    request = org.approve(org.submit_request("rita", "break-glass", "2.0"), "carol alice")
    org.wait(org.settings.veto_window)
    assert org.ceremony_state_of(request).is_committed


def void_a_key_block(org: InMemoryOrg) -> None:
    policy = org.state.policy
    keys = keys_of("alice", policy, org.state.root)
    block = KeyBlock(
        signer="bob", signed_at=org.now + 2 * DAY, owner="alice", policy=policy.digest, keys=keys
    )
    org.force("note", sign(block, "bob").to_json())


def change_the_policy(org: InMemoryOrg) -> None:
    org.change(expires=org.now + 300 * DAY)


def pass_days(org: InMemoryOrg, count: int) -> None:
    for _ in range(count):
        org.wait(DAY)


@pytest.mark.parametrize("act", [complete_an_emergency, void_a_key_block, change_the_policy])
@pytest.mark.parametrize("is_witnessed_in_time", [False, True])
def test_a_period_is_complete_only_if_what_came_before_it_was_witnessed_before_it(
    act: Callable[[InMemoryOrg], None], is_witnessed_in_time: bool
) -> None:
    org = auditable_org()
    act(org)
    org.wait(DAY + timedelta(minutes=1))
    if is_witnessed_in_time:
        org.cosign_checkpoint()
    pass_days(org, 1)
    org.cosign_checkpoint()
    pass_days(org, 3)
    org.cosign_checkpoint()
    answer = check(org, PERIOD)
    assert (answer.exit, "earlier --since" in answer.text) == (
        (0, False) if is_witnessed_in_time else (7, True)
    )


def test_a_request_that_is_waiting_when_a_period_begins_needs_no_cosignature() -> None:
    org = auditable_org()
    org.cosign_checkpoint()
    org.approve(org.submit_request(), "alice")
    pass_days(org, 5)
    org.cosign_checkpoint()
    assert check(org, PERIOD).exit == 0


def test_a_stolen_witness_key_cannot_move_honest_approvals_out_of_the_period() -> None:
    org = auditable_org()
    request = org.submit_request("rita", "break-glass", "2.0")
    for name in "alice", "carol":
        signed = approval(name, request, org.now + 2 * DAY, ROLES, "", notes=org.decision_notes())
        org.force("statement", signed.to_json(), request)
    org.force("commit", None, request)
    org.force("status", {"head": org.state.witness_state.head})
    org.cosign_checkpoint("bob")
    pass_days(org, 5)
    org.cosign_checkpoint()
    answer = check(org, PERIOD)
    assert (answer.exit, "2 rule violations" in answer.text) == (3, True)
