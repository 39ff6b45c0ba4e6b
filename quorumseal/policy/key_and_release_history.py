# SPDX-License-Identifier: Apache-2.0
"""Extracts the history that is needed to draft and check policies from a signer's own copy of the log.

Drafts and checks rely on this verified history, so a malicious coordinator cannot misrepresent past keys or
releases to them.

This module also determines which commit entries provably existed before a key was stolen. A commit entry
records that a request reached its quorum. When a stolen key is revoked, its signatures remain valid up to the
last commit entry that predates the theft (the revoked key's ``good_until`` field).

The dates in log entries and statements cannot be trusted for this. A thief who works with the coordinator can
backdate a release so that it survives the revocation, and any signer can date a statement in the future so
that legitimate releases are invalidated. Only two kinds of evidence are accepted, and either is sufficient:

1. The signer's own replica stored the commit entry before the theft, according to the signer's own clock.
2. A threshold of witnesses cosigned the commit entry before the theft, not counting revoked keys.

Without the second kind, a signer who was offline or has a new laptop would invalidate legitimate releases.
"""

from collections.abc import Callable, Iterable, Mapping, Sequence, Set
from datetime import datetime, timedelta
from functools import cached_property
from typing import Final

from quorumseal.frozen import Frozen
from quorumseal.kernel.entries import Outcome, heads_of
from quorumseal.kernel.policy import Policy, Root
from quorumseal.kernel.signers import Key
from quorumseal.replay import index_keys
from quorumseal.replay.cosignatures import VerifiedCosignature, open_cosignature
from quorumseal.replay.key_blocks import MAX_VOTE_TIME, all_blocks, listed_keys
from quorumseal.replay.log_state import LogState, outcomes_of
from quorumseal.replay.log_store import LogHistory, StoredEntry
from quorumseal.replay.policy_lookup import (
    LoggedPolicy,
    all_policies,
    find_first_position,
    listings_of,
    policies_changing,
)
from quorumseal.statements.policy_settings import agent_keys_of

type StoredBefore = Callable[[datetime], int]
"""A function that returns how many entries the signer's own replica had stored before a given time."""
_COSIGNATURE_PRECISION: Final = timedelta(seconds=1)
"""A cosignature's time is rounded down to a whole second."""
type Owners = Mapping[str, tuple[str, Key]]
"""Maps the ID of a key that a policy has listed to the name of its owner and the key itself."""
UNKNOWN_OWNER: Final = "an unknown owner"
"""The placeholder for the owner of a key that no policy has ever listed."""


class CommitTimes:
    """Finds the commit entries that existed before a given time, and caches the verified cosignatures."""

    def __init__(self, history: LogHistory, stored_before: StoredBefore) -> None:
        self._history = history
        self._stored_before = stored_before
        self._logs = {logged.policy.digest: logged.policy.log for logged in all_policies(history)}
        self._opened: dict[int, tuple[VerifiedCosignature, int]] = {}

    def commits_before(self, instant: datetime, distrusted: Set[str]) -> set[str]:
        """Return the digests of the commit entries that provably existed before ``instant``.

        Evidence for one commit entry also covers all earlier entries, so the search goes backward and stops
        at the first commit entry that has evidence. Cosignatures by the keys in ``distrusted`` are ignored.
        """
        stored = self._stored_before(instant)
        commits = list(self._history.find(index_keys.COMMITS))
        notes = list(self._history.find(index_keys.COSIGNATURES))

        seen_by: dict[str, int] = {}  # For each witness, how many entries it had seen before the instant.
        while commits and commits[-1].position >= stored:
            commit = commits[-1]
            while notes and notes[-1].position > commit.position:
                cosignature, size = self._open(notes.pop())
                is_earlier = cosignature.at + _COSIGNATURE_PRECISION <= instant
                if is_earlier and cosignature.key.id not in distrusted:
                    seen_by[cosignature.witness] = max(size, seen_by.get(cosignature.witness, 0))

            witnesses = sum(size > commit.position for size in seen_by.values())
            if witnesses >= self._logs[commit.entry.policy].threshold:
                break
            commits.pop()

        return {commit.entry.digest for commit in commits}

    def _open(self, note: StoredEntry) -> tuple[VerifiedCosignature, int]:
        """Return a verified cosignature and the number of entries it covers, including earlier logs."""
        if note.position not in self._opened:
            log = self._logs[note.entry.policy]
            cosignature = open_cosignature(note.entry, log)
            first = find_first_position(self._history, log.origin) or 0
            self._opened[note.position] = cosignature, first + cosignature.checkpoint.size
        return self._opened[note.position]


class PolicyContext(Frozen, dict=True):
    """The current state of the log, and the parts of its history that are relevant to a policy change.

    Most of the properties read all policies or all releases when they are first used, which takes seconds in
    an old organization. Use them only to revoke or unblock keys, or to start a new log. For a few keys,
    ``find_owners`` and ``find_keys_of`` are fast at any age.
    """

    state: LogState
    history: LogHistory
    stored_before: StoredBefore

    @cached_property
    def outcomes(self) -> tuple[Outcome, ...]:
        """All approved requests in order, such as releases and revocations."""
        return outcomes_of(self.state, self.history)

    @cached_property
    def heads(self) -> tuple[str, ...]:
        """The hash chain over ``outcomes``: ``heads[n]`` is the digest that covers the first n outcomes."""
        return heads_of(self.outcomes)

    @cached_property
    def commits(self) -> Mapping[str, StoredEntry]:
        """The commit entries of all logs, by digest."""
        return {stored.entry.digest: stored for stored in self.history.find(index_keys.COMMITS)}

    @cached_property
    def owners(self) -> Owners:
        """Every key that was ever listed, with its owner."""
        return owners_in(all_policies(self.history))

    @cached_property
    def offline(self) -> frozenset[str]:
        """The IDs of all current and former offline keys, as ``offline_key_ids`` returns them."""
        return offline_key_ids(all_policies(self.history))

    @cached_property
    def listed_at(self) -> Mapping[str, Sequence[int]]:
        """For each key, the positions of the policies that listed it, oldest first."""
        positions: dict[str, list[int]] = {}
        for logged in all_policies(self.history):
            for key_id in listed_keys(logged.policy, logged.root):
                positions.setdefault(key_id, []).append(logged.position)
        return positions

    @cached_property
    def carried_blocks(self) -> frozenset[str]:
        """The blocked keys whose votes a recovery discarded, so that nothing shows who voted or when."""
        return frozenset(
            key for key in self.state.blocked if self.history.find(index_keys.carried_block(key))
        )

    @cached_property
    def blocked_at(self) -> Mapping[str, datetime]:
        """For each blocked key except the ``carried_blocks``, the time of the first vote that led to it."""
        blocks = all_blocks(self.history)
        blocked_at = {}
        for key_id in self.state.blocked - self.carried_blocks:
            # Later votes are ignored, because a thief could use one to date the theft too late.
            end = self.history.find(index_keys.blocked(key_id), newest=1)[0].position
            times = [vote.entry.at for vote, block in blocks if key_id in block.keys and vote.position <= end]

            # Votes that expired without support are ignored. They would date a later theft far too early.
            blocked_at[key_id] = min(at for at in times if times[-1] - at < MAX_VOTE_TIME)
        return blocked_at

    @cached_property
    def reported_stolen(self) -> frozenset[str]:
        """The blocked keys that a key of the same owner may have reported, possibly in a thief's hands."""
        self_reports = (block for _, block in all_blocks(self.history) if block.signer == block.owner)
        reported = {key_id for block in self_reports for key_id in block.keys}
        return self.carried_blocks | (self.state.blocked & reported)

    @cached_property
    def _commit_times(self) -> CommitTimes:
        return CommitTimes(self.history, self.stored_before)

    def head_before(self, theft: datetime, stolen: Set[str]) -> str:
        """Return ``good_until`` for stolen keys: the hash of the outcomes that provably predate the theft."""
        distrusted = {*stolen, *(key.id for key in self.state.policy.revoked_keys)}
        earlier = self._commit_times.commits_before(theft, distrusted)
        counts = (count for count, outcome in enumerate(self.outcomes, 1) if outcome.commit in earlier)
        return self.heads[max(counts, default=0)]


def owners_in(policies: Iterable[LoggedPolicy]) -> Owners:
    """Return every signing, offline, agent, and release key in some policies, with its latest owner."""
    listings = (listing for logged in policies for listing in listings_of(logged.policy, logged.root))
    return {key.id: (name, key) for _, name, key in listings}


def find_owners(history: LogHistory, key_ids: Set[str]) -> Owners:
    """Return those of the given keys that were ever listed, each with its latest owner."""
    owners = owners_in(policies_changing(history, *key_ids))
    return {key_id: owners[key_id] for key_id in owners.keys() & key_ids}


def find_keys_of(history: LogHistory, name: str) -> dict[str, Key]:
    """Return a signer's current and former keys by ID, except offline keys and keys that changed owners."""
    listings = (listings_of(logged.policy, logged.root) for logged in policies_changing(history, name))
    key_ids = {key.id for listed in listings for _, owner, key in listed if owner == name}

    offline = offline_key_ids(policies_changing(history, *key_ids))
    owners = find_owners(history, key_ids - offline)
    return {key_id: key for key_id, (owner, key) in owners.items() if owner == name}


def offline_key_ids(policies: Iterable[LoggedPolicy]) -> frozenset[str]:
    """Return the IDs of the keys that only roots of trust have ever listed. No release depends on them."""
    logged = list(policies)
    in_roots = frozenset(key.id for adopted in logged for key in adopted.root.keys)
    return in_roots.difference(key.id for adopted in logged for key in adopted.policy.keys)


def hybrid_keys_of(policy: Policy, root: Root) -> list[Key]:
    """Return all hybrid keys that a policy or its root lists, including the agent keys."""
    agents = (agent.key for agent in agent_keys_of(policy))
    return [key for key in (*policy.keys, *root.keys, *agents) if key.is_hybrid]


def reuses_second_key(keys: Iterable[Key], context: PolicyContext) -> bool:
    """Return whether a second key was listed before, unless it is still the newest one of the same key.

    Revoking a key's ID does not stop its second key from being paired with another key. A thief who has the
    second key would then need to forge only a classical signature.
    """
    current = {key.id: key.mldsa44 for key in hybrid_keys_of(context.state.policy, context.state.root)}
    changed = {(key.id, key.mldsa44) for key in keys if key.mldsa44 and key.mldsa44 != current.get(key.id)}

    subjects = [subject for pair in changed for subject in pair]
    adopted = policies_changing(context.history, *subjects)
    earlier = [key for logged in adopted for key in hybrid_keys_of(logged.policy, logged.root)]

    newest = {key.id: key.mldsa44 for key in earlier}
    used = {key.mldsa44 for key in earlier}
    return any(second in used and second != newest.get(key_id) for key_id, second in changed)
