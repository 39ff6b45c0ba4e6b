# SPDX-License-Identifier: Apache-2.0
"""A release key in shares, as the root sees it: who holds it, who made it, and who could misuse it."""

from collections.abc import Iterable, Iterator, Sequence

from quorumseal.errors import BadSignatureError
from quorumseal.governance.eligible_approvers import rules_for
from quorumseal.governance.errors import mistake, unsafe
from quorumseal.governance.policy_config import EVERYONE
from quorumseal.kernel.policy import Action, Policy
from quorumseal.kernel.quorum import count_seats
from quorumseal.kernel.signers import load_key
from quorumseal.policy_text.formatting import all_of
from quorumseal.proofs.strict_json.document import canonical_json
from quorumseal.rules.policy_settings import (
    AgentKey,
    KeyShareHolders,
    agent_keys_of,
    has_readable_settings,
    require_settings,
)


def confirmation_text(
    organisation: str, key: str, needed: int, agents: Iterable[AgentKey], dealings: str
) -> bytes:
    """Return what the agent of each holder signs once it has found its share of a new key right."""
    said = canonical_json([organisation, key, needed, [agent.to_json() for agent in agents], dealings])
    return b"quorumseal shared key\n" + said


def agents_of(names: Iterable[str], policy: Policy) -> tuple[AgentKey, ...]:
    """Return the agents of those signers who have one, by name."""
    agents = {key.name: key for key in agent_keys_of(policy)}
    return tuple(agents[name] for name in sorted(agents.keys() & names))


def holders_text(holders: KeyShareHolders | None) -> str:
    if holders is None:
        return "no key is shared"
    text = f"{holders.needed} of the agents of {all_of(holders.names) or 'nobody'} sign with the shared key"
    if holders.one_administrator:
        text += f"; one person administers the machines of {all_of(holders.one_administrator)}"
    return text


def check_holders(organisation: str, present: Policy, policy: Policy) -> None:
    """Refuse a key that its proposer could have whole, and holders who could sign for others."""
    was, holders = require_settings(present).holders, require_settings(policy).holders
    if holders is None:
        return
    check_needed(holders.names, holders.needed, policy)
    if was is None or (was.key, was.making) != (holders.key, holders.making):
        agents = agents_of(holders.names, present)
        said = confirmation_text(organisation, holders.key, holders.needed, agents, holders.making.dealings)
        if not (
            agents == agents_of(holders.names, policy)
            and holders.needed <= len(agents) == len(holders.names) == len(holders.making.confirmations)
            and all(
                _has_signed(*each, said) for each in zip(agents, holders.making.confirmations, strict=True)
            )
        ):
            reason = "One person could have this whole release key: its holders' agents did not make it"
            raise unsafe(reason, "Do not sign it, and ask who proposed it.")


def check_needed(names: frozenset[str], needed: int, policy: Policy) -> None:
    """The key stands for a whole quorum.  So no role of several is enough, nor are those who use a page."""
    if machines := names & require_settings(policy).job_machines:
        raise mistake(f"{min(machines)} can hold no share: the coordinator has its keys")
    holders = [signer for signer in policy.signers if signer.name in names]
    releases = rules_for(Action.RELEASE, policy.rules)
    roles = {requirement.role for rule in releases if len(rule.quorum) > 1 for requirement in rule.quorum}
    groups = {
        f"in {role}": [role in signer.roles for signer in holders] for role in sorted(roles - {EVERYONE})
    }
    groups["with passkeys"] = [any(key.is_passkey for key in signer.keys) for signer in holders]
    for group, members in groups.items():
        if (count := sum(members)) >= needed:
            reason = f"The {count} holders {group} could sign with the release key without anybody else"
            raise mistake(reason, f"Name other holders, or have {count + 1} of them needed.")


def warn_of_holders(earlier: Sequence[Policy], policy: Policy) -> Iterator[str]:
    """Yield what is wrong with the holders of the next policy, if they change."""
    present = earlier[-1]
    was, holders = require_settings(present).holders, require_settings(policy).holders
    if holders is None or (was == holders and not find_new_agents(present, policy)):
        return
    if len(holders.one_administrator) >= holders.needed:
        yield f"Who administers the machines of {all_of(holders.one_administrator)} could sign alone"
    seats = max((count_seats(rule.quorum) for rule in rules_for(Action.RELEASE, policy.rules)), default=0)
    if holders.needed < seats:
        yield f"{holders.needed} holders could sign what takes {seats} people to approve"
    if was is None or was.key != holders.key:
        return
    if not all(map(has_readable_settings, earlier)):
        yield "This version cannot read an earlier policy, so more people may have old shares than it knows"
    departed, least = find_old_shares([*earlier, policy], holders.key)
    staying = {*agents_of(was.names, present)} & {*agent_keys_of(policy)}
    if len(staying) < was.needed or len(holders.names) < holders.needed:
        yield "Too few agents with a share would stay, so the release key signs nothing any more"
    elif len(departed) >= least:
        yield f"{all_of(departed)} left with shares, and could sign together: make a new release key"
    elif least < holders.needed:
        yield f"{least} holders can still sign with their old shares: make a new release key"


def find_new_agents(present: Policy, policy: Policy) -> frozenset[str]:
    """Return the holders whose agents were not those of holders before."""
    was, now = (_holding_agents(each) for each in (present, policy))
    return frozenset(key.name for key in now - was)


def find_old_shares(policies: Sequence[Policy], key: str) -> tuple[tuple[str, ...], int]:
    """Return who has left with shares of a key, and how few ever were enough to sign: they still are.

    A holder with a new agent is among them, as the old machine may be in other hands. Policies that
    this version cannot read are skipped, because one of them would otherwise prevent every later change.
    """
    readable = filter(has_readable_settings, policies)
    uses = [
        (held, policy)
        for policy in readable
        if (held := require_settings(policy).holders) and held.key == key
    ]
    agents = [_holding_agents(policy) for _, policy in uses]
    departed = frozenset[AgentKey]().union(*agents) - agents[-1]
    return tuple(sorted(agent_key.name for agent_key in departed)), min(held.needed for held, _ in uses)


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
