# SPDX-License-Identifier: Apache-2.0
"""The rules that a team gets until it writes its own."""

from collections.abc import Mapping, Sequence, Set
from datetime import timedelta
from typing import Final

from quorumseal.frozen import replace
from quorumseal.governance.eligible_approvers import indispensable
from quorumseal.governance.policy_config import EVERYONE, PolicyConfig
from quorumseal.kernel.policy import MAX_WITNESSES, Action, Rule
from quorumseal.kernel.quorum import MAX_THRESHOLD, RoleRequirement, count_seats, fill_seats
from quorumseal.kernel.signers import Signer
from quorumseal.rules.policy_settings import PolicySettings

TEMPORARY_TIME: Final = timedelta(days=3)
MIN_PEOPLE_IN_LARGE_TEAM: Final = 5
_ANY_TWO: Final = (RoleRequirement(role=EVERYONE, threshold=2, checks=frozenset()),)


def suggest_plan(
    organisation: str, products: Sequence[str], roles_of: Mapping[str, Set[str]], *, demo: bool
) -> PolicyConfig:
    people = {name: frozenset(roles) - {EVERYONE} for name, roles in sorted(roles_of.items())}
    rules = _suggest_rules(frozenset(products), people)
    return PolicyConfig(
        organisation=organisation,
        people=people,
        machines={},
        root=frozenset(people),
        root_threshold=suggest_root_threshold(people, rules),
        witnesses=frozenset(list(people)[:MAX_WITNESSES]) if len(people) > MAX_WITNESSES else None,
        rules=rules,
        settings=PolicySettings(drill=demo),
    )


def suggest_root_threshold(members: Mapping[str, Set[str]], rules: Sequence[Rule]) -> int:
    """As many as the largest rule needs, and more than any role has; but all but one at most."""
    wanted = max((count_seats(rule.quorum) for rule in rules), default=0)
    if len(members) >= MIN_PEOPLE_IN_LARGE_TEAM:
        wanted = max(wanted, 1 + max(map(len, members_by_role(members).values()), default=0))
    return max(2, min(wanted, len(members) - 1, MAX_THRESHOLD))


def members_by_role(roles_of: Mapping[str, Set[str]]) -> dict[str, list[str]]:
    roles = sorted({role for each in roles_of.values() for role in each} - {EVERYONE})
    return {role: sorted(name for name, held in roles_of.items() if role in held) for role in roles}


def _suggest_rules(products: frozenset[str], people: Mapping[str, frozenset[str]]) -> tuple[Rule, ...]:
    quorum = _suggest_quorum(people)
    plain = Rule(
        action=Action.REVOKE,
        products=products,
        requesters=frozenset({EVERYONE}),
        requester_counts=True,
        quorum=quorum,
        veto=frozenset(),
        waivable=frozenset(),
    )
    signers = [
        Signer(name=name, machine=False, roles=held | {EVERYONE}, keys=()) for name, held in people.items()
    ]
    release = replace(
        plain,
        action=Action.RELEASE,
        requester_counts=bool(indispensable(plain, signers)),  # or they could never ask
        veto=frozenset(requirement.role for requirement in quorum),
    )
    is_large = len(people) >= MIN_PEOPLE_IN_LARGE_TEAM
    temporary = replace(plain, quorum=_ANY_TWO, lasts=TEMPORARY_TIME)
    return (
        release,
        plain if is_large else replace(plain, quorum=_ANY_TWO),
        replace(
            temporary,
            action=Action.BREAK_GLASS,
            quorum=quorum[:2] if is_large else _ANY_TWO,
            veto=frozenset({EVERYONE}),
        ),
        replace(temporary, action=Action.HOLD),
    )


def _suggest_quorum(people: Mapping[str, frozenset[str]]) -> tuple[RoleRequirement, ...]:
    """One of each role, as far as there are distinct people for them; and two people at least."""
    each_role = [
        RoleRequirement(role=role, threshold=1, checks=frozenset()) for role in members_by_role(people)
    ]
    seated = set(fill_seats(each_role, people).values())
    quorum = tuple(requirement for requirement in each_role if requirement.role in seated)
    return quorum if len(quorum) > 1 else _ANY_TWO
