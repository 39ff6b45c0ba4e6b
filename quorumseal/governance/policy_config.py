# SPDX-License-Identifier: Apache-2.0
"""A plan is what ``policy.toml`` says: a root and a policy without their keys and their past."""

from collections.abc import Mapping
from datetime import datetime
from typing import Final

from quorumseal.frozen import Frozen, replace
from quorumseal.kernel.policy import Policy, ReleaseKey, Root, Rule
from quorumseal.kernel.quorum import count_seats
from quorumseal.rules.policy_settings import PolicySettings, require_settings

EVERYONE: Final = "everyone"
"""The role that every person has, and no machine."""
ANYBODY: Final = "anybody"
"""What screens call it, so no role has this name."""


class PolicyConfig(Frozen, kw_only=True):
    """Who is there, and what they may do."""

    organisation: str
    people: Mapping[str, frozenset[str]]
    """Their roles, without ``EVERYONE``."""
    machines: Mapping[str, frozenset[str]]
    without_keys: frozenset[str] = frozenset()
    """People in whose name machines ask; or whose keys were revoked, and who have no new ones yet."""
    root: frozenset[str]
    root_threshold: int
    witnesses: frozenset[str] | None = None
    """None: every person who has an agent."""
    witness_threshold: int = 1
    rules: tuple[Rule, ...]
    release_keys: tuple[ReleaseKey, ...] = ()
    """They belong to nobody who joins, so these alone are written out."""
    settings: PolicySettings = PolicySettings()
    """Only the settings that ``policy.toml`` contains, so without the agents' keys and the holders."""
    expires: datetime | None = None
    """None: a year after the draft."""

    @property
    def roles_of(self) -> dict[str, frozenset[str]]:
        """Of people and machines, by their names in order."""
        people = {name: roles | {EVERYONE} for name, roles in self.people.items()}
        return dict(sorted({**people, **self.machines}.items()))


def plan_of(root: Root, policy: Policy) -> PolicyConfig:
    """Return as much of a root and a policy as ``policy.toml`` can say."""
    settings = require_settings(policy)
    witnesses = frozenset(witness_owner(witness.name) for witness in policy.log.witnesses)
    with_agents = policy.persons & {agent.name for agent in settings.agents}
    return PolicyConfig(
        organisation=root.organisation,
        people={signer.name: signer.roles - {EVERYONE} for signer in policy.signers if not signer.machine},
        machines={signer.name: signer.roles - {EVERYONE} for signer in policy.signers if signer.machine},
        without_keys=frozenset(signer.name for signer in policy.signers if not signer.keys),
        root=frozenset(signer.name for signer in root.signers),
        root_threshold=count_seats(root.quorum),
        witnesses=None if witnesses == with_agents else witnesses,
        witness_threshold=policy.log.threshold,
        rules=policy.rules,
        release_keys=policy.release_keys,
        settings=replace(settings, agents=(), at_once=None, unblocks=None, holders=None),
        expires=policy.expires,
    )


def witness_owner(witness: str) -> str:
    """A witness is called ``ORGANIZATION/NAME``."""
    return witness.rpartition("/")[2]
