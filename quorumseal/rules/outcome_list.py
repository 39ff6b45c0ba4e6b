# SPDX-License-Identifier: Apache-2.0
"""Reconstructs a log's list of outcomes from the store.

An outcome is the record of one committed ceremony. The list starts with the outcomes that the log inherited
from earlier logs, and continues with one outcome for each commit entry.
"""

from collections.abc import Mapping
from typing import Final

from quorumseal.frozen import Frozen
from quorumseal.kernel.approval_checks import Commit
from quorumseal.kernel.entries import Entry, Outcome, heads_of
from quorumseal.rules import index_keys
from quorumseal.rules.ceremony_state import CeremonyState, load_ceremony
from quorumseal.rules.log_store import LogHistory

_outcome_cache: Final[dict[str, Outcome]] = {}
"""A process-wide cache of revocation outcomes, keyed by the digest of the commit entry.

Every decision looks up its product's revocations, which are expensive to rebuild. The cache never needs to be
invalidated, because a commit's digest determines its outcome in any log. It grows no larger than the list of
revocations in a status file.
"""


class InheritedOutcomes(Frozen):
    """The outcomes that a log inherited from earlier logs, whose entries may be missing from the store."""

    first: int
    """The position of the log's first entry, which lists the inherited outcomes."""
    outcomes: tuple[Outcome, ...]
    revocations: tuple[Outcome, ...]
    places: Mapping[str, int]
    """Maps each commit digest and each head (hash) to the length of the list of outcomes at that point."""

    @classmethod
    def of(cls, first: int, outcomes: tuple[Outcome, ...]) -> "InheritedOutcomes":
        heads = {head: count for count, head in enumerate(heads_of(outcomes))}
        commits = {outcome.commit: count for count, outcome in reversed(list(enumerate(outcomes, 1)))}
        revocations = tuple(outcome for outcome in outcomes if outcome.revocation)
        return cls(first=first, outcomes=outcomes, revocations=revocations, places=heads | commits)


def outcome_of(ceremony_state: CeremonyState) -> Outcome:
    """Return the outcome of a committed ceremony."""
    return Commit(ceremony=ceremony_state.ceremony, entry=ceremony_state.chain[-1].entry).outcome


def list_outcomes(inherited: InheritedOutcomes, history: LogHistory, before: int) -> tuple[Outcome, ...]:
    """Return the inherited outcomes, followed by the outcomes of this log's commits before a position."""
    revocations = {outcome.commit: outcome for outcome in list_revocations(inherited, history, before, None)}
    found = history.find(index_keys.COMMITS, before=before)
    commits = (stored.entry.digest for stored in found if stored.position > inherited.first)
    return (*inherited.outcomes, *(revocations.get(commit) or Outcome(commit=commit) for commit in commits))


def list_revocations(
    inherited: InheritedOutcomes, history: LogHistory, before: int, product: str | None
) -> tuple[Outcome, ...]:
    """Return the revocations and holds among the outcomes, for one product or, given None, all products."""
    old = (
        outcome
        for outcome in inherited.revocations
        if outcome.revocation and product in (None, outcome.revocation.product)
    )
    found = history.find(index_keys.revocations(product), before=before)
    new = (_load_outcome(stored.entry, history) for stored in found if stored.position > inherited.first)
    return (*old, *new)


def _load_outcome(commit: Entry, history: LogHistory) -> Outcome:
    outcome = _outcome_cache.get(commit.digest)
    if outcome is None:
        outcome = _outcome_cache[commit.digest] = outcome_of(load_ceremony(history, commit.ceremony or ""))
    return outcome


def is_listed(ceremony: CeremonyState, inherited: InheritedOutcomes) -> bool:
    """Return whether a commit is among the current outcomes (specification rule V3).

    A new log may not have inherited the commit.
    """
    commit = ceremony.chain[-1]
    return commit.position > inherited.first or commit.entry.digest in inherited.places


def is_covered_by_head(
    ceremony: CeremonyState, head: str, inherited: InheritedOutcomes, history: LogHistory
) -> bool:
    """Return whether a commit comes at or before ``head`` in the list of outcomes (specification rule V4).

    The commit must be in the list, which ``is_listed`` checks.
    """
    commit = ceremony.chain[-1]
    if head in inherited.places:
        is_inherited = commit.position < inherited.first
        return is_inherited and inherited.places[commit.entry.digest] <= inherited.places[head]
    return any(commit.position <= stored.position for stored in history.find(index_keys.head(head)))
