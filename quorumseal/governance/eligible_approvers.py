# SPDX-License-Identifier: Apache-2.0
"""Who could fill a rule, if all who are there approve."""

from collections.abc import Iterable

from quorumseal.kernel.policy import Action, Rule
from quorumseal.kernel.quorum import count_seats, fill_seats
from quorumseal.kernel.signers import Signer


def can_be_filled(rule: Rule, signers: Iterable[Signer]) -> bool:
    roles_of = {signer.name: signer.roles for signer in signers if has_seat(signer, rule)}
    return len(fill_seats(rule.quorum, roles_of)) == count_seats(rule.quorum)


def has_seat(signer: Signer, rule: Rule) -> bool:
    """C4, for machines."""
    if signer.machine and (rule.action.is_temporary or signer.roles & rule.requesters):
        return False
    return any(requirement.role in signer.roles for requirement in rule.quorum)


def requesters_of(rule: Rule, signers: Iterable[Signer]) -> list[str]:
    """Return the people who may ask; where a machine may, it can name anybody."""
    listed = list(signers)
    by_machine = any(signer.machine and signer.roles & rule.requesters for signer in listed)
    return [
        signer.name
        for signer in listed
        if not signer.machine and (by_machine or signer.roles & rule.requesters)
    ]


def asking_in_vain(rule: Rule, signers: Iterable[Signer]) -> list[str]:
    """Return those who may ask, and without whom the seats cannot be filled.  With them, they can."""
    listed = list(signers)
    asking = requesters_of(rule, listed)
    return [] if rule.requester_counts else [each for each in indispensable(rule, listed) if each in asking]


def indispensable(rule: Rule, signers: Iterable[Signer]) -> list[str]:
    """Return those without whom the seats cannot be filled.  They sit in every seating, so one is enough."""
    roles_of = {signer.name: signer.roles for signer in signers if has_seat(signer, rule)}
    seated = fill_seats(rule.quorum, roles_of)
    if len(seated) < count_seats(rule.quorum):
        return sorted(seated)
    # A seat can be taken over by somebody who is free, or by somebody whose own seat can.
    spare = set[str]()
    for _ in rule.quorum:
        able = [roles for name, roles in roles_of.items() if name not in seated or seated[name] in spare]
        spare = {
            requirement.role
            for requirement in rule.quorum
            if any(requirement.role in roles for roles in able)
        }
    return sorted(name for name, role in seated.items() if role not in spare)


def rules_for(action: Action, rules: Iterable[Rule]) -> list[Rule]:
    return [rule for rule in rules if rule.action is action]
