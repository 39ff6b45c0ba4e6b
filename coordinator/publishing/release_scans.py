# SPDX-License-Identifier: Apache-2.0
"""Finds the releases whose validity or exported files may have changed, one page at a time.

A single log entry can affect every release of ten years. A subscriber therefore does not queue the affected
releases at once. It stores a few ``Scan`` values in its cursor, each of which describes a range of commit
entries, and reads the next page when its queue is short. Releases that new entries affect come first.

A release that is missed here would keep its signatures after it became invalid. Scans therefore include
every release that cannot be ruled out, and checking a release needlessly has no effect.
"""

from collections.abc import Iterator, Sequence
from typing import Annotated, Final

from quorumseal.frozen import replace
from quorumseal.kernel.policy import Policy
from quorumseal.proofs.strict_json.objects import JsonName, JsonObject
from quorumseal.replay import index_keys
from quorumseal.replay.ceremony_state import approved_request, release_name
from quorumseal.replay.log_state import LogState
from quorumseal.replay.log_store import LogHistory, StoredEntry, find_backward
from quorumseal.replay.policy_lookup import LoggedPolicy
from quorumseal.rules.bundle_builder import witnessed_since

MAX_PAGE_RELEASES: Final = 100
MAX_BACKLOG_ITEMS: Final = 2000
"""The limit on a cursor's releases, on its scans, and on the log entries that are examined in one step."""


class Scan(JsonObject):
    """The commit entries that have an index key and lie between two positions. They are read newest first."""

    index_key: Annotated[str, JsonName("label")] = index_keys.COMMITS
    after: int = 0
    before: int | None = None
    """This is None until the scan starts, so equal scans that are still waiting can be merged."""
    only_unlisted: bool = False
    """Whether to skip the commits that are among the current log's outcomes."""


def scans_since(position: int, state: LogState, history: LogHistory) -> Iterator[Scan]:
    """Yield scans that cover all releases that the log entries from ``position`` onward may have affected."""
    for commit in find_backward(history, index_keys.revocations(), after=position - 1):
        # A revocation applies to its version, and to the same files in every other version (V6).
        request = approved_request(history, commit)
        yield Scan(index_key=index_keys.released(request.product, request.version))
        for file in request.artifacts:
            yield Scan(index_key=index_keys.released_file(request.product, file.digest.sha256))

    if state.size - position > MAX_BACKLOG_ITEMS:
        yield Scan()  # A subscriber that is new or far behind would otherwise load years of releases at once.
    else:
        for ceremony in witnessed_since(history, position):
            yield Scan(index_key=index_keys.released(ceremony.request.product, ceremony.request.version))

    for before in history.find(index_keys.POLICIES, newest=1, before=position):
        yield from _scans_for_policy_change(LoggedPolicy.of(before).policy, state.policy, history)


def _scans_for_policy_change(old: Policy, new: Policy, history: LogHistory) -> list[Scan]:
    scans = []
    # A revoked key's signatures still count up to its ``good_until`` (V4).
    for key in set(old.revoked_keys) ^ set(new.revoked_keys):
        cutoffs = history.find(index_keys.head(key.good_until), newest=1)
        scans.append(Scan(after=cutoffs[0].position if cutoffs else 0))

    if old.log.origin != new.log.origin:
        scans.append(Scan(only_unlisted=True))
    if old.release_keys != new.release_keys:
        return [Scan()]
    return scans


def read_page(
    new: Sequence[Scan], old: Sequence[Scan], state: LogState, history: LogHistory, *, is_busy: bool
) -> tuple[list[str], tuple[Scan, ...]]:
    """Return the next releases to check, with the most urgent first, and the scans that remain.

    Args:
        new: The result of ``scans_since`` for the entries that the subscriber has just read.
        old: The scans that remained after the previous call.
        state: The current state of the log.
        history: The entries of the log.
        is_busy: Whether the subscriber has enough work, in which case only ``new`` is read.
    """
    scans = _merge_scans(new, old)
    releases = dict[int, str]()
    visits = 0
    while scans:
        if is_busy and scans[0] not in new:
            break

        scan = scans.pop(0)
        for commit in find_backward(history, scan.index_key, after=scan.after, before=scan.before):
            if len(releases) == MAX_PAGE_RELEASES or visits == MAX_BACKLOG_ITEMS:
                rest_of_scan = replace(scan, before=commit.position + 1)
                return list(releases.values()), (rest_of_scan, *scans)

            visits += 1
            if scan.only_unlisted and _is_current_outcome(commit, state):
                continue
            if commit.position not in releases:
                releases[commit.position] = release_name(approved_request(history, commit))

    return list(releases.values()), tuple(scans)


def _merge_scans(new: Sequence[Scan], old: Sequence[Scan]) -> list[Scan]:
    """Return the distinct scans, most urgent first. One scan of everything replaces any excess."""
    # Scans of all products go last, shortest first. Scans of everything keep their order of arrival, because
    # the oldest releases would never be reached if each new scan could overtake the running one.
    everything = Scan()
    urgent = [scan for scan in new if scan != everything]
    scans = list(dict.fromkeys([*urgent, *old, *new]))
    scans.sort(key=lambda scan: (scan.index_key == index_keys.COMMITS, -scan.after))

    if len(scans) > MAX_BACKLOG_ITEMS:
        scans[MAX_BACKLOG_ITEMS:] = [everything]
    return scans


def _is_current_outcome(commit: StoredEntry, state: LogState) -> bool:
    """Return whether the current log contains this commit, or has inherited it."""
    return commit.position > state.first or commit.entry.digest in state.inherited.places
