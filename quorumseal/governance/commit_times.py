# SPDX-License-Identifier: Apache-2.0
"""Determines which commit entries provably existed before a key was stolen.

A commit entry records that a request reached its quorum. When a stolen key is revoked, its signatures remain
valid up to the last commit entry that predates the theft (the revoked key's ``good_until`` field).

The dates in log entries and statements cannot be trusted for this. A thief who works with the coordinator can
backdate a release so that it survives the revocation, and any signer can date a statement in the future so
that legitimate releases are invalidated. Only two kinds of evidence are accepted, and either is sufficient:

1. The signer's own replica stored the commit entry before the theft, according to the signer's own clock.
2. A threshold of witnesses cosigned the commit entry before the theft, not counting revoked keys.

Without the second kind, a signer who was offline or has a new laptop would invalidate legitimate releases.
"""

from collections.abc import Callable, Set
from datetime import datetime, timedelta
from typing import Final, TypeAlias

from quorumseal.rules import index_keys
from quorumseal.rules.cosignatures import VerifiedCosignature, open_cosignature
from quorumseal.rules.log_store import LogHistory, StoredEntry
from quorumseal.rules.policies import all_policies, find_first_position

StoredBefore: TypeAlias = Callable[[datetime], int]
"""A function that returns how many entries the signer's own replica had stored before a given time."""
_COSIGNATURE_PRECISION: Final = timedelta(seconds=1)
"""A cosignature's time is rounded down to a whole second."""


class CommitTimes:
    """Finds the commit entries that existed before a given time, and caches the verified cosignatures."""

    def __init__(self, history: LogHistory, stored_before: StoredBefore) -> None:
        self._history, self._stored_before = history, stored_before
        self._logs = {logged.policy.digest: logged.policy.log for logged in all_policies(history)}
        self._opened: dict[int, tuple[VerifiedCosignature, int]] = {}

    def commits_before(self, instant: datetime, distrusted: Set[str]) -> set[str]:
        """Return the digests of the commit entries that provably existed before ``instant``.

        Evidence for one commit entry also covers all earlier entries, so the search goes backward and stops
        at the first commit entry that has evidence. Cosignatures by the keys in ``distrusted`` are ignored.
        """
        stored = self._stored_before(instant)
        commits = [*self._history.find(index_keys.COMMITS)]
        notes = [*self._history.find(index_keys.COSIGNATURES)]
        seen_by: dict[str, int] = {}  # For each witness, how many entries it had seen before the instant.
        while commits and commits[-1].position >= stored:
            commit = commits[-1]
            while notes and notes[-1].position > commit.position:
                cosignature, size = self._open(notes.pop())
                if (
                    cosignature.at + _COSIGNATURE_PRECISION <= instant
                    and cosignature.key.id not in distrusted
                ):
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
