# SPDX-License-Identifier: Apache-2.0
"""Reads from the log which bytes a quorum approved for each location."""

from collections.abc import Iterator, Mapping
from datetime import datetime
from itertools import chain
from typing import Final

from quorumseal.frozen import Frozen
from quorumseal.kernel.entries import Revocation
from quorumseal.replay import index_keys
from quorumseal.replay.ceremony_state import CeremonyState, load_ceremony
from quorumseal.replay.log_state import LogState, revocations_of
from quorumseal.replay.log_store import LogHistory
from quorumseal.replay.receipts import MAX_REQUEST_AGE
from quorumseal.rules.release_validity import Validity, validity_of
from quorumseal.statements.policy_settings import Target

_VALID: Final = (Validity.GOOD, Validity.AWAITS_WITNESS, Validity.PROVISIONAL)


class Release(Frozen, kw_only=False):
    """An approved request, and the artifacts that it has for one target."""

    ceremony: CeremonyState
    validity: Validity
    artifacts: Mapping[str, frozenset[str]]
    """The file names, without directories, that the target's patterns select, by SHA-256."""

    @property
    def version(self) -> str:
        return self.ceremony.request.version

    @property
    def is_valid(self) -> bool:
        return self.validity in _VALID

    @property
    def approved_at(self) -> datetime:
        return self.ceremony.committed_at


class ReleaseReader:
    """Lists the releases for a target, and avoids reloading the ceremonies that cannot have changed."""

    def __init__(self) -> None:
        self._loaded: dict[str, tuple[int, CeremonyState]] = {}

    def releases_for(
        self, target: Target, state: LogState, history: LogHistory, *, at: datetime
    ) -> Iterator[Release]:
        """Yield a target's releases, oldest first, including the ones that are no longer valid."""
        for commit in history.find(index_keys.released(target.product)):
            digest = commit.entry.ceremony or ""
            size_when_loaded, ceremony = self._loaded.get(digest, (0, None))
            is_settled = ceremony and ceremony.is_witnessed and commit.entry.at < at - MAX_REQUEST_AGE
            is_current = size_when_loaded == state.size or is_settled
            if ceremony is None or not is_current:
                ceremony = load_ceremony(history, digest)
                self._loaded[digest] = state.size, ceremony

            if ceremony.request.action.is_temporary and not target.break_glass:
                continue

            validity = validity_of(ceremony, state, history, at=at).condition
            # A release that a new log left out approves nothing, but shipped.txt can still list its items.
            if validity is not Validity.UNLISTED:
                yield Release(ceremony, validity, _file_names_by_hash(target, ceremony))


def _file_names_by_hash(target: Target, ceremony: CeremonyState) -> dict[str, frozenset[str]]:
    file_names: dict[str, frozenset[str]] = {}
    for artifact in chain.from_iterable(target.matches(ceremony.request).values()):
        sha256 = artifact.digest.sha256.hex()
        file_name = artifact.name.rpartition("/")[2]
        file_names[sha256] = file_names.get(sha256, frozenset()) | {file_name}
    return file_names


def active_revocations(
    target: Target, state: LogState, history: LogHistory, *, at: datetime
) -> list[Revocation]:
    """Return the revocations and holds that are in effect for a target's product."""
    revocations = (outcome.revocation for outcome in revocations_of(state, history, target.product))
    return [revocation for revocation in revocations if revocation and revocation.is_active_at(at)]
