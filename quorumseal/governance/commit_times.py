# SPDX-License-Identifier: Apache-2.0
"""Evidence that a commit existed before a theft, which decides ``good_until`` for the stolen keys.

Dates in entries and statements are no evidence. A thief and a coordinator can backdate a commit so that it
survives the revocation, and any member can date a statement in the future so that good releases do not.
Only two facts count:

1. The signer's own replica stored the commit before the theft, by the signer's own clock.
2. A threshold of witnesses cosigned the commit before the theft, not counting revoked keys.

The first fact alone is not enough, because a signer who was offline or has a new laptop would invalidate
good releases.
"""

from collections.abc import Callable, Set
from datetime import datetime, timedelta
from typing import Final, TypeAlias

from quorumseal.rules import index_keys
from quorumseal.rules.cosignatures import VerifiedCosignature, open_sighting
from quorumseal.rules.log_store import LogHistory, StoredEntry
from quorumseal.rules.policies import all_policies, find_first_position

StoredBefore: TypeAlias = Callable[[datetime], int]
"""Returns how many entries the signer's own replica had stored before an instant."""
_COSIGNATURE_PRECISION: Final = timedelta(seconds=1)
"""A cosignature's time is rounded down to a whole second."""


class CommitTimes:
    """Answers which commits provably existed before an instant. It verifies each cosignature at most once."""

    def __init__(self, history: LogHistory, stored_before: StoredBefore) -> None:
        self._history, self._stored_before = history, stored_before
        self._logs = {logged.policy.digest: logged.policy.log for logged in all_policies(history)}
        self._opened: dict[int, tuple[VerifiedCosignature, int]] = {}

    def commits_before(self, instant: datetime, distrusted: Set[str]) -> set[str]:
        """Return the digests of the commits that existed before an instant.

        Evidence for one commit also covers all earlier ones, so the search goes backward and stops at the
        first commit that has any. Cosignatures by the keys in ``distrusted`` are ignored.
        """
        stored = self._stored_before(instant)
        commits, notes = (
            [*self._history.find(index_keys.COMMITS)],
            [*self._history.find(index_keys.COSIGNATURES)],
        )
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
        """Return a verified cosignature, and how many entries of all logs it covers."""
        if note.position not in self._opened:
            log = self._logs[note.entry.policy]
            cosignature = open_sighting(note.entry, log)
            first = find_first_position(self._history, log.origin) or 0
            self._opened[note.position] = cosignature, first + cosignature.checkpoint.size
        return self._opened[note.position]
