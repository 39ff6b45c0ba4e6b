# SPDX-License-Identifier: Apache-2.0
"""Builds the documents that the coordinator publishes: release bundles and the status.

Cosignatures are stored in the log as note entries, so these documents can be derived from the log alone.

``tests/replay/test_cosignatures.py`` tests what is published and when, and
``tests/statements/test_size_limits.py`` tests what fits in a status file.
"""

from collections.abc import Callable, Iterable, Iterator, Sequence
from datetime import datetime
from functools import cache, partial
from itertools import islice
from typing import Final

from quorumseal.errors import require
from quorumseal.kernel.documents import MAX_CLOCK_SKEW, MAX_DOCUMENT_BYTES
from quorumseal.kernel.log_proofs import InclusionProof
from quorumseal.kernel.policy import Action, LogConfig
from quorumseal.kernel.root_chain import SignedPolicy
from quorumseal.kernel.statements import MAX_OPEN_TIME
from quorumseal.kernel.status_file import MAX_RECENT_CEREMONIES, RecentCeremony, Status
from quorumseal.kernel.verifier import Bundle
from quorumseal.proofs.strict_json.parser_and_writer import canonical_json
from quorumseal.proofs.strict_json.values import truncate_to_milliseconds
from quorumseal.replay import index_keys
from quorumseal.replay.ceremony_state import CeremonyState, load_ceremony
from quorumseal.replay.cosignatures import open_cosignature
from quorumseal.replay.log_state import LogState, find_witnessed_status, outcomes_of
from quorumseal.replay.log_store import LogHistory, StoredEntry, find_backward
from quorumseal.replay.policy_lookup import find_first_position, load_policy
from quorumseal.statements.size_limits import payload_bytes

MAX_RECENT_BYTES: Final = 2 << 20
"""The size limit for unwitnessed ceremonies in a status file. It is lower if the file is nearly full."""

type Prover = Callable[[int, int, int], Sequence[bytes]]
"""Returns a Merkle inclusion proof, given the position of a log's first entry, an index, and a tree size."""


def make_bundle(ceremony: CeremonyState, history: LogHistory, prove: Prover) -> Bundle:
    """Build a committed ceremony's bundle, or raise ``release.unwitnessed`` if it lacks cosignatures."""
    require(ceremony.is_witnessed, "release.unwitnessed", release=ceremony.release)

    policy = ceremony.policy
    commit = ceremony.chain[-1]
    return Bundle(
        signed=load_policy(history, policy.digest).signed,
        entries=tuple(stored.entry for stored in ceremony.chain),
        proofs=_build_proofs(commit, _cosignatures_of(commit, history), policy.log, history, prove),
    )


def witnessed_since(history: LogHistory, position: int) -> list[CeremonyState]:
    """Return the ceremonies that got their last required cosignature at or after ``position``.

    The result is in commit order.
    """
    ceremonies: list[CeremonyState] = []
    earlier = history.find(index_keys.COSIGNATURES, newest=1, before=position)
    before = None
    policy_of = cache(partial(load_policy, history))

    while commits := history.find(index_keys.COMMITS, newest=1, before=before):
        commit = commits[0].entry
        if earlier and commit.at + MAX_OPEN_TIME + MAX_CLOCK_SKEW < earlier[0].entry.at:
            break  # This request and all earlier requests had expired by then.

        adopted = policy_of(commit.policy)
        before = commits[0].position
        notes = _cosignatures_of(commits[0], history)
        if len(notes) < adopted.policy.log.threshold:
            continue

        if notes[-1].position >= position:
            ceremonies.append(load_ceremony(history, commit.ceremony or ""))
        else:
            # The witnesses of this commit also cosigned all earlier commits under the same policy. Skip to
            # the previous policy, whose commits may have needed different witnesses.
            before = adopted.position

    return ceremonies[::-1]


def changes_publication(before: LogState, after: LogState) -> bool:
    """Return whether the published files may have to be updated after a change of state.

    A decision changes nothing that is published, and neither does a release that still lacks cosignatures. A
    revocation or hold is published immediately, without waiting for witnesses (specification rule S3).
    """
    old = before.cosignatures
    new = after.cosignatures
    if before.policy.digest != after.policy.digest or old.proving != new.proving:
        return True

    existing = new.commits[: len(old.commits)]
    if existing != old.commits:
        return True

    added = new.commits[len(old.commits) :]
    ceremonies = (before.open_ceremonies.get(commit.request) for commit in added)
    are_all_releases = all(ceremony and ceremony.request.action.releases for ceremony in ceremonies)
    return not are_all_releases


def _cosignatures_of(commit: StoredEntry, history: LogHistory) -> list[StoredEntry]:
    """Return the note entries that contain cosignatures on a commit.

    This reads the ceremony backward, to avoid loading the many large statements that precede the commit.
    """
    index_key = index_keys.ceremony(commit.entry.ceremony or "")
    later = list(find_backward(history, index_key, after=commit.position))
    return [stored for stored in reversed(later) if stored.entry.ceremony is None]


def bundle_name(ceremony: CeremonyState) -> str:
    """Return the file name under which ``quorumseal verify`` looks for a ceremony's bundle.

    If the same version is approved again, the new bundle has the same name and replaces the old bundle.
    """
    action = ceremony.request.action
    suffix = "" if action is Action.RELEASE else f"@{action}"
    return f"{ceremony.release}{suffix}.quorumseal.json"


def make_status(
    state: LogState, history: LogHistory, prove: Prover, *, at: datetime
) -> tuple[SignedPolicy, Status] | None:
    """Build a status from the newest witnessed status entry, or return None if there is no such entry.

    Returns:
        The policy of that entry, and the status, which the caller must sign with the log's current key.
    """
    status_entry = find_witnessed_status(state, history)
    if status_entry is None:
        return None

    proving = state.cosignatures.proving
    notes = (_entry_at(history, index_keys.COSIGNATURES, cosigned.note) for cosigned in proving)
    adopted = load_policy(history, status_entry.entry.policy)

    # Recent ceremonies get only the space that the policy and the outcomes leave.
    room = min(MAX_RECENT_BYTES, MAX_DOCUMENT_BYTES - adopted.file_bytes - state.outcome_bytes)
    recent = _fit(recent_ceremonies(state, history, at=at), room)

    status = Status(
        signed_at=truncate_to_milliseconds(max(at, state.witness_state.at)),
        outcomes=outcomes_of(state, history, before=status_entry.position),
        entry=status_entry.entry,
        proofs=_build_proofs(status_entry, notes, adopted.policy.log, history, prove),
        recent=tuple(islice(recent, MAX_RECENT_CEREMONIES)),
    )
    return adopted.signed, status


def recent_ceremonies(state: LogState, history: LogHistory, *, at: datetime) -> Iterator[RecentCeremony]:
    """Yield the revocations and active holds after the witnessed status entry (specification rule S3).

    Only ceremonies under the same policy as the status entry are included, because a verifier checks them
    against that policy.
    """
    status = find_witnessed_status(state, history)
    if status is None:
        return

    for stored in history.find(index_keys.revocations(), before=state.size):
        if stored.position <= status.position or stored.entry.policy != status.entry.policy:
            continue

        ceremony_state = load_ceremony(history, stored.entry.ceremony or "")
        until = ceremony_state.ceremony.until
        if until is None or at < until:
            yield RecentCeremony(entries=tuple(logged.entry for logged in ceremony_state.chain))


def _fit(ceremonies: Iterable[RecentCeremony], remaining_bytes: int) -> Iterator[RecentCeremony]:
    for ceremony in ceremonies:
        size = payload_bytes(canonical_json(ceremony.to_json()))
        if size <= remaining_bytes:
            remaining_bytes -= size
            yield ceremony


def _build_proofs(
    logged: StoredEntry, notes: Iterable[StoredEntry], log: LogConfig, history: LogHistory, prove: Prover
) -> tuple[InclusionProof, ...]:
    first = find_first_position(history, log.origin) or 0
    index = logged.position - first

    proofs = []
    for stored in notes:
        cosignature = open_cosignature(stored.entry, log)
        inclusion = tuple(prove(first, index, cosignature.checkpoint.size))
        proofs.append(InclusionProof(index=index, inclusion=inclusion, checkpoint=cosignature.note))
    return tuple(proofs)


def _entry_at(history: LogHistory, index_key: str, position: int) -> StoredEntry:
    return history.find(index_key, newest=1, before=position + 1)[0]
