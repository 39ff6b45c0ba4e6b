# SPDX-License-Identifier: Apache-2.0
"""What is published follows from the log alone, since cosignatures stand in it as notes."""

from collections.abc import Callable, Iterable, Iterator, Sequence
from datetime import datetime
from functools import cache, partial
from itertools import islice
from typing import Final, TypeAlias

from quorumseal.errors import require
from quorumseal.kernel.documents import MAX_CLOCK_SKEW
from quorumseal.kernel.log_proofs import InclusionProof
from quorumseal.kernel.policy import Action, LogConfig
from quorumseal.kernel.root_chain import SignedPolicy
from quorumseal.kernel.statements import MAX_OPEN_TIME
from quorumseal.kernel.status import MAX_RECENT_CEREMONIES, RecentCeremony, Status
from quorumseal.kernel.verifier import Bundle
from quorumseal.proofs.strict_json.values import truncate_to_milliseconds
from quorumseal.rules import index_keys
from quorumseal.rules.ceremony_state import CeremonyState, load_case
from quorumseal.rules.cosignatures import open_sighting
from quorumseal.rules.log_store import LogHistory, StoredEntry
from quorumseal.rules.policies import find_first_position, load_policy
from quorumseal.rules.state import LogState, find_witnessed_status, outcomes_of

MAX_RECENT_BYTES: Final = 2 << 20
"""A status file that is too large to be read would revoke nothing."""

Prover: TypeAlias = Callable[[int, int, int], Sequence[bytes]]
"""From the position of a log's first entry, an index and a size to the path of inclusion."""


def make_bundle(ceremony_state: CeremonyState, history: LogHistory, prove: Prover) -> Bundle:
    """Return the bundle of a witnessed case."""
    require(ceremony_state.is_witnessed, "release.unwitnessed", release=ceremony_state.release)
    policy = ceremony_state.ceremony.policy
    return Bundle(
        signed=load_policy(history, policy.digest).signed,
        entries=tuple(stored.entry for stored in ceremony_state.chain),
        proofs=_prove(
            ceremony_state.chain[-1],
            _cosignatures_of(ceremony_state.chain[-1], history),
            policy.log,
            history,
            prove,
        ),
    )


def witnessed_since(history: LogHistory, position: int) -> list[CeremonyState]:
    """Return the cases that got their bundle at a position or later, in the order of their commits."""
    cases: list[CeremonyState] = []
    earlier = history.find(index_keys.COSIGNATURES, newest=1, before=position)
    before, policy_of = None, cache(partial(load_policy, history))
    while commits := history.find(index_keys.COMMITS, newest=1, before=before):
        commit = commits[0].entry
        if earlier and commit.at + MAX_OPEN_TIME + MAX_CLOCK_SKEW < earlier[0].entry.at:
            break  # its request had expired
        adopted, before = policy_of(commit.policy), commits[0].position
        notes = _cosignatures_of(commits[0], history)
        if len(notes) < adopted.policy.log.threshold:
            continue
        if notes[-1].position >= position:
            cases.append(load_case(history, commit.ceremony or ""))
        else:
            # Its witnesses saw all earlier commits.  Those of another policy may have needed others.
            before = adopted.position
    return cases[::-1]


def changes_publication(before: LogState, after: LogState) -> bool:
    """Decisions do not, nor does a release before its witnesses; a revocation is published at once (S3)."""
    old, new = before.cosignatures, after.cosignatures
    if before.policy.digest != after.policy.digest or old.proving != new.proving:
        return True
    kept, added = new.commits[: len(old.commits)], new.commits[len(old.commits) :]
    cases = (before.open_ceremonies.get(commit.request) for commit in added)
    return kept != old.commits or not all(
        ceremony_state and ceremony_state.request.action.releases for ceremony_state in cases
    )


def _cosignatures_of(commit: StoredEntry, history: LogHistory) -> list[StoredEntry]:
    """Read from the end: the statements before a commit are many, and large."""
    label, later = index_keys.ceremony(commit.entry.ceremony or ""), list[StoredEntry]()
    (found,) = history.find(label, newest=1)
    while found.position > commit.position:
        later.append(found)
        (found,) = history.find(label, newest=1, before=found.position)
    return [stored for stored in reversed(later) if stored.entry.ceremony is None]


def bundle_name(ceremony_state: CeremonyState) -> str:
    """Return the name under which ``verify`` finds it.  A later release of the version takes its place."""
    action = ceremony_state.request.action
    return f"{ceremony_state.release}{'' if action is Action.RELEASE else f'@{action}'}.quorumseal.json"


def make_status(
    state: LogState, history: LogHistory, prove: Prover, *, at: datetime
) -> tuple[SignedPolicy, Status] | None:
    """Return the newest status that witnesses have seen, for the log's present key to sign."""
    if (logged := find_witnessed_status(state, history)) is None:
        return None
    notes = (
        _entry_at(history, index_keys.COSIGNATURES, cosigned_status.note)
        for cosigned_status in state.cosignatures.proving
    )
    adopted = load_policy(history, logged.entry.policy)
    status = Status(
        signed_at=truncate_to_milliseconds(max(at, state.witness_state.at)),
        outcomes=outcomes_of(state, history, before=logged.position),
        entry=logged.entry,
        proofs=_prove(logged, notes, adopted.policy.log, history, prove),
        recent=tuple(islice(_recent(logged, state, history, at), MAX_RECENT_CEREMONIES)),
    )
    return adopted.signed, status


def _recent(
    status: StoredEntry, state: LogState, history: LogHistory, at: datetime
) -> Iterator[RecentCeremony]:
    """S3.  Yield the revocations and running holds after a status entry, which its policy can judge."""
    room = MAX_RECENT_BYTES
    for stored in history.find(index_keys.revocations(), before=state.size):
        if stored.position > status.position and stored.entry.policy == status.entry.policy:
            ceremony_state = load_case(history, stored.entry.ceremony or "")
            size, until = (
                sum(len(logged.entry.data) for logged in ceremony_state.chain),
                ceremony_state.ceremony.until,
            )
            if size <= room and (until is None or at < until):
                room -= size
                yield RecentCeremony(entries=tuple(logged.entry for logged in ceremony_state.chain))


def _prove(
    logged: StoredEntry, notes: Iterable[StoredEntry], log: LogConfig, history: LogHistory, prove: Prover
) -> tuple[InclusionProof, ...]:
    first = find_first_position(history, log.origin) or 0
    index = logged.position - first
    sightings = (open_sighting(stored.entry, log) for stored in notes)
    return tuple(
        InclusionProof(
            index=index,
            inclusion=tuple(prove(first, index, cosignature.checkpoint.size)),
            checkpoint=cosignature.note,
        )
        for cosignature in sightings
    )


def _entry_at(history: LogHistory, label: str, position: int) -> StoredEntry:
    return history.find(label, newest=1, before=position + 1)[0]
