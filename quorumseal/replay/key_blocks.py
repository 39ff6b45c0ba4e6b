# SPDX-License-Identifier: Apache-2.0
"""Rules for blocking a lost or stolen key without waiting for a policy change.

Any key can block itself. Once its owner has no unblocked signing key left (passkeys do not count), the same
statement can also block the owner's agent keys. Any other block needs votes from two people within a week,
one of whom may be the owner. A thief who has one key can therefore block that key, but cannot block the
owner's other keys. Only a new policy ends a block, by removing the key or by listing it in ``unblocks``.
A policy that starts a new log must repeat the remaining blocks in ``blocks``, and after a recovery it also
lists the blocks of a discarded history (ADR 28).

A blocked key cannot request, approve, reject, block, or cosign. It still counts toward the root's quorum,
because otherwise two members could block all policy administrators, and nobody could undo the block.
"""

from collections.abc import Sequence, Set
from datetime import datetime, timedelta
from typing import Final

from quorumseal.errors import require
from quorumseal.kernel.entries import read_body
from quorumseal.kernel.policy import Policy, Root
from quorumseal.kernel.signers import Key
from quorumseal.proofs.signatures.dsse import Envelope
from quorumseal.proofs.strict_json.objects import Digest, JsonObject, Name
from quorumseal.replay import index_keys
from quorumseal.replay.log_store import LogHistory, StoredEntry
from quorumseal.replay.statement_checks import read_declaration
from quorumseal.statements.notes import KeyBlock
from quorumseal.statements.policy_settings import agent_keys_of

MAX_VOTE_TIME: Final = timedelta(days=7)
"""How long a vote stays valid. Without a limit, a thief could add the second vote to a forgotten vote."""
MIN_BLOCKERS: Final = 2


class BlockVote(JsonObject):
    """One signer's vote to block some of the keys that belong to ``owner``."""

    signer: Name
    key: Digest
    """The ID of the key that signed the vote."""
    at: datetime
    owner: Name
    keys: frozenset[Digest]


def keys_of(owner: str, policy: Policy, root: Root) -> frozenset[str]:
    """Return the IDs of all of a signer's keys: signing keys in the policy and the root, and agent keys."""
    signers = (signer for signer in (*policy.signers, *root.signers) if signer.name == owner)
    return frozenset(key.id for signer in signers for key in signer.keys) | _agent_keys(owner, policy)


def listed_keys(policy: Policy, root: Root) -> frozenset[str]:
    """Return the IDs of all keys that are listed in a policy, in its settings, or in its root."""
    agents = (key.key for key in agent_keys_of(policy))
    return frozenset(key.id for key in (*policy.keys, *root.keys, *agents))


def _agent_keys(owner: str, policy: Policy) -> frozenset[str]:
    agents = (key.key for key in agent_keys_of(policy) if key.name == owner)
    witnesses = (witness.key for witness in policy.log.witnesses if witness.name.partition("/")[2] == owner)
    return frozenset(key.id for key in (*agents, *witnesses))


def active_votes(votes: Sequence[BlockVote], blocked: Set[str], *, at: datetime) -> tuple[BlockVote, ...]:
    """Return the votes that still count.

    A vote stops counting when it expires, or when the key that signed it is blocked. A signer's vote against
    their own keys keeps counting after the signing key is blocked.
    """
    unexpired = (vote for vote in votes if at < vote.at + MAX_VOTE_TIME)
    return tuple(vote for vote in unexpired if vote.key not in blocked or vote.signer == vote.owner)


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
    """Apply a key block statement that ``key`` signed, and return the new votes and blocked key IDs.

    Raises:
        QuorumsealError: The statement names another policy or keys that are not the owner's, its signer may
            not vote, or it only repeats an earlier vote.
    """
    owner = block.owner
    require(block.policy == policy.digest, "statement.policy")
    require(bool(block.keys) and block.keys <= keys_of(owner, policy, root), "block.keys", owner=owner)
    may_vote = block.signer == owner or block.signer in policy.persons
    require(may_vote, "statement.not_allowed", cause="block", owner=owner)

    votes = active_votes(votes, blocked, at=at)
    already_voted = {key_id for vote in votes if vote.key == key.id for key_id in vote.keys}
    require(not block.keys <= already_voted, "block.repeated", owner=owner)

    vote = BlockVote(signer=block.signer, key=key.id, at=at, owner=owner, keys=block.keys)
    votes = (*votes, vote)
    blocked = set(blocked) | _keys_with_enough_votes(block, votes, policy)

    # Without a second vote, a key can block only itself, and the agent keys once no signing key is left.
    if block.signer == owner:
        blocked |= block.keys & {key.id}
        if not has_signing_key(owner, policy, blocked):
            blocked |= block.keys & _agent_keys(owner, policy)
    return votes, frozenset(blocked)


def _keys_with_enough_votes(block: KeyBlock, votes: Sequence[BlockVote], policy: Policy) -> set[str]:
    """Return the keys in a statement that enough different people have voted to block."""
    person_votes = [vote for vote in votes if vote.owner == block.owner and vote.signer in policy.persons]

    key_ids = set()
    for key_id in block.keys:
        voters = {vote.signer for vote in person_votes if key_id in vote.keys}
        if len(voters) >= MIN_BLOCKERS:
            key_ids.add(key_id)
    return key_ids


def has_signing_key(owner: str, policy: Policy, blocked: Set[str]) -> bool:
    """Return whether a signer has an unblocked signing key that is not a passkey."""
    keys = (key for signer in policy.signers if signer.name == owner for key in signer.keys)
    return any(key.id not in blocked and not key.is_passkey for key in keys)


def all_blocks(history: LogHistory) -> list[tuple[StoredEntry, KeyBlock]]:
    """Return all valid key block statements, oldest first, including votes that were never seconded."""
    entries = history.find(index_keys.BLOCKS)
    declarations = (
        (stored, read_declaration(read_body(stored.entry, Envelope).payload)) for stored in entries
    )
    return [(logged, block) for logged, block in declarations if isinstance(block, KeyBlock)]
