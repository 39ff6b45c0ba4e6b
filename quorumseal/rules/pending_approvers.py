# SPDX-License-Identifier: Apache-2.0
"""Who can still act in an open ceremony, and whose turn it is.  Blocked keys count for nothing."""

from collections.abc import Mapping, Set

from quorumseal.frozen import replace
from quorumseal.kernel.ceremony import Ceremony, SignedDecision
from quorumseal.kernel.policy import Action
from quorumseal.kernel.quorum import count_seats
from quorumseal.kernel.signers import Key, Signer
from quorumseal.kernel.statements import Approval
from quorumseal.kernel.tally import (
    MAX_SEATS_FOR_ONE_BESIDE_PASSKEYS,
    MIN_PERSONS_BESIDE_PASSKEYS,
    Tally,
    count,
)
from quorumseal.rules.ceremony_state import CeremonyState
from quorumseal.rules.notes import Unreadable
from quorumseal.rules.state import LogState


def tally_of(ceremony: Ceremony, blocked: Set[str]) -> Tally:
    """Count without blocked keys.  Whoever approved with one is awaited again, if they have another."""
    policy = ceremony.policy
    tally = count(_without(ceremony, blocked), policy, blocked)
    if not blocked:
        return tally
    able = {signer.name for signer in policy.signers if _approving_keys(signer, ceremony, blocked)}
    seats = (
        replace(role_tally, awaited=tuple(name for name in role_tally.awaited if name in able))
        for role_tally in tally.seats
    )
    return replace(tally, seats=tuple(seats))


def whose_turn(ceremony_state: CeremonyState, state: LogState) -> Mapping[str, tuple[str, ...]]:
    """Return who is invited now, for each role of the quorum.  Only a plain release goes by turns."""
    seats = tally_of(ceremony_state.ceremony, state.blocked).seats
    awaited = {role_tally.role: () if ceremony_state.ending else role_tally.awaited for role_tally in seats}
    if ceremony_state.request.action is not Action.RELEASE or isinstance(state.settings, Unreadable):
        return awaited  # Turns only delay invitations, so inviting everybody at once grants nothing.
    turns = state.settings.turns
    short = {
        role_tally.role
        for role_tally in seats
        if role_tally.awaited and len(role_tally.signers) < role_tally.threshold
    }
    first = next((index for index, role in enumerate(turns) if role in short), len(turns))
    return awaited | {role: () for role in turns[first + 1 :] if role in awaited and role != turns[first]}


def who_is_asked(ceremony_state: CeremonyState, state: LogState) -> frozenset[str]:
    """Return whom to call upon now.  Who has only a passkey waits until agents have looked (C6).

    Unless it is no agent's turn: roles that put a phone first would wait for ever.
    """
    policy, rule = ceremony_state.ceremony.policy, ceremony_state.ceremony.rule
    invited = frozenset(name for names in whose_turn(ceremony_state, state).values() for name in names)
    with_agents = invited & {
        signer.name for signer in policy.signers for key in signer.keys if _is_own_key(key, state.blocked)
    }
    looked = policy.persons & {
        decision.decision.signer
        for decision in ceremony_state.ceremony.decisions
        if isinstance(decision.decision, Approval) and _is_own_key(decision.key, state.blocked)
    }
    is_small = rule is not None and count_seats(rule.quorum) <= MAX_SEATS_FOR_ONE_BESIDE_PASSKEYS
    have_looked = len(looked) >= (1 if is_small else MIN_PERSONS_BESIDE_PASSKEYS)
    return invited if have_looked or not with_agents else with_agents


def find_passkey_link(name: str, ceremony_state: CeremonyState, state: LogState) -> str | None:
    """Return where somebody with a passkey decides.  Whoever has this link can read the findings."""
    keys = (
        key for signer in ceremony_state.ceremony.policy.signers if signer.name == name for key in signer.keys
    )
    page = next((key.application for key in keys if key.is_passkey and key.id not in state.blocked), None)
    return page and f"{page}/#{ceremony_state.request.digest.removeprefix('sha256:')}/{name}"


def who_could_veto(ceremony: Ceremony, blocked: Set[str]) -> tuple[str, ...]:
    """Return who has a veto and a key, and has neither asked nor decided."""
    rule = ceremony.rule
    spoken = {
        *ceremony.request.requesters,
        *(decision.decision.signer for decision in _without(ceremony, blocked).decisions),
    }
    holders = (signer for signer in ceremony.policy.signers if rule and signer.roles & rule.veto)
    able = (signer.name for signer in holders if any(key.id not in blocked for key in signer.keys))
    return tuple(sorted(set(able) - spoken))


def count_at_best(ceremony: Ceremony, blocked: Set[str]) -> Tally:
    """Count as if everybody approved who can, in all their roles and with all checks."""
    request, rule = ceremony.request, ceremony.rule
    checks = frozenset(check for requirement in (rule.quorum if rule else ()) for check in requirement.checks)
    hoped = (
        SignedDecision(
            decision=Approval(
                signer=signer.name,
                signed_at=request.signed_at,
                request=request.digest,
                roles=signer.roles,
                checks=checks,
            ),
            key=key,
        )
        for signer in ceremony.policy.signers
        for key in _approving_keys(signer, ceremony, blocked)
    )
    return count(replace(ceremony, decisions=(*ceremony.decisions, *hoped)), ceremony.policy, blocked)


def _approving_keys(signer: Signer, ceremony: Ceremony, blocked: Set[str]) -> list[Key]:
    takes_passkeys = ceremony.request.action is not Action.BREAK_GLASS  # C6
    return [key for key in signer.keys if key.id not in blocked and (takes_passkeys or not key.is_passkey)]


def _is_own_key(key: Key, blocked: Set[str]) -> bool:
    return not key.is_passkey and key.id not in blocked


def _without(ceremony: Ceremony, blocked: Set[str]) -> Ceremony:
    """A rejection is final, whoever has the key now."""
    kept = (
        decision
        for decision in ceremony.decisions
        if not (isinstance(decision.decision, Approval) and decision.key.id in blocked)
    )
    return replace(ceremony, decisions=tuple(kept)) if blocked else ceremony
