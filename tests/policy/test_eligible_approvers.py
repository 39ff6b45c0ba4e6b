# SPDX-License-Identifier: Apache-2.0
"""Compares the fast search for indispensable approvers with removing each person in turn."""

from itertools import combinations_with_replacement

from quorumseal.frozen import replace
from quorumseal.kernel.signers import Signer
from quorumseal.policy.satisfiability import can_reach_quorum, indispensable_approvers
from tests.harness.documents import need
from tests.policy.harness import first_proposal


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
