# SPDX-License-Identifier: Apache-2.0
"""Predicts what a proposal would do to unfinished work, so that administrators know before they sign.

This module has no rules of its own. It appends the proposal to a private view of the log, and compares the
duties (see ``quorumseal.record.duties``) before and after that entry.
"""

from collections.abc import Iterable, Iterator, Sequence
from datetime import datetime
from enum import Enum, auto
from typing import Final

from quorumseal.frozen import Frozen, replace
from quorumseal.kernel.entries import Entry, EntryType
from quorumseal.kernel.root_chain import SignedPolicy
from quorumseal.kernel.witness_checks import PolicyEntryBody
from quorumseal.policy.key_and_release_history import PolicyContext
from quorumseal.proofs.strict_json.values import truncate_to_milliseconds
from quorumseal.record.next_steps import NextStep, PendingAction, UnloggedFacts
from quorumseal.record.release_record import ReleaseRecord, ReleaseState, RequestRecord, make_record
from quorumseal.record.unfinished import find_unfinished_versions
from quorumseal.replay import index_keys
from quorumseal.replay.appending import stage_unsigned_policy
from quorumseal.replay.ceremony_state import EndReason, ceremonies_of, load_ceremony
from quorumseal.replay.log_store import LogHistory, MemoryStore, StoredEntry
from quorumseal.rules.proposals import Proposal
from quorumseal.rules.work import has_unfinished_stop

_NEW_RELEASE_REQUESTS: Final = (
    PendingAction.REQUEST_AGAIN,
    PendingAction.REPEAT,
    PendingAction.RERUN_JOB,
    PendingAction.RATIFY,
    PendingAction.ESCALATE_AGAIN,
)
_VALID_STATES: Final = (ReleaseState.APPROVED, ReleaseState.NEEDS_WITNESS, ReleaseState.HELD)
"""The states of a release that verifies now, or will verify without new approvals."""


class Fate(Enum):
    """What a proposal does to one piece of work."""

    INTERRUPTED = auto()
    NEEDS_NEW_REQUEST = auto()
    """The work has no open request, and will have to be continued in another way than before."""
    UNSIGNED = auto()
    """The release key has not signed the release yet, and will refuse its approvals."""
    CANNOT_FINISH = auto()
    ENDED = auto()
    """Nobody will be asked to continue the work."""
    LOSES_SUPPORTER = auto()
    """One person's stop ends, and only that of someone else, who may be a thief, remains."""
    VETO_ENDED = auto()
    STOPS_VERIFYING = auto()
    """The approvals of an emergency are counted again under each new policy, and will no longer suffice."""


class WorkEffect(Frozen):
    """The effect of a proposal on one piece of work. The record and the step are those after the change."""

    fate: Fate
    record: ReleaseRecord
    request: RequestRecord
    step: NextStep | None = None
    owners: tuple[str, ...] = ()
    """The people whose request or veto ends."""
    ends_pause: bool = False
    """Whether this objection ends, and no other one keeps the release from being delivered."""
    interrupted: RequestRecord | None = None
    """The work's open request with the most approvals, as it is before the change."""

    @property
    def lost_approvals(self) -> int:
        return len(self.interrupted.approvals) if self.interrupted else 0


def forecast_work(
    proposal: Proposal, context: PolicyContext, *, unsigned: Iterable[str], at: datetime
) -> list[WorkEffect]:
    """Return one effect for each piece of work that a checked proposal would change.

    ``unsigned`` has each ``PRODUCT@VERSION`` for which the coordinator reports a missing signature.
    """
    reported = set()
    for release in unsigned:
        product, _, version = release.partition("@")
        if context.history.find(index_keys.requests(product, version), newest=1):
            reported.add((product, version))

    future = _assume_adopted(proposal, context, at)
    versions = set(reported)
    for view in context, future:
        versions.update(find_unfinished_versions(view.state, view.history, at=at))

    effects: list[WorkEffect] = []
    for subject in sorted(versions):
        facts = UnloggedFacts(lacks_signature=subject in reported)
        before = _read_record(subject, context, facts, at)
        after = _read_record(subject, future, facts, at)
        ended_stops = _list_unfinished_stops(before) - _list_unfinished_stops(after)
        effects += _compare_validity(before, after)
        effects += _compare_requests(before, after, ended_stops, future)
        effects += _compare_vetoes(before, after, future)
    return effects


def list_interruptions(context: PolicyContext, *, at: datetime) -> list[WorkEffect]:
    """Return the effects that are known before a proposal exists, because any policy ends open requests."""
    open_requests = (ceremony.request for ceremony in context.state.open_ceremonies.values())
    versions = {(request.product, request.version) for request in open_requests}

    effects = []
    for version in sorted(versions):
        record = _read_record(version, context, UnloggedFacts(), at)
        for requests in _group_by_purpose(record.requests):
            if request := _find_interrupted(requests):
                effect = WorkEffect(
                    fate=Fate.INTERRUPTED, record=record, request=request, interrupted=request
                )
                effects.append(effect)
    return effects


class _PrivateView:
    """A log store that keeps added entries in memory, and never changes the history that it extends."""

    def __init__(self, history: LogHistory) -> None:
        self._history = history
        self._added = MemoryStore()

    def add(self, logged: StoredEntry, indexed_under: Iterable[str]) -> None:
        self._added.add(logged, indexed_under)

    def find(
        self, index_key: str, *, newest: int | None = None, before: int | None = None
    ) -> Sequence[StoredEntry]:
        entries = list(self._history.find(index_key, newest=newest, before=before))
        entries += self._added.find(index_key, before=before)
        if newest is None:
            return entries
        return entries[max(0, len(entries) - newest) :]


def _assume_adopted(proposal: Proposal, context: PolicyContext, at: datetime) -> PolicyContext:
    # An envelope cannot be without signatures, so those of the active policy serve as placeholders.
    active = context.state.signed
    roots = active.roots
    if proposal.root_payload is not None:
        roots += (replace(active.policy, payload=proposal.root_payload),)
    signed = SignedPolicy(roots=roots, policy=replace(active.policy, payload=proposal.policy_payload))

    body = PolicyEntryBody(signed=signed, inherited=proposal.inherited).to_json()
    entry = Entry(
        type=EntryType.POLICY, at=truncate_to_milliseconds(at), policy=proposal.policy.digest, body=body
    )

    history = _PrivateView(context.history)
    state = stage_unsigned_policy(context.state, entry).save(history)
    return PolicyContext(state=state, history=history, stored_before=context.stored_before)


def _read_record(
    version: tuple[str, str], view: PolicyContext, facts: UnloggedFacts, at: datetime
) -> ReleaseRecord:
    return make_record(
        ceremonies_of(view.history, *version), view.state, view.history, {}, at=at, facts=facts
    )


def _compare_validity(before: ReleaseRecord, after: ReleaseRecord) -> Iterator[WorkEffect]:
    """Report an emergency that becomes invalid. The proposal's review does this for regular releases."""
    was_valid_emergency = before.verdict.break_glass and before.verdict.state in _VALID_STATES
    if was_valid_emergency and after.verdict.state not in _VALID_STATES:
        yield WorkEffect(fate=Fate.STOPS_VERIFYING, record=after, request=after.request(before.main_request))


def _compare_requests(
    before: ReleaseRecord, after: ReleaseRecord, ended_stops: set[str], future: PolicyContext
) -> Iterator[WorkEffect]:
    for requests in _group_by_purpose(before.requests):
        still_open = [request for request in requests if request.is_open]
        lost = [request for request in requests if request.digest in ended_stops]
        interrupted = _find_interrupted(requests)
        old_step = _find_continuation(before, requests)
        step = _find_continuation(after, requests)

        if step is None:
            pending = [*still_open, *lost]
            if old_step is not None:
                pending.append(before.request(old_step.request or ""))
            yield from _describe_end(pending, after, future, interrupted)
            continue

        if still_open or not _is_same_task(old_step, step):
            yield from _describe_continuation(step, after, interrupted)
        if lost:
            owners = tuple(sorted({request.requester for request in lost}))
            yield WorkEffect(fate=Fate.LOSES_SUPPORTER, record=after, request=lost[0], owners=owners)


def _group_by_purpose(requests: Iterable[RequestRecord]) -> list[list[RequestRecord]]:
    """Group the requests that ask for the same thing, such as those of each supporter of a revocation."""
    groups: dict[object, list[RequestRecord]] = {}
    for request in requests:
        groups.setdefault((request.action, frozenset(request.files)), []).append(request)
    return list(groups.values())


def _find_interrupted(requests: Iterable[RequestRecord]) -> RequestRecord | None:
    still_open = (request for request in requests if request.is_open)
    return max(still_open, key=lambda request: len(request.approvals), default=None)


def _find_continuation(record: ReleaseRecord, requests: Sequence[RequestRecord]) -> NextStep | None:
    """Return the most urgent step that repeats one of these requests, or says why nobody can."""
    digests = {request.digest for request in requests}
    is_release = requests[0].action.releases
    repetitions = _NEW_RELEASE_REQUESTS if is_release else (PendingAction.HOLD, PendingAction.REVOKE)
    actions = (*repetitions, PendingAction.WAIT, PendingAction.CANNOT_FINISH)

    for step in reversed(record.next_steps):
        if step.request in digests and step.action in actions and not step.is_optional:
            return step
    return None


def _is_same_task(old: NextStep | None, new: NextStep) -> bool:
    return old is not None and old.action is new.action and old.needs_files == new.needs_files


def _describe_continuation(
    step: NextStep, after: ReleaseRecord, interrupted: RequestRecord | None
) -> Iterator[WorkEffect]:
    request = after.request(step.request or "")
    if step.action is PendingAction.CANNOT_FINISH:
        fate = Fate.CANNOT_FINISH
    elif interrupted:
        fate = Fate.INTERRUPTED
    elif request.end_reason is not EndReason.COMMITTED or after.verdict.ratify_by:
        fate = Fate.NEEDS_NEW_REQUEST
    elif after.verdict.state is ReleaseState.APPROVED:
        fate = Fate.UNSIGNED
    else:
        return  # A release that becomes invalid has a warning of its own.
    yield WorkEffect(fate=fate, record=after, request=request, step=step, interrupted=interrupted)


def _describe_end(
    pending: Sequence[RequestRecord],
    after: ReleaseRecord,
    future: PolicyContext,
    interrupted: RequestRecord | None,
) -> Iterator[WorkEffect]:
    ended = [request for request in pending if request.end_reason is not EndReason.COMMITTED]
    if not ended:
        return

    owners: set[str] = set()
    for request in ended:
        owners |= load_ceremony(future.history, request.digest).request.requesters

    ends_pause = not ended[0].action.releases and not _stays_paused(after, future)
    yield WorkEffect(
        fate=Fate.ENDED,
        record=after,
        request=ended[0],
        owners=tuple(sorted(owners)),
        ends_pause=ends_pause,
        interrupted=interrupted,
    )


def _list_unfinished_stops(record: ReleaseRecord) -> set[str]:
    stops = (request for request in record.requests if not request.action.releases)
    return {stop.digest for stop in stops if stop.is_open or stop.is_unfinished}


def _compare_vetoes(
    before: ReleaseRecord, after: ReleaseRecord, future: PolicyContext
) -> Iterator[WorkEffect]:
    main = before.request(before.main_request)
    remaining = after.request(main.digest).vetoed_by
    owners = tuple(name for name in main.vetoed_by if name not in remaining)

    if owners and after.verdict.state is not ReleaseState.REVOKED:
        ends_pause = not _stays_paused(after, future)
        yield WorkEffect(
            fate=Fate.VETO_ENDED, record=after, request=main, owners=owners, ends_pause=ends_pause
        )


def _stays_paused(after: ReleaseRecord, future: PolicyContext) -> bool:
    if after.is_stopped or after.late_vetoers:
        return True

    release = load_ceremony(future.history, after.main_request).request
    return has_unfinished_stop(release, future.state, future.history, at=after.as_of)
