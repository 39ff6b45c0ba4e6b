# SPDX-License-Identifier: Apache-2.0
"""Counts a ceremony's decisions (specification rules C2 to C7).

The result says whose approvals count, in which roles, and who is missing.
"""

from collections import defaultdict
from collections.abc import Iterable, Mapping, Set
from typing import Final

from quorumseal.errors import require
from quorumseal.frozen import Frozen
from quorumseal.kernel.ceremony import Ceremony
from quorumseal.kernel.policy import Action, Policy, Rule
from quorumseal.kernel.quorum import RoleRequirement, count_seats, fill_seats
from quorumseal.kernel.signers import Signer
from quorumseal.kernel.statements import Approval, Rejection

MIN_NON_PASSKEY_APPROVERS: Final = 2
"""How many people must approve with non-passkey keys before any passkey counts (specification rule C6)."""
MAX_SEATS_IN_SMALL_QUORUM: Final = 2
"""In a quorum this small, one approver without a passkey is enough. Two would leave no seat for passkeys."""
_EXTRA_APPROVER: Final = "a newcomer"
"""A hypothetical extra approver. The name contains a space, so it cannot collide with a real signer."""

type _Roles = Mapping[str, Set[str]]
"""Sets of roles, keyed by signer name."""


class RoleTally(Frozen):
    """The approvals that have been counted for one role of a quorum."""

    role: str
    threshold: int
    signers: tuple[str, ...]
    """The signers who fill this role's seats. Surplus approvers are omitted, and nobody is in two roles."""
    awaited: tuple[str, ...]
    """The undecided signers who may approve in this role. It is empty if another approval would not help."""


class Tally(Frozen):
    """The result of counting a ceremony's decisions under a policy."""

    request_is_valid: bool
    canceled_by: tuple[str, ...] = ()
    vetoed_by: tuple[str, ...] = ()
    seats: tuple[RoleTally, ...] = ()
    by_passkey: frozenset[str] = frozenset()
    """The signers who fill their seat with a passkey approval."""

    @property
    def short_roles(self) -> tuple[str, ...]:
        """The roles that do not have enough approvals yet."""
        return tuple(
            role_tally.role for role_tally in self.seats if len(role_tally.signers) < role_tally.threshold
        )

    @property
    def is_approved(self) -> bool:
        return self.request_is_valid and not (self.canceled_by or self.vetoed_by or self.short_roles)


def count(ceremony: Ceremony, policy: Policy, void: Set[str] = frozenset()) -> Tally:
    """Count a ceremony's approvals and rejections.

    Args:
        ceremony: A ceremony whose signatures have been verified.
        policy: The ceremony's own policy, or a later policy to recount it under.
        void: The IDs of keys whose requests and approvals do not count. Rejections by these keys still count.
    """
    request = ceremony.request
    rule = policy.find_rule(request.action, request.product)
    if rule is None or ceremony.request_key.id in void or not _may_request(ceremony, policy, rule):
        return Tally(request_is_valid=False)

    # Collect the signers who rejected the request, and the roles in which they did so (C3).
    rejected = _roles_of_rejections(ceremony, policy)

    # Exclude those signers, ineligible machine signers, and usually the requesters (C4).
    excluded = set(rejected) | _machines_without_seat(policy, rule)
    if not rule.requester_counts:
        excluded |= request.requesters

    # Determine the roles in which each remaining approval counts (C5, C6).
    by_local_key, by_passkey = _roles_of_approvals(ceremony, policy, rule, excluded, void)
    persons = policy.persons | {_EXTRA_APPROVER}
    approving = _add_passkeys(by_local_key, by_passkey, persons, rule)

    # Assign distinct signers to the seats (C7).
    seated = fill_seats(rule.quorum, approving)
    undecided = _undecided_signers(ceremony, policy, excluded)

    def seats_of(requirement: RoleRequirement) -> RoleTally:
        # A role awaits its members only if one more approval in that role would fill another seat.
        with_extra = {**by_local_key, _EXTRA_APPROVER: {requirement.role}}
        seated_with_extra = fill_seats(rule.quorum, _add_passkeys(with_extra, by_passkey, persons, rule))
        has_room = len(seated_with_extra) > len(seated)

        members = {signer.name for signer in undecided if requirement.role in signer.roles}
        return RoleTally(
            role=requirement.role,
            threshold=requirement.threshold,
            signers=_sorted(name for name, role in seated.items() if role == requirement.role),
            awaited=_sorted(members) if has_room else (),
        )

    return Tally(
        request_is_valid=True,
        canceled_by=_sorted(request.requesters & rejected.keys()),
        vetoed_by=_sorted(name for name, roles in rejected.items() if roles & rule.veto),
        seats=tuple(map(seats_of, rule.quorum)),
        by_passkey=frozenset(name for name, role in seated.items() if role not in by_local_key.get(name, ())),
    )


def check_approved(tally: Tally) -> None:
    """Raise an error unless the tally is approved. The error code says why it is not."""
    require(tally.request_is_valid, "request.invalid")
    require(not tally.canceled_by, "ceremony.cancelled", signers=tally.canceled_by)
    require(not tally.vetoed_by, "ceremony.vetoed", signers=tally.vetoed_by)
    require(not tally.short_roles, "quorum.short", roles=tally.short_roles)


def _may_request(ceremony: Ceremony, policy: Policy, rule: Rule) -> bool:
    """Return whether the signer is allowed to make this request (specification rule C2).

    A machine signer must act on behalf of a person, and only a person may waive checks or lift revocations.
    """
    request = ceremony.request
    if not policy.roles_held(request.signer, ceremony.request_key) & rule.requesters:
        return False

    if request.signer in policy.persons:
        return request.on_behalf_of is None and request.waivers <= rule.waivable
    return request.on_behalf_of in policy.persons and not request.waivers and not request.lifts


def _roles_of_rejections(ceremony: Ceremony, policy: Policy) -> _Roles:
    """Return each signer who rejected the request, with the roles that they both named and hold."""
    rejected: dict[str, set[str]] = defaultdict(set)
    for signed in ceremony.decisions:
        rejection = signed.decision
        if isinstance(rejection, Rejection):
            rejected[rejection.signer] |= rejection.roles & policy.roles_held(rejection.signer, signed.key)
    return rejected


def _undecided_signers(ceremony: Ceremony, policy: Policy, excluded: Set[str]) -> list[Signer]:
    """Return the signers who have not decided, are not excluded, and have a key that could approve."""
    can_sign = [signer for signer in policy.signers if signer.keys]
    if ceremony.request.action is Action.BREAK_GLASS:  # Passkeys cannot approve such a release (C6).
        can_sign = [signer for signer in can_sign if not all(key.is_passkey for key in signer.keys)]

    decided = {signed.decision.signer for signed in ceremony.decisions}
    return [signer for signer in can_sign if signer.name not in decided and signer.name not in excluded]


def _machines_without_seat(policy: Policy, rule: Rule) -> set[str]:
    """Return the machine signers whose approvals do not count (specification rule C4).

    If a machine signer could both request and approve, whoever controls it could approve their own request.
    Temporary actions are for emergencies, and must be approved by people.
    """
    machines = (signer for signer in policy.signers if signer.machine)
    return {signer.name for signer in machines if rule.action.is_temporary or signer.roles & rule.requesters}


def _roles_of_approvals(
    ceremony: Ceremony, policy: Policy, rule: Rule, excluded: Set[str], void: Set[str]
) -> tuple[_Roles, _Roles]:
    """Return each signer's approving roles (specification rule C5): without passkeys, then with passkeys."""
    by_local_key: dict[str, set[str]] = defaultdict(set)
    by_passkey: dict[str, set[str]] = defaultdict(set)
    for signed in ceremony.decisions:
        approval = signed.decision
        if not isinstance(approval, Approval):
            continue
        if approval.signer in excluded or signed.key.id in void:
            continue

        roles = approval.roles & policy.roles_held(approval.signer, signed.key)
        for requirement in rule.quorum:
            if requirement.role not in roles:
                continue
            if signed.key.is_passkey:  # The approval page cannot run checks, whatever the approval claims.
                by_passkey[approval.signer].add(requirement.role)
            elif requirement.checks <= approval.checks | ceremony.request.waivers:
                by_local_key[approval.signer].add(requirement.role)

    return dict(by_local_key), dict(by_passkey)


def _add_passkeys(by_local_key: _Roles, by_passkey: _Roles, persons: Set[str], rule: Rule) -> _Roles:
    """Add the passkey approvals that count to the approvals in ``by_local_key`` (specification rule C6).

    A compromised approval page can make a passkey sign anything. Passkeys therefore count only if enough
    people have also approved with keys on their own computers.
    """
    if not by_passkey:
        return by_local_key

    reviewers = persons & by_local_key.keys()
    is_small = count_seats(rule.quorum) <= MAX_SEATS_IN_SMALL_QUORUM
    min_reviewers = 1 if is_small else MIN_NON_PASSKEY_APPROVERS
    if len(reviewers) < min_reviewers:
        return by_local_key

    # In a role that requires checks, a passkey counts only if one of those people approved in that role.
    checked = {role for name in reviewers for role in by_local_key[name]}
    unchecked = {requirement.role for requirement in rule.quorum if requirement.checks} - checked

    combined = dict(by_local_key)
    for name, roles in by_passkey.items():
        combined[name] = by_local_key.get(name, set()) | (roles - unchecked)
    return combined


def _sorted(names: Iterable[str]) -> tuple[str, ...]:
    return tuple(sorted(names))
