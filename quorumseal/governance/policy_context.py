# SPDX-License-Identifier: Apache-2.0
"""What a signer's own replica knows.  Drafts and checks rest on this, and never on the coordinator."""

from collections.abc import Mapping, Set
from datetime import datetime
from typing import Final, TypeAlias

from quorumseal.frozen import Frozen
from quorumseal.governance.commit_times import CommitTimes, StoredBefore
from quorumseal.kernel.entries import Outcome, heads_of
from quorumseal.kernel.signers import Key
from quorumseal.rules.key_blocks import MAX_VOTE_TIME, all_blocks, listed_keys
from quorumseal.rules.log_store import LogHistory
from quorumseal.rules.policies import all_policies
from quorumseal.rules.policy_settings import agent_keys_of
from quorumseal.rules.state import LogState, outcomes_of

Owners: TypeAlias = Mapping[str, tuple[str, Key]]
"""Each key that a policy has ever listed for a signer or an agent, or as a release key; by its id."""
RELEASE_KEY: Final = "the releases"
"""The owner of a release key.  No signer can have this name."""


class PolicyContext(Frozen):
    """The state of the log, and as much of its past as a change of the policy needs."""

    state: LogState
    history: LogHistory
    outcomes: tuple[Outcome, ...]
    heads: tuple[str, ...]
    owners: Owners
    first_listed: Mapping[str, int]
    """For each key, the position of the first policy that listed it."""
    last_listed: Mapping[str, int]
    """For each key, the position of the last policy that listed it."""
    blocked_at: Mapping[str, datetime]
    """When somebody first spoke against each blocked key."""
    reported_stolen: frozenset[str]
    """The blocked keys that were reported with a key of their own owner, which a thief may hold."""
    commit_times: CommitTimes

    def head_before(self, theft: datetime, stolen: Set[str]) -> str:
        """Return ``good_until`` for stolen keys: the head of the commits that provably predate the theft."""
        distrusted = {*stolen, *(key.id for key in self.state.policy.revoked_keys)}
        earlier = self.commit_times.commits_before(theft, distrusted)
        counts = (count for count, outcome in enumerate(self.outcomes, 1) if outcome.commit in earlier)
        return self.heads[max(counts, default=0)]


def owners_in(history: LogHistory) -> Owners:
    owners: dict[str, tuple[str, Key]] = {}
    for logged in all_policies(history):
        policy = logged.policy
        owners |= {key.id: (signer.name, key) for signer in policy.signers for key in signer.keys}
        owners |= {key.key.id: (key.name, key.key) for key in agent_keys_of(policy)}
        owners |= {key.key.id: (RELEASE_KEY, key.key) for key in policy.release_keys}
    return owners


def load_policy_context(state: LogState, history: LogHistory, stored_before: StoredBefore) -> PolicyContext:
    # A word that nobody seconded must not date a later theft years back.
    blocks = [(logged.entry.at, block) for logged, block in all_blocks(history)]
    blocked_at = {}
    for key_id in state.blocked:
        times = [at for at, block in blocks if key_id in block.keys]
        blocked_at[key_id] = min(at for at in times if times[-1] - at < MAX_VOTE_TIME)
    reported = {key_id for _, block in blocks if block.signer == block.owner for key_id in block.keys}
    first_listed: dict[str, int] = {}
    last_listed: dict[str, int] = {}
    for adopted in all_policies(history):
        listed = dict.fromkeys(listed_keys(adopted.policy, adopted.root), adopted.position)
        first_listed, last_listed = listed | first_listed, last_listed | listed
    outcomes = outcomes_of(state, history)
    return PolicyContext(
        state=state,
        history=history,
        outcomes=outcomes,
        heads=heads_of(outcomes),
        owners=owners_in(history),
        first_listed=first_listed,
        last_listed=last_listed,
        blocked_at=blocked_at,
        reported_stolen=state.blocked & reported,
        commit_times=CommitTimes(history, stored_before),
    )
