# SPDX-License-Identifier: Apache-2.0
"""Determines who can request and approve under a rule, and whether its quorum can be reached.

These functions examine a policy, not a particular request. They assume that every signer is willing to
approve. A person who has several roles provides only one of the required approvals.
"""

from collections.abc import Iterable

from quorumseal.kernel.policy import Action, Rule
from quorumseal.kernel.quorum import count_seats, fill_seats
from quorumseal.kernel.signers import Signer


def can_reach_quorum(rule: Rule, signers: Iterable[Signer]) -> bool:
    """Return whether the signers can provide all the approvals that a rule requires."""
    roles_of = {signer.name: signer.roles for signer in signers if can_approve(signer, rule)}
    return len(fill_seats(rule.quorum, roles_of)) == count_seats(rule.quorum)


def can_approve(signer: Signer, rule: Rule) -> bool:
    """Return whether a signer's approval can count toward a rule's quorum.

    A machine signer cannot approve a break-glass release, a hold, or an action that it may request (C4).
    """
    if signer.machine and (rule.action.is_temporary or signer.roles & rule.requesters):
        return False
    return any(requirement.role in signer.roles for requirement in rule.quorum)


def requesters_of(rule: Rule, signers: Iterable[Signer]) -> list[str]:
    """Return the people who can be a requester. A machine signer can make a request on anyone's behalf."""
    listed = list(signers)
    by_machine = any(signer.machine and signer.roles & rule.requesters for signer in listed)
    return [
        signer.name
        for signer in listed
        if not signer.machine and (by_machine or signer.roles & rule.requesters)
    ]


def requesters_needed_to_approve(rule: Rule, signers: Iterable[Signer]) -> list[str]:
    """Return the people whose requests could never pass, because their own approval would be needed."""
    listed = list(signers)
    requesters = [] if rule.requester_counts else requesters_of(rule, listed)
    return (
        [name for name in indispensable_approvers(rule, listed) if name in requesters] if requesters else []
    )


def indispensable_approvers(rule: Rule, signers: Iterable[Signer]) -> list[str]:
    """Return the signers without whom a rule's quorum cannot be reached.

    Such signers appear in every assignment of signers to roles, so examining one assignment is sufficient.
    """
    roles_of = {signer.name: signer.roles for signer in signers if can_approve(signer, rule)}
    filled = fill_seats(rule.quorum, roles_of)
    if len(filled) < count_seats(rule.quorum):
        return sorted(filled)
    # A role has a substitute if one of its members is unassigned, or is assigned to a role with a substitute.
    covered = set[str]()
    for _ in rule.quorum:
        able = [roles for name, roles in roles_of.items() if name not in filled or filled[name] in covered]
        covered = {required.role for required in rule.quorum if any(required.role in roles for roles in able)}
    return sorted(name for name, role in filled.items() if role not in covered)


def rules_for(action: Action, rules: Iterable[Rule]) -> list[Rule]:
    return [rule for rule in rules if rule.action is action]
