# SPDX-License-Identifier: Apache-2.0
"""Derives from the log which files the coordinator must keep. All other files can be deleted."""

from collections import defaultdict
from collections.abc import Container, Iterable, Iterator
from datetime import datetime, timedelta
from itertools import takewhile
from typing import Final

from coordinator.log.tip import load_tip
from coordinator.membership.store import load_membership
from coordinator.storage.storage import Storage
from quorumseal.kernel.policy import Policy
from quorumseal.kernel.statements import Request
from quorumseal.replay import index_keys
from quorumseal.replay.ceremony_state import EndReason, approved_request, load_ceremony
from quorumseal.replay.log_state import LogState
from quorumseal.replay.log_store import LogHistory, StoredEntry, find_backward
from quorumseal.rules.deadlines import KEEP_EXPIRED_FILES
from quorumseal.rules.release_validity import Validity, validity_of
from quorumseal.rules.work import list_interrupted_work
from quorumseal.statements.policy_settings import PolicySettings, settings_of

_MAX_BASELINE_CANDIDATES: Final = 10
"""Agents look no further back than this for a baseline."""


def hashes_of(request: Request) -> list[bytes]:
    """Return the hashes of the files that a request asks to release. Container images are never stored."""
    if not request.action.releases:
        return []
    return [artifact.digest.sha256 for artifact in request.artifacts if artifact.uri is None]


def find_unapproved(state: LogState, history: LogHistory, *, at: datetime) -> dict[str, list[bytes]]:
    """Map each requester to the files of their unfinished work. ``ExpiredFiles`` has those that expired."""
    unfinished = list_interrupted_work(state, history, at=at)
    interrupted = (work for work in unfinished if work.ending is not EndReason.EXPIRED)

    by_requester = defaultdict[str, list[bytes]](list)
    for ceremony in (*interrupted, *state.open_ceremonies.values()):
        by_requester[ceremony.request.signer] += hashes_of(ceremony.request)
    return by_requester


def shipped_hashes(policies: Iterable[Policy]) -> set[bytes]:
    """Return the hashes of the ``shipped.txt`` files that these policies name."""
    hashes = set()
    for settings in map(settings_of, policies):
        if isinstance(settings, PolicySettings) and settings.shipped:
            hashes.add(bytes.fromhex(settings.shipped.removeprefix("sha256:")))
    return hashes


def find_shipped_lists(storage: Storage, state: LogState) -> set[bytes]:
    """Return the hashes of the ``shipped.txt`` files that the active policy and the proposals name.

    Both are read from one snapshot. Adopting a proposal deletes it, and ``state`` may not show the new policy
    yet, so the file would otherwise seem to be unused for a moment.
    """
    with storage.reading() as transaction:
        newer = load_tip(transaction) if transaction.size > state.size else None
        proposed = [stored.proposal.policy for stored in load_membership(transaction).proposals.values()]

    active = newer.state.policy if newer else state.policy
    return shipped_hashes([active, *proposed])


class ExpiredFiles:
    """Finds the stored files of requests that expired recently, without rereading the log."""

    def __init__(self) -> None:
        self._position = 0
        self._aborts: dict[tuple[str, bytes], StoredEntry] = {}

    def find(self, state: LogState, history: LogHistory, stored: Container[bytes]) -> list[tuple[str, bytes]]:
        """Return the requester and the hash of each file that can still be kept, newest first."""
        oldest = state.witness_state.at - KEEP_EXPIRED_FILES
        aborts = find_backward(history, index_keys.EXPIRIES, after=self._position - 1)
        recent_aborts = list(takewhile(lambda abort: abort.entry.at > oldest, aborts))
        for abort in reversed(recent_aborts):
            request = load_ceremony(history, abort.entry.ceremony or "").request
            for digest in hashes_of(request):
                if digest in stored:
                    self._aborts[request.signer, digest] = abort
        self._position = state.size

        self._aborts = {file: abort for file, abort in self._aborts.items() if abort.entry.at > oldest}
        return sorted(self._aborts, key=lambda file: -self._aborts[file].position)


class ApprovedFiles:
    """Finds the files of recently approved releases and of diff baselines, without rereading the log."""

    def __init__(self, keep: timedelta) -> None:
        self._keep = keep
        self._position = 0
        self._approved_at: dict[bytes, datetime] = {}
        self._baselines: set[bytes] = set()
        self._baselines_version: object = None

    def find(self, state: LogState, history: LogHistory, *, at: datetime) -> set[bytes]:
        """Return the hashes of the approved files that must be kept at this time."""
        oldest = at - self._keep
        commits = find_backward(history, index_keys.COMMITS, after=self._position - 1)
        recent_commits = list(takewhile(lambda commit: commit.entry.at > oldest, commits))

        # Entries are in chronological order. If releases share a file, the newest approval must win.
        for commit in reversed(recent_commits):
            for digest in hashes_of(approved_request(history, commit)):
                self._approved_at[digest] = commit.entry.at
        self._position = state.size
        self._approved_at = {digest: time for digest, time in self._approved_at.items() if time > oldest}

        version = (state.witness_state.head, state.policy.digest, at.date())
        if self._baselines_version != version:
            products = {product for rule in state.policy.rules for product in rule.products}
            baselines = set[bytes]()
            for product in products:
                baselines.update(_find_baselines(product, state, history, at))
            self._baselines = baselines
            self._baselines_version = version

        return self._approved_at.keys() | self._baselines


def _find_baselines(product: str, state: LogState, history: LogHistory, at: datetime) -> Iterator[bytes]:
    """Yield the files of every release that a request's version can select as its baseline.

    If a requester could select a deleted baseline, ``baseline-missing`` would replace the other warnings.
    """
    for commit in reversed(history.find(index_keys.released(product), newest=_MAX_BASELINE_CANDIDATES)):
        ceremony = load_ceremony(history, commit.entry.ceremony or "")
        condition = validity_of(ceremony, state, history, at=at).condition
        if condition is not Validity.REVOKED:
            yield from hashes_of(ceremony.request)
