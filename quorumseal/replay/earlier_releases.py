# SPDX-License-Identifier: Apache-2.0
"""The list of earlier releases, which lets an agent skip old logs without overlooking a reused version.

A new agent reads only the recent logs. A malicious coordinator and a requester could then present an old
version with new files, and the agent could not tell. The outcomes that a log inherits do not help, because
they are only digests of commit entries.

When the administrators start a new log, they therefore sign the digest of a list of everything that was
released before. The list has a short hash of each product and each version. It is too large for the policy,
which every bundle contains, so the coordinator logs it as a note directly after the policy entry. If a
version is not on the list, no earlier log released it. If it is, the agent must read the earlier logs. A hash
collision can make a version number unusable, but it can never hide a release.

Nothing fixes the end of a finished log, so a coordinator can also leave releases out of the logs that a new
agent does read. Every store therefore consults the newest list, even if it starts at the first log. The
coordinator could omit that list too, so a store also marks a *gap* before each log that inherits outcomes
which the store has not seen.
"""

from datetime import datetime
from functools import lru_cache
from hashlib import sha256
from typing import Final

from quorumseal.errors import require
from quorumseal.kernel.entries import Entry, read_body, read_entry
from quorumseal.kernel.policy import Policy
from quorumseal.proofs.signatures.encodings import Base64
from quorumseal.proofs.strict_json.objects import JsonObject
from quorumseal.proofs.strict_json.values import digest_of
from quorumseal.replay import index_keys
from quorumseal.replay.ceremony_state import approved_request
from quorumseal.replay.log_store import LogHistory, StoredEntry
from quorumseal.statements.policy_settings import require_settings

_HASH_BYTES: Final = 6


class EarlierReleases(JsonObject):
    """The body of the note that lists the releases of all earlier logs."""

    earlier_releases: Base64
    """The concatenated hashes. Each is the start of the SHA-256 hash of an ``index_keys.released`` key."""

    def digest_for(self, origin: str) -> str:
        """Return the digest that a policy states. It covers the origin, so no other log can reuse it."""
        return digest_of(f"{origin}\n".encode() + self.earlier_releases)


def list_earlier_releases(history: LogHistory) -> EarlierReleases:
    """Return the list for a log that starts now: the latest list, followed by all releases since."""
    known, since, labels = b"", -1, list[str]()
    for stored in history.find(index_keys.EARLIER_RELEASES, newest=1):
        known, since = _read_list(stored.data), stored.position
    for commit in history.find(index_keys.COMMITS):
        if commit.position > since and (request := approved_request(history, commit)).action.releases:
            labels += [index_keys.released(request.product, version) for version in (None, request.version)]
    return EarlierReleases(earlier_releases=known + b"".join(map(_hash, dict.fromkeys(labels))))


def check_earlier_releases(entry: Entry, policy: Policy, index: int) -> None:
    """Reject a note unless it is the second entry of its log, and has the list that the policy states."""
    require(index == 1 and entry.ceremony is None, "note.misplaced")
    digest = read_body(entry, EarlierReleases).digest_for(policy.log.origin)
    require(digest == require_settings(policy).earlier_releases, "note.misplaced")


def find_unlisted_gap(history: LogHistory) -> StoredEntry | None:
    """Return the first entry of the newest log before which releases may be missing that no list covers."""
    for gap in history.find(index_keys.GAPS, newest=1):
        if all(
            stored.position < gap.position for stored in history.find(index_keys.EARLIER_RELEASES, newest=1)
        ):
            return gap
    return None


def has_gap_since(history: LogHistory, since: datetime) -> bool:
    """Return whether the store may lack releases that were approved after a given time."""
    return any(since < gap.entry.at for gap in history.find(index_keys.GAPS, newest=1))


def is_only_in_earlier_log(history: LogHistory, product: str, version: str | None = None) -> bool:
    """Return whether a version, or any version of a product, is on the newest list but not in the store."""
    label, lists = index_keys.released(product, version), history.find(index_keys.EARLIER_RELEASES, newest=1)
    is_listed = any(_hash(label) in _read_list(stored.data) for stored in lists)
    return is_listed and not history.find(label, newest=1)


@lru_cache(maxsize=1)
def _read_list(entry: bytes) -> bytes:
    return read_body(read_entry(entry), EarlierReleases).earlier_releases


def _hash(label: str) -> bytes:
    return sha256(label.encode()).digest()[:_HASH_BYTES]
