# SPDX-License-Identifier: Apache-2.0
"""Loads past and present policies from the store.

These functions do not verify signatures, because each policy entry was verified before it was stored.
"""

from datetime import datetime
from functools import lru_cache
from typing import Final

from quorumseal.errors import require
from quorumseal.frozen import Frozen
from quorumseal.kernel.documents import read_payload
from quorumseal.kernel.entries import Entry, read_entry
from quorumseal.kernel.policy import Policy, Root
from quorumseal.kernel.root_chain import SignedPolicy
from quorumseal.kernel.signers import Key
from quorumseal.proofs.strict_json.fields import FieldReader
from quorumseal.replay import index_keys
from quorumseal.replay.log_store import LogHistory, StoredEntry
from quorumseal.statements.policy_settings import agent_keys_of
from quorumseal.statements.size_limits import policy_bytes

MAX_CACHED_POLICIES: Final = 32
RELEASE_KEY: Final = "the releases"
"""The placeholder for the owner of a release key. It contains a space, so no signer can have this name."""
_policy_cache: Final[dict[str, Policy]] = {}
"""Recently used policies, keyed by digest. A digest determines its policy in any log."""


class LoggedPolicy(Frozen):
    """A policy entry from the store, with access to the policy and the root that it contains."""

    stored: StoredEntry
    signed: SignedPolicy

    @classmethod
    def of(cls, stored: StoredEntry) -> LoggedPolicy:
        """Read the policy in a stored policy entry, without parsing the outcomes that it inherited."""
        start, end = locate_inherited(stored.data)
        return cls(stored=stored, signed=_read_signed(stored.data[:start] + stored.data[end:]))

    @property
    def position(self) -> int:
        return self.stored.position

    @property
    def entry(self) -> Entry:
        return self.stored.entry

    @property
    def policy(self) -> Policy:
        return read_policy(self.signed.policy.payload)

    @property
    def root(self) -> Root:
        return read_root(self.signed.roots[-1].payload)

    @property
    def file_bytes(self) -> int:
        """How much of a bundle or status file is used by this policy, its roots, and the proofs, at most."""
        return policy_bytes(self.signed.roots, self.root, self.signed.policy.payload, self.policy)


def locate_inherited(entry: bytes) -> tuple[int, int]:
    """Return the range of bytes in which a verified policy entry lists its inherited outcomes.

    Parsing tens of thousands of outcomes would add a second to every command. The range is exact, because
    the entry is canonical JSON, and the kernel has checked that it has no unknown fields and no free text.
    """
    before = b'"body":{"inherited":['
    end = entry.rfind(b'],"policy":{')
    start = entry.find(before) + len(before)
    require(len(before) <= start <= end, "format.malformed")
    return start, end


@lru_cache(maxsize=MAX_CACHED_POLICIES)
def _read_signed(entry: bytes) -> SignedPolicy:
    return SignedPolicy.read(FieldReader(read_entry(entry).body))


@lru_cache(maxsize=MAX_CACHED_POLICIES)
def read_policy(payload: bytes) -> Policy:
    """Parse a policy's payload, with caching. This does not verify any signature."""
    return read_payload(payload, Policy)


@lru_cache(maxsize=MAX_CACHED_POLICIES)
def read_root(payload: bytes) -> Root:
    """Parse a root's payload, with caching. This does not verify any signature."""
    return read_payload(payload, Root)


def load_policy(history: LogHistory, digest: str) -> LoggedPolicy:
    """Return the logged policy that has this digest, or raise ``policy.unknown``."""
    entries = history.find(index_keys.policy(digest))
    require(bool(entries), "policy.unknown", policy=digest)
    return LoggedPolicy.of(entries[0])


def policy_with_digest(history: LogHistory, digest: str) -> Policy:
    """Return the policy that a stored entry names. Usually, this does not have to read the policy's entry."""
    policy = _policy_cache.get(digest)
    if policy is None:
        if len(_policy_cache) >= MAX_CACHED_POLICIES:
            _policy_cache.clear()
        policy = load_policy(history, digest).policy
        _policy_cache[digest] = policy
    return policy


def all_policies(history: LogHistory) -> list[LoggedPolicy]:
    """Return every policy in the store, oldest first."""
    return [LoggedPolicy.of(stored) for stored in history.find(index_keys.POLICIES)]


def policies_changing(history: LogHistory, *subjects: str) -> list[LoggedPolicy]:
    """Return the policies that add, drop, or move the keys of the given subjects, oldest first.

    A subject is a key ID, the digest of a second key, or an owner's name. Every other policy lists those keys
    as its predecessor did, so the result shows all the ways in which they have ever been listed.
    """
    entries = (stored for subject in subjects for stored in history.find(index_keys.listing(subject)))
    by_position = {stored.position: stored for stored in entries}
    return [LoggedPolicy.of(by_position[position]) for position in sorted(by_position)]


def listings_of(policy: Policy, root: Root) -> list[tuple[str, str, Key]]:
    """Return every root, signing, agent, and release key as (use, name of its owner, key)."""
    return [
        *(("root", signer.name, key) for signer in root.signers for key in signer.keys),
        *(("signing", signer.name, key) for signer in policy.signers for key in signer.keys),
        *(("agent", agent.name, agent.key) for agent in agent_keys_of(policy)),
        *(("release", RELEASE_KEY, listed.key) for listed in policy.release_keys),
    ]


def listed_since(history: LogHistory, policy: Policy, root: Root) -> dict[str, datetime]:
    """Return since when each key of the active policy has been listed without a break, by key ID."""
    current = listed_key_ids(policy, root)
    since: dict[str, datetime] = {}
    for logged in policies_changing(history, *current):
        listed = current & listed_key_ids(logged.policy, logged.root)
        since = {key_id: since.get(key_id, logged.entry.at) for key_id in listed}
    return since


def listed_key_ids(policy: Policy, root: Root) -> set[str]:
    """Return the IDs of the log key and of every root, signing, agent, and release key."""
    return {key.id for _, _, key in listings_of(policy, root)} | {policy.log.key.id}


def all_logs(history: LogHistory) -> list[LoggedPolicy]:
    """Return the first policy of each of the organization's logs, oldest first."""
    return [LoggedPolicy.of(stored) for stored in history.find(index_keys.LOGS)]


def find_first_position(history: LogHistory, origin: str) -> int | None:
    """Return the position of the first entry of the log with this origin, or None if there is no such log."""
    return next((stored.position for stored in history.find(index_keys.origin(origin))), None)


def is_planned_log(old: Policy, new: Policy) -> bool:
    """Return whether a policy starts a new log with the same log key, which recovery never does."""
    return old.log.origin != new.log.origin and old.log.key == new.log.key
