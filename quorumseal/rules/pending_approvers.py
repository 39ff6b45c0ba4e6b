# SPDX-License-Identifier: Apache-2.0
"""Works out who can still approve or veto an open request, and who should be notified now.

Approvals by blocked keys do not count, and a signer whose keys are all blocked is not expected to decide.

A phone inspects nothing, and shows the findings that other approvers signed. A requester could sign harmless
findings for a malicious release, so a passkey may approve only after an *independent review*: an approval
with a signing key by an eligible person who is not a requester. Verifiers do not enforce this rule.

The holders of a threshold key never count a passkey, because the coordinator chooses what it signs. A release
that depended on one would be approved but never signed, so no passkey may approve such a product's releases.

``tests/rules/test_pending_passkeys.py`` tests the independent review, ``tests/rules/test_termination.py``
tests the effect of blocked keys, and ``tests/rules/test_escalation.py`` tests who is invited to approve an
emergency.
"""

from collections.abc import Mapping, Set

from quorumseal.frozen import replace
from quorumseal.kernel.ceremony import Ceremony, SignedDecision
from quorumseal.kernel.policy import Action
from quorumseal.kernel.quorum import count_seats
from quorumseal.kernel.signers import Key, Signer
from quorumseal.kernel.statements import Approval
from quorumseal.kernel.tally import MAX_SEATS_IN_SMALL_QUORUM, MIN_NON_PASSKEY_APPROVERS, Tally, count
from quorumseal.replay.ceremony_state import CeremonyState
from quorumseal.replay.escalation import barred_approvers, escalates, has_link
from quorumseal.replay.log_state import LogState
from quorumseal.replay.vetoes import rejecters_of
from quorumseal.statements.policy_settings import threshold_keys_of


def is_for_threshold_key(ceremony: Ceremony) -> bool:
    """Return whether a request is for a release that a threshold key would sign."""
    request = ceremony.request
    return request.action is Action.RELEASE and request.product in threshold_keys_of(ceremony.policy)


def tally_of(ceremony: Ceremony, blocked: Set[str]) -> Tally:
    """Count a ceremony's decisions, ignoring approvals by blocked keys.

    A signer who approved with a key that is now blocked is listed as awaited again if they have another key.
    """
    policy = ceremony.policy
    tally = count(_without_blocked_approvals(ceremony, blocked), policy, blocked)
    if not blocked and not is_for_threshold_key(ceremony):
        return tally

    eligible = {signer.name for signer in policy.signers if _approving_keys(signer, ceremony, blocked)}
    seats = []
    for role_tally in tally.seats:
        awaited = tuple(name for name in role_tally.awaited if name in eligible)
        seats.append(replace(role_tally, awaited=awaited))
    return replace(tally, seats=tuple(seats))


def invited_approvers(ceremony_state: CeremonyState, state: LogState) -> Mapping[str, tuple[str, ...]]:
    """Return the signers who are currently invited to approve, for each role in the quorum.

    If phones would wait for an independent review to which nobody is invited, everyone who could provide
    that review is invited instead of the phones, even if their role is complete.
    """
    ceremony = ceremony_state.ceremony
    invited = _awaited_approvers(ceremony_state, state)
    names = {name for in_role in invited.values() for name in in_role}

    phones = names - _signers_with_agents(ceremony, state.blocked)
    if not phones or has_independent_review(ceremony, state.blocked):
        return invited

    reviewers = possible_reviewers(ceremony, state.blocked)
    if names & reviewers:
        return invited

    signers = [signer for signer in ceremony.policy.signers if signer.name in reviewers]
    with_reviewers = {}
    for role, in_role in invited.items():
        without_phones = set(in_role) - phones
        role_reviewers = {signer.name for signer in signers if role in signer.roles}
        with_reviewers[role] = tuple(sorted(without_phones | role_reviewers))
    return with_reviewers


def _awaited_approvers(ceremony_state: CeremonyState, state: LogState) -> Mapping[str, tuple[str, ...]]:
    seats = tally_of(ceremony_state.ceremony, state.blocked).seats
    if ceremony_state.ending:
        return {role_tally.role: () for role_tally in seats}

    awaited = {role_tally.role: role_tally.awaited for role_tally in seats}
    if not has_link(ceremony_state.request):
        return awaited

    for regular in state.open_ceremonies.values():
        if escalates(ceremony_state.request, regular.request):
            barred = barred_approvers(ceremony_state, regular)
            awaited = {role: tuple(sorted(set(names) - barred)) for role, names in awaited.items()}
    return awaited


def approvers_to_notify(ceremony_state: CeremonyState, state: LogState) -> frozenset[str]:
    """Return the signers who should be notified now that a request is waiting for them.

    A passkey approval counts only after enough people have approved with their agents (specification rule
    C6), so signers who have only a passkey are left out until then. The exception is when no invited signer
    has an agent, because nobody would be notified otherwise. They are always left out until there is an
    independent review.
    """
    ceremony = ceremony_state.ceremony
    invited = frozenset(name for names in invited_approvers(ceremony_state, state).values() for name in names)
    with_agents = invited & _signers_with_agents(ceremony, state.blocked)
    if not has_independent_review(ceremony, state.blocked):
        return with_agents

    rule = ceremony.rule
    is_small = rule is not None and count_seats(rule.quorum) <= MAX_SEATS_IN_SMALL_QUORUM
    needed_reviewers = 1 if is_small else MIN_NON_PASSKEY_APPROVERS
    reviewers = ceremony.policy.persons & _approvers_with_agents(ceremony, state.blocked)
    if with_agents and len(reviewers) < needed_reviewers:
        return with_agents
    return invited


def possible_reviewers(ceremony: Ceremony, blocked: Set[str]) -> frozenset[str]:
    """Return the people whose approval with a signing key is, or would be, an independent review."""
    quorum = ceremony.rule.quorum if ceremony.rule else ()
    roles = {requirement.role for requirement in quorum}
    members = {signer.name for signer in ceremony.policy.signers if signer.roles & roles}

    eligible = (ceremony.policy.persons & members) - ceremony.request.requesters - rejecters_of(ceremony)
    return eligible & _signers_with_agents(ceremony, blocked)


def has_independent_review(ceremony: Ceremony, blocked: Set[str]) -> bool:
    """Return whether a request has the review without which no passkey may approve it."""
    return bool(possible_reviewers(ceremony, blocked) & _approvers_with_agents(ceremony, blocked))


def find_passkey_page(name: str, ceremony: CeremonyState, state: LogState) -> str | None:
    """Return the origin of the page on which a signer can decide with a passkey, if they have one."""
    keys = (key for signer in ceremony.policy.signers if signer.name == name for key in signer.keys)
    return next((key.application for key in keys if key.is_passkey and key.id not in state.blocked), None)


def who_could_veto(ceremony: Ceremony, blocked: Set[str]) -> tuple[str, ...]:
    """Return the signers who have a veto role and an unblocked key, and have not requested or decided."""
    decisions = _without_blocked_approvals(ceremony, blocked).decisions
    participants = ceremony.request.requesters | {signed.decision.signer for signed in decisions}

    rule = ceremony.rule
    holders = (signer for signer in ceremony.policy.signers if rule and signer.roles & rule.veto)
    eligible = (signer.name for signer in holders if any(key.id not in blocked for key in signer.keys))
    return tuple(sorted(set(eligible) - participants))


def who_could_only_veto(ceremony: Ceremony, blocked: Set[str]) -> list[str]:
    """Return the signers who can veto a regular release only from a phone, which needs a link."""
    names = who_could_veto(ceremony, blocked) if ceremony.request.action is Action.RELEASE else ()
    return sorted(set(names) - _signers_with_agents(ceremony, blocked))


def count_at_best(ceremony: Ceremony, blocked: Set[str]) -> Tally:
    """Return the tally that would result if every eligible signer approved in all roles with all checks.

    If this tally is not approved, the request can never reach its quorum.
    """
    request = ceremony.request
    rule = ceremony.rule
    quorum = rule.quorum if rule else ()
    checks = frozenset(check for requirement in quorum for check in requirement.checks)
    allows_passkeys = bool(possible_reviewers(ceremony, blocked))

    decisions = list(ceremony.decisions)
    for signer in ceremony.policy.signers:
        approval = Approval(
            signer=signer.name,
            signed_at=request.signed_at,
            request=request.digest,
            roles=signer.roles,
            checks=checks,
        )
        for key in _approving_keys(signer, ceremony, blocked):
            if allows_passkeys or not key.is_passkey:
                decisions.append(SignedDecision(decision=approval, key=key))

    return count(replace(ceremony, decisions=tuple(decisions)), ceremony.policy, blocked)


def _approving_keys(signer: Signer, ceremony: Ceremony, blocked: Set[str]) -> list[Key]:
    """Return the keys with which a signer may approve. Specification rule C6 covers break-glass."""
    keys = [key for key in signer.keys if key.id not in blocked]
    if ceremony.request.action is Action.BREAK_GLASS or is_for_threshold_key(ceremony):
        return [key for key in keys if not key.is_passkey]
    return keys


def _signers_with_agents(ceremony: Ceremony, blocked: Set[str]) -> set[str]:
    keys = ((signer.name, key) for signer in ceremony.policy.signers for key in signer.keys)
    return {name for name, key in keys if _is_usable_signing_key(key, blocked)}


def _approvers_with_agents(ceremony: Ceremony, blocked: Set[str]) -> set[str]:
    return {
        signed.decision.signer
        for signed in ceremony.decisions
        if isinstance(signed.decision, Approval) and _is_usable_signing_key(signed.key, blocked)
    }


def _is_usable_signing_key(key: Key, blocked: Set[str]) -> bool:
    return not key.is_passkey and key.id not in blocked


def _without_blocked_approvals(ceremony: Ceremony, blocked: Set[str]) -> Ceremony:
    """Remove the approvals by blocked keys. Rejections stay, because a rejection is final."""
    if not blocked:
        return ceremony

    remaining = []
    for signed in ceremony.decisions:
        is_blocked_approval = isinstance(signed.decision, Approval) and signed.key.id in blocked
        if not is_blocked_approval:
            remaining.append(signed)
    return replace(ceremony, decisions=tuple(remaining))
