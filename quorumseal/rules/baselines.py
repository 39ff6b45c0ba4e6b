# SPDX-License-Identifier: Apache-2.0
"""Chooses the baseline, which is the earlier release that a review compares a request with (ADR 75)."""

import re
from collections.abc import Iterator
from typing import Final

from quorumseal.kernel.policy import Action
from quorumseal.kernel.statements import Request
from quorumseal.replay import index_keys
from quorumseal.replay.ceremony_state import CeremonyState, approved_request, load_ceremony
from quorumseal.replay.log_state import LogState
from quorumseal.replay.log_store import LogHistory, StoredEntry
from quorumseal.replay.outcome_list import is_listed, load_outcome
from quorumseal.replay.vetoes import late_vetoes
from quorumseal.rules.release_validity import applicable_revocations, find_void_keys, needs_any_of

MAX_LAST_RELEASES: Final = 10
"""How many earlier releases a review considers. The limit keeps reviews fast as the log grows."""


def last_releases(history: LogHistory, product: str, *, before: int | None = None) -> list[Request]:
    """Return the requests for a product's most recently approved releases, from newest to oldest."""
    commits = history.find(index_keys.released(product), newest=MAX_LAST_RELEASES, before=before)
    return [approved_request(history, stored) for stored in reversed(commits)]


def series_of(version: str) -> tuple[int, ...]:
    """Return a version's major and minor numbers, or an empty tuple for a version such as a commit hash."""
    leading = re.match(r"[vV]?(\d+)\.(\d+)", version)
    return (int(leading[1]), int(leading[2])) if leading else ()


def choose_baseline(version: str, candidates: Iterator[CeremonyState]) -> CeremonyState | None:
    """Return the last approved release in a version's series. The candidates are ordered newest first.

    A series without a valid release continues the nearest lower one. If there is none, or if the versions
    cannot be ordered, the baseline is the last approved release of any series.

    The requester chooses the version, so it must never select a release within a series. That would let him
    go back to the release before a fix, and restore a removed install script without a warning.
    """
    latest = next(candidates, None)
    if latest is None:
        return None

    wanted = series_of(version)
    if not wanted or series_of(latest.request.version) == wanted:
        return latest

    latest_by_series: dict[tuple[int, ...], CeremonyState] = {}
    for candidate in (latest, *candidates):
        series = series_of(candidate.request.version)
        if not series:  # This release may belong to any series, so it must not be skipped.
            break
        if series <= wanted:
            latest_by_series.setdefault(series, candidate)

    if not latest_by_series:
        return latest
    return latest_by_series[max(latest_by_series)]


def find_baseline_before(
    moment: StoredEntry, ceremony: CeremonyState, state: LogState, history: LogHistory
) -> CeremonyState | None:
    """Return the baseline that follows from the approvals, stops, and vetoes before an entry of the log.

    A review also skips a release that was never witnessed, was retired, or depends on a revoked key. That may
    have happened before or after the review, so the result is None if it is true of any candidate.
    """
    request = ceremony.request
    # A new log may have retired a hold that was active then, so the stops come from their own entries.
    commits = history.find(index_keys.revocations(request.product))
    logged = {commit.digest for commit in commits}
    revocations = [stop for stop in state.inherited.revocations if stop.commit not in logged]
    revocations += [load_outcome(commit, history) for commit in commits if commit.position < moment.position]

    def is_candidate(earlier: Request) -> bool:
        vetoes = late_vetoes(earlier, history, ceremony.policy)
        is_vetoed = any(veto.stored.position < moment.position for veto in vetoes)
        is_stopped = is_vetoed or applicable_revocations(earlier, revocations, at=moment.entry.at)
        return earlier.action is Action.RELEASE and earlier.version != request.version and not is_stopped

    releases = filter(is_candidate, last_releases(history, request.product, before=moment.position))
    candidates = [load_ceremony(history, release.digest) for release in releases]
    if not all(_is_sound(candidate, state, history) for candidate in candidates):
        return None
    return choose_baseline(request.version, iter(candidates))


def _is_sound(release: CeremonyState, state: LogState, history: LogHistory) -> bool:
    """Return whether a release is witnessed, is not retired, and does not depend on a revoked key."""
    void_keys = find_void_keys(release, state.policy.revoked_keys, state, history)
    if needs_any_of(release, void_keys):
        return False
    return release.is_witnessed and is_listed(release, state.inherited)
