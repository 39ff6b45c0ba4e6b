# SPDX-License-Identifier: Apache-2.0
"""Checks the part of a policy that lists the key share holders of a threshold release key.

A threshold key is split into shares that are held by several agents, so that no single computer has the whole
key. Tools such as GPG accept its signature as proof of a full quorum. The checks here prevent a proposer from
passing off a key that they fully control as a threshold key, and prevent a single group, such as one role,
from holding enough shares to sign.
"""

from collections.abc import Iterable, Iterator, Sequence

from quorumseal.errors import BadSignatureError
from quorumseal.frozen import replace
from quorumseal.kernel.policy import Action, Policy
from quorumseal.kernel.quorum import count_seats
from quorumseal.kernel.signers import load_key
from quorumseal.policy.report_types import PolicyNotice, invalid, notice, unsafe
from quorumseal.policy.satisfiability import rules_for
from quorumseal.proofs.strict_json.parser_and_writer import canonical_json
from quorumseal.replay.log_store import LogHistory
from quorumseal.replay.policy_lookup import all_policies
from quorumseal.statements.policy_settings import (
    EVERYONE,
    AgentKey,
    agent_keys_of,
    has_readable_settings,
    require_settings,
)


def share_confirmation_message(
    organization: str, key: str, needed: int, agents: Iterable[AgentKey], dealings: str
) -> bytes:
    """Return the message that each holder's agent signs after it has verified its share of a new key."""
    body = canonical_json([organization, key, needed, [agent.to_json() for agent in agents], dealings])
    return b"quorumseal shared key\n" + body


def agents_of(names: Iterable[str], policy: Policy) -> tuple[AgentKey, ...]:
    """Return the agent keys of the named signers, sorted by name. Signers without an agent are skipped.

    The second keys are left out. A share is encrypted to the agent's Ed25519 key, so an agent that gains a
    second key keeps its share.
    """
    agents = {
        agent.name: replace(agent, key=replace(agent.key, mldsa44=None)) for agent in agent_keys_of(policy)
    }
    return tuple(agents[name] for name in sorted(agents.keys() & names))


def check_holders(organization: str, current: Policy, policy: Policy) -> None:
    """Check the key share holders of a proposed policy.

    Raises:
        PolicyError: One group of holders could sign alone, or the key is new and the agents of the holders
            have not all confirmed that they generated it together.
    """
    was, holders = require_settings(current).holders, require_settings(policy).holders
    if holders is None:
        return
    check_share_threshold(holders.names, holders.needed, policy)
    if was is None or (was.key, was.making) != (holders.key, holders.making):
        agents = agents_of(holders.names, current)
        signed = share_confirmation_message(
            organization, holders.key, holders.needed, agents, holders.making.dealings
        )
        if not (
            agents == agents_of(holders.names, policy)
            and holders.needed <= len(agents) == len(holders.names) == len(holders.making.confirmations)
            and all(
                _has_signed(agent, signature, signed)
                for agent, signature in zip(agents, holders.making.confirmations, strict=True)
            )
        ):
            raise unsafe("threshold_key_unconfirmed")


def check_share_threshold(names: frozenset[str], needed: int, policy: Policy) -> None:
    """Check that no single group among the named holders has the ``needed`` number of shares.

    The key's signature represents a whole quorum. If a release requires several roles, the holders in one
    role must therefore not be enough to sign. The same applies to the holders who have passkeys, since they
    all rely on the same approval page.
    """
    if machines := names & require_settings(policy).job_machines:
        raise invalid("ci_machine_holds_share", machine=min(machines))
    holders = [signer for signer in policy.signers if signer.name in names]
    releases = rules_for(Action.RELEASE, policy.rules)
    roles = {requirement.role for rule in releases if len(rule.quorum) > 1 for requirement in rule.quorum}
    for role in sorted(roles - {EVERYONE}):
        if (count := sum(role in signer.roles for signer in holders)) >= needed:
            raise invalid("one_role_holds_key", role=role, count=count, minimum=count + 1)
    if (count := sum(any(key.is_passkey for key in signer.keys) for signer in holders)) >= needed:
        raise invalid("passkey_users_hold_key", count=count, minimum=count + 1)


def find_holder_warnings(current: Policy, policy: Policy, history: LogHistory) -> Iterator[PolicyNotice]:
    """Yield warnings about the key share holders of a proposed policy, if they or their agents change."""
    was, holders = require_settings(current).holders, require_settings(policy).holders
    if holders is None or (was == holders and not find_new_agents(current, policy)):
        return
    if len(holders.one_administrator) >= holders.needed:
        yield notice("one_person_controls_shares", names=holders.one_administrator)
    approvals = max((count_seats(rule.quorum) for rule in rules_for(Action.RELEASE, policy.rules)), default=0)
    if holders.needed < approvals:
        yield notice("low_share_threshold", threshold=holders.needed, approvals=approvals)
    if was is None or was.key != holders.key:
        return
    earlier = [logged.policy for logged in all_policies(history)]
    if not all(map(has_readable_settings, earlier)):
        yield notice("earlier_holders_unknown")
    departed, lowest_threshold = find_old_shares([*earlier, policy], holders.key)
    staying = {*agents_of(was.names, current)} & {*agents_of(was.names, policy)}
    if len(staying) < was.needed or len(holders.names) < holders.needed:
        yield notice("too_few_shares_remain")
    elif len(departed) >= lowest_threshold:
        yield notice("former_holders_can_sign", names=departed)
    elif lowest_threshold < holders.needed:
        yield notice("old_shares_can_sign", threshold=lowest_threshold)


def find_new_agents(current: Policy, policy: Policy) -> frozenset[str]:
    """Return the names of the holders in ``policy`` whose agents hold no share under the current policy."""
    was, now = _holding_agents(current), _holding_agents(policy)
    return frozenset(key.name for key in now - was)


def find_old_shares(policies: Sequence[Policy], key: str) -> tuple[tuple[str, ...], int]:
    """Return the former holders of a key, and the lowest signing threshold that the key has ever had.

    Resharing does not invalidate old shares, so the lowest threshold remains sufficient to sign. A holder who
    has a new agent counts as a former holder, because someone else may have the old computer. Policies that
    this version cannot read are skipped, because one such policy would otherwise prevent every later change.
    """
    uses = [
        (holders, policy)
        for policy in filter(has_readable_settings, policies)
        if (holders := require_settings(policy).holders) and holders.key == key
    ]
    agents = [_holding_agents(policy) for _, policy in uses]
    departed = frozenset[AgentKey]().union(*agents) - agents[-1]
    return tuple(sorted(agent.name for agent in departed)), min(holders.needed for holders, _ in uses)


def _holding_agents(policy: Policy) -> frozenset[AgentKey]:
    holders = require_settings(policy).holders
    return frozenset(agents_of(holders.names if holders else (), policy))


def _has_signed(agent: AgentKey, signature: bytes, message: bytes) -> bool:
    key = load_key(agent.key)
    assert key is not None  # noqa: S101 - a proposal's keys are checked before its holders
    try:
        key.verify(signature, message)
    except BadSignatureError:
        return False
    return True
