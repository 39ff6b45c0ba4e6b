# SPDX-License-Identifier: Apache-2.0
"""Compares the fast search for indispensable approvers with removing each person in turn."""

from itertools import combinations_with_replacement

import pytest

from quorumseal.frozen import replace
from quorumseal.kernel.signers import Signer
from quorumseal.policy.satisfiability import (
    always_needed,
    can_reach_quorum,
    indispensable_approvers,
    requesters_needed_to_approve,
    requesters_without_reviewer,
)
from tests.harness.documents import need
from tests.policy.harness import first_proposal


@pytest.mark.slow
def test_an_approver_is_indispensable_exactly_if_no_quorum_is_possible_without_them() -> None:
    rule = replace(first_proposal().policy.rules[0], quorum=(need("a", 1), need("b", 2), need("c", 1)))
    for team in combinations_with_replacement(["a", "b", "c", "ab", "bc", "ac", "abc"], 5):
        signers = [
            Signer(name=f"p{number}", machine=False, roles=frozenset(roles), keys=())
            for number, roles in enumerate(team)
        ]
        if can_reach_quorum(rule, signers):
            needed = [
                signer.name
                for signer in signers
                if not can_reach_quorum(rule, [other for other in signers if other != signer])
            ]
            assert indispensable_approvers(rule, signers) == needed, team


@pytest.mark.parametrize(
    ("people", "requester_counts", "expected"),
    [(4, False, []), (3, False, ["p0", "p1", "p2"]), (3, True, []), (2, True, ["p0", "p1"])],
)
def test_everyone_is_needed_if_the_requester_cannot_approve_and_nobody_is_spare(
    people: int, requester_counts: bool, expected: list[str]
) -> None:
    roles = frozenset({"a"})
    rule = replace(
        first_proposal().policy.rules[0],
        quorum=(need("a", 2),),
        requesters=roles,
        requester_counts=requester_counts,
    )
    signers = [Signer(name=f"p{number}", machine=False, roles=roles, keys=()) for number in range(people)]
    assert always_needed(rule, signers) == expected


def test_an_indispensable_approver_is_an_obstacle_only_as_a_requester() -> None:
    policy = first_proposal().policy
    signers = [signer for signer in policy.signers if signer.name in ("alice", "carol")]
    by_managers = policy.rules[0]
    by_engineers = replace(by_managers, requesters=frozenset({"engineering"}))

    assert requesters_needed_to_approve(by_managers, signers) == []
    assert requesters_needed_to_approve(by_engineers, signers) == ["alice"]


def test_a_requester_needs_no_reviewer_if_a_machine_completes_the_quorum() -> None:
    policy = first_proposal().policy
    rule = replace(policy.rules[0], quorum=(need("managers", 1),), requesters=frozenset({"everyone"}))
    people = [signer for signer in policy.signers if not signer.machine]

    assert requesters_without_reviewer(rule, people) == ["rita"]
    assert requesters_without_reviewer(rule, policy.signers) == []
