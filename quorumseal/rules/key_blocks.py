# SPDX-License-Identifier: Apache-2.0
"""Whose word blocks a key.  A thief who has one key can block that key, and nothing that its owner needs.

Any key can block itself; its owner's agent keys follow once they have no other key.  All else takes two
persons within a week, of whom the owner may be one.  Only a policy ends a block, either by removing the
key or by listing it in ``unblocks``.

A blocked key cannot request, approve, reject, block, or cosign. It still counts for the root's quorum,
because otherwise two members could block the whole root and nobody could undo it.
"""

from collections.abc import Sequence, Set
from datetime import datetime, timedelta
from typing import Final

from quorumseal.errors import require
from quorumseal.frozen import replace
from quorumseal.kernel.entries import read_body
from quorumseal.kernel.policy import Policy, Root
from quorumseal.kernel.signers import Key
from quorumseal.proofs.signatures.dsse import Envelope
from quorumseal.proofs.strict_json.objects import Digest, JsonObject, Name
from quorumseal.rules import index_keys
from quorumseal.rules.log_store import LogHistory, StoredEntry
from quorumseal.rules.notes import KeyBlock
from quorumseal.rules.policy_settings import agent_keys_of
from quorumseal.rules.statements import read_declaration

MAX_VOTE_TIME: Final = timedelta(days=7)
"""Otherwise a thief could complete a forgotten one."""
MIN_BLOCKERS: Final = 2


class BlockVote(JsonObject):
    """One signer's word against keys of one owner."""

    signer: Name
    key: Digest
    """The id of the key that signed it."""
    at: datetime
    owner: Name
    keys: frozenset[Digest]
    invitation: Key | None = None
    """Only one that counts."""


def keys_of(owner: str, policy: Policy, root: Root) -> frozenset[str]:
    """Return the ids of all that can be blocked: a signer's keys in policy and root, and their agents'."""
    signers = (signer for signer in (*policy.signers, *root.signers) if signer.name == owner)
    return frozenset(key.id for signer in signers for key in signer.keys) | _agent_keys(owner, policy)


def listed_keys(policy: Policy, root: Root) -> frozenset[str]:
    """Return the ids of all keys that a policy, its settings or its root list."""
    agents = (key.key for key in agent_keys_of(policy))
    return frozenset(key.id for key in (*policy.keys, *root.keys, *agents))


def _agent_keys(owner: str, policy: Policy) -> frozenset[str]:
    agents = (key.key for key in agent_keys_of(policy) if key.name == owner)
    witnesses = (witness.key for witness in policy.log.witnesses if witness.name.partition("/")[2] == owner)
    return frozenset(key.id for key in (*agents, *witnesses))


def standing_votes(votes: Sequence[BlockVote], blocked: Set[str], *, at: datetime) -> tuple[BlockVote, ...]:
    """A blocked key's word counts only against its own owner."""
    fresh = (vote for vote in votes if at < vote.at + MAX_VOTE_TIME)
    return tuple(vote for vote in fresh if vote.key not in blocked or vote.signer == vote.owner)


def add_block(
    block: KeyBlock,
    key: Key,
    policy: Policy,
    root: Root,
    votes: Sequence[BlockVote],
    blocked: Set[str],
    *,
    at: datetime,
) -> tuple[tuple[BlockVote, ...], frozenset[str]]:
    """Return the votes and the blocked keys after one more block; refuse one that adds nothing."""
    owner = block.owner
    require(block.policy == policy.digest, "statement.policy")
    require(bool(block.keys) and block.keys <= keys_of(owner, policy, root), "block.keys", owner=owner)
    require(block.signer == owner or block.signer in policy.persons, "block.not_allowed", owner=owner)
    votes = standing_votes(votes, blocked, at=at)
    said = {named for vote in votes if vote.key == key.id for named in vote.keys}
    require(not block.keys <= said, "block.repeated", owner=owner)

    vote = BlockVote(signer=block.signer, key=key.id, at=at, owner=owner, keys=block.keys)
    persons = [
        block_vote
        for block_vote in (*votes, vote)
        if block_vote.owner == owner and block_vote.signer in policy.persons
    ]
    against = {named: {vote.signer for vote in persons if named in vote.keys} for named in block.keys}
    blocked = {*blocked, *(named for named, names in against.items() if len(names) >= MIN_BLOCKERS)}
    if block.signer == owner:
        blocked |= block.keys & {key.id}
        own = (listed for signer in policy.signers if signer.name == owner for listed in signer.keys)
        if all(each.id in blocked or each.is_passkey for each in own):
            blocked |= block.keys & _agent_keys(owner, policy)
    # An invitation enrolls keys in the owner's name, so no thief may get one by their word alone.
    elif all(len(names - {owner}) >= MIN_BLOCKERS for names in against.values()):
        vote = replace(vote, invitation=block.invitation)
    return (*votes, vote), frozenset(blocked)


def all_blocks(history: LogHistory) -> list[tuple[StoredEntry, KeyBlock]]:
    """Return every block that counted, also as a first word; the oldest first."""
    found = history.find(index_keys.BLOCKS)
    said = ((stored, read_declaration(read_body(stored.entry, Envelope).payload)) for stored in found)
    return [(logged, block) for logged, block in said if isinstance(block, KeyBlock)]
