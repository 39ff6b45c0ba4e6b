# SPDX-License-Identifier: Apache-2.0
"""Who counts in a ceremony, who sits where, and who is missing (C2 to C7)."""

from collections import defaultdict
from collections.abc import Iterable, Mapping, Set
from typing import Final, TypeAlias

from quorumseal.errors import require
from quorumseal.frozen import Frozen
from quorumseal.kernel.ceremony import Ceremony
from quorumseal.kernel.policy import Action, Policy, Rule
from quorumseal.kernel.quorum import RoleRequirement, count_seats, fill_seats
from quorumseal.kernel.signers import Signer
from quorumseal.kernel.statements import Approval, Rejection

MIN_PERSONS_BESIDE_PASSKEYS: Final = 2
MAX_SEATS_FOR_ONE_BESIDE_PASSKEYS: Final = 2
"""A rule this small has room for no passkey beside two persons, so one is enough."""
_NEWCOMER: Final = "a newcomer"
"""No signer's name: it has a space."""

_Roles: TypeAlias = Mapping[str, Set[str]]
"""By a signer's name."""


class RoleTally(Frozen):
    """One role of a quorum."""

    role: str
    threshold: int
    signers: tuple[str, ...]
    """Who sits here.  Nobody sits twice, and spare approvals sit nowhere."""
    awaited: tuple[str, ...]
    """Who has not decided and may approve here, if a person's approval here would fill one more seat."""


class Tally(Frozen):
    """How a ceremony stands under a policy."""

    request_is_valid: bool
    cancelled_by: tuple[str, ...] = ()
    vetoed_by: tuple[str, ...] = ()
    seats: tuple[RoleTally, ...] = ()
    by_passkey: frozenset[str] = frozenset()
    """Who has their seat by a passkey."""

    @property
    def short_roles(self) -> tuple[str, ...]:
        return tuple(
            role_tally.role for role_tally in self.seats if len(role_tally.signers) < role_tally.threshold
        )

    @property
    def is_approved(self) -> bool:
        return self.request_is_valid and not (self.cancelled_by or self.vetoed_by or self.short_roles)


def count(ceremony: Ceremony, policy: Policy, void: Set[str] = frozenset()) -> Tally:
    """Count under the ceremony's own policy or a later one, without the keys whose ids are void."""
    request = ceremony.request
    rule = policy.find_rule(request.action, request.product)
    if rule is None or ceremony.request_key.id in void or not _may_request(ceremony, policy, rule):
        return Tally(request_is_valid=False)

    # C3.
    rejected: dict[str, set[str]] = defaultdict(set)
    for signed_decision in ceremony.decisions:
        if isinstance(no := signed_decision.decision, Rejection):
            rejected[no.signer] |= no.roles & policy.roles_held(no.signer, signed_decision.key)

    # C4.
    left_out = {*rejected, *_machines_without_seat(policy, rule)}
    if not rule.requester_counts:
        left_out |= request.requesters

    # C5 and C6.
    own, by_passkey = _roles_of_approvals(ceremony, policy, rule, left_out, void)
    persons = policy.persons | {_NEWCOMER}

    # C7.
    seated = fill_seats(rule.quorum, _add_passkeys(own, by_passkey, persons, rule))
    decided = left_out | {decision.decision.signer for decision in ceremony.decisions}

    def seats_of(requirement: RoleRequirement) -> RoleTally:
        one_more = _add_passkeys({**own, _NEWCOMER: {requirement.role}}, by_passkey, persons, rule)
        has_room = len(fill_seats(rule.quorum, one_more)) > len(seated)
        members = {
            signer.name
            for signer in policy.signers
            if requirement.role in signer.roles and _can_sign(signer, rule)
        }
        return RoleTally(
            role=requirement.role,
            threshold=requirement.threshold,
            signers=_sorted(name for name, role in seated.items() if role == requirement.role),
            awaited=_sorted(members - decided) if has_room else (),
        )

    return Tally(
        request_is_valid=True,
        cancelled_by=_sorted(request.requesters & rejected.keys()),
        vetoed_by=_sorted(name for name, roles in rejected.items() if roles & rule.veto),
        seats=tuple(map(seats_of, rule.quorum)),
        by_passkey=frozenset(name for name, role in seated.items() if role not in own.get(name, ())),
    )


def check_approved(tally: Tally) -> None:
    require(tally.request_is_valid, "request.invalid")
    require(not tally.cancelled_by, "ceremony.cancelled", signers=tally.cancelled_by)
    require(not tally.vetoed_by, "ceremony.vetoed", signers=tally.vetoed_by)
    require(not tally.short_roles, "quorum.short", roles=tally.short_roles)


def _may_request(ceremony: Ceremony, policy: Policy, rule: Rule) -> bool:
    """C2.  A machine asks for a person, and only persons ask for exceptions."""
    request = ceremony.request
    if not policy.roles_held(request.signer, ceremony.request_key) & rule.requesters:
        return False
    if request.signer in policy.persons:
        return request.on_behalf_of is None and request.waivers <= rule.waivable
    return request.on_behalf_of in policy.persons and not request.waivers and not request.lifts


def _machines_without_seat(policy: Policy, rule: Rule) -> set[str]:
    """C4.  Whoever has a machine that may ask would ask and approve; and an emergency needs people."""
    machines = (signer for signer in policy.signers if signer.machine)
    return {signer.name for signer in machines if rule.action.is_temporary or signer.roles & rule.requesters}


def _roles_of_approvals(
    ceremony: Ceremony, policy: Policy, rule: Rule, left_out: Set[str], void: Set[str]
) -> tuple[_Roles, _Roles]:
    """C5.  Return the roles in which signers approved by their own keys, and those by passkeys."""
    own: dict[str, set[str]] = defaultdict(set)
    by_passkey: dict[str, set[str]] = defaultdict(set)
    for decision in ceremony.decisions:
        yes = decision.decision
        if not isinstance(yes, Approval) or yes.signer in left_out or decision.key.id in void:
            continue
        roles = yes.roles & policy.roles_held(yes.signer, decision.key)
        for requirement in rule.quorum:
            if requirement.role not in roles:
                continue
            if decision.key.is_passkey:  # a page makes no checks, whatever it states
                by_passkey[yes.signer].add(requirement.role)
            elif requirement.checks <= yes.checks | ceremony.request.waivers:
                own[yes.signer].add(requirement.role)
    return dict(own), dict(by_passkey)


def _add_passkeys(own: _Roles, by_passkey: _Roles, persons: Set[str], rule: Rule) -> _Roles:
    """C6.  A changed page can get any passkey to sign, so persons must have looked on their own machines."""
    looked = persons & own.keys()
    is_small = count_seats(rule.quorum) <= MAX_SEATS_FOR_ONE_BESIDE_PASSKEYS
    if len(looked) < (1 if is_small else MIN_PERSONS_BESIDE_PASSKEYS):
        return own
    checked = {role for name in looked for role in own[name]}
    unchecked = {requirement.role for requirement in rule.quorum if requirement.checks} - checked
    added = {name: {*own.get(name, ()), *(roles - unchecked)} for name, roles in by_passkey.items()}
    return {**own, **added}


def _can_sign(signer: Signer, rule: Rule) -> bool:
    return any(not key.is_passkey or rule.action is not Action.BREAK_GLASS for key in signer.keys)


def _sorted(names: Iterable[str]) -> tuple[str, ...]:
    return tuple(sorted(names))
