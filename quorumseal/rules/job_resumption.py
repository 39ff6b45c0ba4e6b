# SPDX-License-Identifier: Apache-2.0
"""Rules for resuming a CI job's request after a policy change.

A new policy ends every open request. A person then repeats their request, but a job has no key and has
usually finished. The coordinator therefore *resumes* its request, by signing it again under the new policy.
The approvals start over.

A resumed request carries a token that was valid only at the time of the first request. These rules prevent a
coordinator from using that token for other files, for a later expiry, or for a release that was canceled,
vetoed, or already committed.

``tests/rules/test_escalation.py`` tests that a request cannot be resumed after its emergency was vetoed.
"""

from collections.abc import Iterator, Sequence
from datetime import datetime

from quorumseal.frozen import replace
from quorumseal.kernel.policy import Action, Policy
from quorumseal.kernel.statements import Request
from quorumseal.replay.ceremony_state import CeremonyState, ceremonies_of, requester_keys
from quorumseal.replay.log_state import LogState
from quorumseal.replay.log_store import LogHistory
from quorumseal.rules.work import is_from_job, list_interrupted_work
from quorumseal.statements.notes import RequestNotes, require_readable


def draft_resumed_request(ceremony: CeremonyState, policy: str, *, at: datetime) -> Request:
    """Return an interrupted request with a new policy and date, and with its deadline as last extended."""
    notes = replace(require_readable(ceremony.notes), deadline=ceremony.deadline)
    return replace(ceremony.request, policy=policy, signed_at=at, notes=notes.to_json())


def list_resumable(state: LogState, history: LogHistory, *, at: datetime) -> Iterator[CeremonyState]:
    """Yield the interrupted requests of CI jobs that can be resumed under the active policy."""
    for work in list_interrupted_work(state, history, at=at):
        ceremonies = ceremonies_of(history, work.request.product, work.request.version)
        if is_resumable(work, ceremonies, state.policy):
            yield work


def is_resumable(work: CeremonyState, ceremonies: Sequence[CeremonyState], policy: Policy) -> bool:
    """Return whether the coordinator can resume some unfinished work, given all requests for its version."""
    if not (is_from_job(work) and _may_be_repeated(work) and _keeps_requester_keys(work, policy)):
        return False
    return any(other.request == work.request for other in _since_last_end(ceremonies))


def find_predecessors(ceremony: CeremonyState, ceremonies: Sequence[CeremonyState]) -> list[CeremonyState]:
    """Return the unbroken sequence of interrupted requests that a request resumes, oldest first."""
    attempts = _attempts(ceremony, _since_last_end(ceremonies))
    if not attempts:
        return []

    newest = attempts.pop()
    if newest.request != ceremony.request:
        return []

    sequence = [ceremony]
    while attempts and _resumes(sequence[0], attempts[-1]):
        sequence.insert(0, attempts.pop())
    return sequence[:-1]


def first_requested_at(ceremony: CeremonyState, ceremonies: Sequence[CeremonyState]) -> datetime:
    """Return when a request was first logged, before any resumption. A CI job's token must be valid then."""
    predecessors = find_predecessors(ceremony, ceremonies)
    first = predecessors[0] if predecessors else ceremony
    return first.chain[0].entry.at


def _may_be_repeated(ceremony: CeremonyState) -> bool:
    """Return whether a request is of a kind that can be resumed.

    Break-glass releases and holds are excluded. Their duration starts at the date of the request, so resuming
    the request would extend it.
    """
    is_readable = isinstance(ceremony.notes, RequestNotes)
    is_excluded = ceremony.request.action.is_temporary or ceremony.has_rejection
    return ceremony.is_interrupted and is_readable and not is_excluded


def _resumes(new: CeremonyState, old: CeremonyState) -> bool:
    """Return whether ``new`` is an exact resumption of ``old``, signed by the same key.

    A new log may have lost a veto or a commit from the old log, so a request from the old log cannot be
    carried over to a policy in the new log.
    """
    if not _may_be_repeated(old) or old.policy.log.origin != new.policy.log.origin:
        return False

    has_same_key = old.ceremony.request_key == new.ceremony.request_key
    if not has_same_key or not _keeps_requester_keys(old, new.policy):
        return False

    expected = draft_resumed_request(old, new.request.policy, at=new.request.signed_at)
    return replace(expected, digest=new.request.digest) == new.request


def _keeps_requester_keys(ceremony: CeremonyState, policy: Policy) -> bool:
    """Return whether a later policy still lists, and does not revoke, the keys of a request's requesters.

    Otherwise, the policy that replaces a stolen key would revive the CI job that the thief had started.
    """
    requesters = (signer for signer in policy.signers if signer.name in ceremony.request.requesters)
    listed = {key for signer in requesters for key in signer.keys}
    trusted = {key.id for key in listed} - {key.id for key in policy.revoked_keys}
    return ceremony.ceremony.request_key in listed and requester_keys(ceremony.ceremony) <= trusted


def _since_last_end(ceremonies: Sequence[CeremonyState]) -> Sequence[CeremonyState]:
    """Return the ceremonies that follow the last ceremony to be committed or aborted.

    A commit or abort uses up the tokens of all earlier requests for the version. An
    emergency counts only if somebody objected to it, because its regular request still has to ratify it.
    A hold or revocation never counts, because verifiers enforce it whichever request is approved.
    """

    def is_end(ceremony: CeremonyState) -> bool:
        if not ceremony.request.action.releases:
            return False
        if ceremony.request.action is Action.BREAK_GLASS:
            return bool(ceremony.objectors)
        return bool(ceremony.ending) and not ceremony.is_interrupted

    ended = (index for index, ceremony in enumerate(ceremonies) if is_end(ceremony))
    return ceremonies[max(ended, default=-1) + 1 :]


def _attempts(ceremony: CeremonyState, ceremonies: Sequence[CeremonyState]) -> list[CeremonyState]:
    """Return the ceremonies that have the same requester and the same action as ``ceremony``."""

    def purpose(request: Request) -> object:
        return request.signer, request.on_behalf_of, request.action

    return [other for other in ceremonies if purpose(other.request) == purpose(ceremony.request)]
