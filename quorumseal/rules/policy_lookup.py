# SPDX-License-Identifier: Apache-2.0
"""Loads past and present policies from the store.

These functions do not verify signatures, because each policy entry was verified before it was stored.
"""

from functools import lru_cache
from typing import Final

from quorumseal.errors import require
from quorumseal.frozen import Frozen
from quorumseal.kernel.documents import read_payload
from quorumseal.kernel.entries import Entry, read_entry
from quorumseal.kernel.policy import Policy, Root
from quorumseal.kernel.root_chain import SignedPolicy
from quorumseal.proofs.strict_json.fields import FieldReader
from quorumseal.rules import index_keys
from quorumseal.rules.log_store import LogHistory
from quorumseal.rules.size_limits import policy_bytes

MAX_CACHED_POLICIES: Final = 32


class LoggedPolicy(Frozen):
    """A policy entry from the store, with access to the policy and the root that it contains."""

    position: int
    entry: Entry
    signed: SignedPolicy

    @classmethod
    def of(cls, position: int, entry: Entry) -> "LoggedPolicy":
        return cls(position=position, entry=entry, signed=_read_signed(entry.data))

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
    found = history.find(index_keys.policy(digest))
    require(bool(found), "policy.unknown", policy=digest)
    return LoggedPolicy.of(found[0].position, found[0].entry)


def all_policies(history: LogHistory) -> list[LoggedPolicy]:
    """Return every policy in the store, oldest first."""
    return [LoggedPolicy.of(stored.position, stored.entry) for stored in history.find(index_keys.POLICIES)]


def all_logs(history: LogHistory) -> list[LoggedPolicy]:
    """Return the first policy of each of the organization's logs, oldest first."""
    return [LoggedPolicy.of(stored.position, stored.entry) for stored in history.find(index_keys.LOGS)]


def find_first_position(history: LogHistory, origin: str) -> int | None:
    """Return the position of the first entry of the log with this origin, or None if there is no such log."""
    return next((stored.position for stored in history.find(index_keys.origin(origin))), None)


def is_planned_log(old: Policy, new: Policy) -> bool:
    """Return whether a policy starts a new log with the same log key, which recovery never does."""
    return old.log.origin != new.log.origin and old.log.key == new.log.key
