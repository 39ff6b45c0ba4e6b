# SPDX-License-Identifier: Apache-2.0
"""The one record of a release.  Terminal, pages, notifications and audit packs only draw it."""

from collections.abc import Iterable, Iterator, Mapping, Sequence
from datetime import datetime
from enum import StrEnum
from typing import Final

from quorumseal.frozen import Frozen
from quorumseal.kernel.policy import Action
from quorumseal.record.attachments import AttachmentSet, shown_digests
from quorumseal.record.requests import NamedDigest as NamedDigest
from quorumseal.record.requests import RequestRecord as RequestRecord
from quorumseal.record.requests import SharedFinding, record_requests
from quorumseal.record.severity import Severity
from quorumseal.record.timeline import TimelineEvent, events_of
from quorumseal.rules.attachments import Attachment
from quorumseal.rules.ceremony_state import CeremonyState, EndReason
from quorumseal.rules.log_store import LogHistory
from quorumseal.rules.notes import Report, Unreadable
from quorumseal.rules.pending_approvers import who_could_veto
from quorumseal.rules.renewal import is_from_job, is_resumable, who_can_renew
from quorumseal.rules.state import LogState
from quorumseal.rules.validity import Validity, ValidityResult, standing_of


class ReleaseState(StrEnum):
    """How a release stands."""

    WAITING = "waiting"
    APPROVED = "approved"
    """It waits for a witness."""
    PUBLISHED = "published"
    REJECTED = "rejected"
    EXPIRED = "expired"
    CANCELLED = "cancelled"
    HELD = "held"
    REVOKED = "revoked"
    """Itself, or a key that its approval needs."""
    LAPSED = "lapsed"


class Verdict(Frozen):
    """The first line of every screen."""

    state: ReleaseState
    condition: Validity | None
    """More exactly, once a release has had its quorum."""
    break_glass: bool
    until: datetime | None
    alarms: int
    warnings: int


class PendingAction(StrEnum):
    """What a release may need of somebody, the most pressing last."""

    REPORT = "report"
    RATIFY = "ratify"
    ASK_AGAIN = "ask-again"
    RESUME = "resume"
    RERUN_JOB = "rerun-job"
    WITNESS = "witness"
    VETO = "veto"
    DECIDE = "decide"
    RENEW = "renew"


class NextStep(Frozen):
    """Who should do what; only people who can."""

    who: tuple[str, ...]
    do: PendingAction
    request: str | None = None


class ReleaseRecord(Frozen):
    """Never signed, never stored; ``plain`` of it is what ``--json`` prints."""

    product: str
    version: str
    as_of: datetime
    verdict: Verdict
    main: str
    """The digest of the request that the verdict, the findings and the files are about."""
    requests: tuple[RequestRecord, ...]
    """The oldest first."""
    findings: tuple[SharedFinding, ...]
    timeline: tuple[TimelineEvent, ...]
    files: tuple[NamedDigest, ...]
    evidence: tuple[NamedDigest, ...]
    witnesses: tuple[str, ...]
    next: tuple[NextStep, ...]

    @property
    def is_stopped(self) -> bool:
        """Whether consumers must be told not to take it."""
        return self.verdict.state in (ReleaseState.HELD, ReleaseState.REVOKED)

    def request(self, digest: str) -> RequestRecord:
        return {request.digest: request for request in self.requests}[digest]

    def awaits(self, name: str) -> bool:
        """Whether an open request waits for this signer's decision, or could still be vetoed by them."""
        return any(
            name in step.who and step.do in (PendingAction.DECIDE, PendingAction.VETO) for step in self.next
        )


_STATES: Final = {
    Validity.GOOD: ReleaseState.PUBLISHED,
    Validity.PROVISIONAL: ReleaseState.PUBLISHED,
    Validity.AWAITS_WITNESS: ReleaseState.APPROVED,
    Validity.HELD: ReleaseState.HELD,
    Validity.REVOKED: ReleaseState.REVOKED,
    Validity.REVOKED_KEY: ReleaseState.REVOKED,
    Validity.UNLISTED: ReleaseState.REVOKED,
    Validity.LAPSED: ReleaseState.LAPSED,
    Validity.UNWITNESSED: ReleaseState.EXPIRED,
}
"""Of several commits of one version, the first of these speaks for it."""
_ABORTED: Final = {EndReason.REJECTED: ReleaseState.REJECTED, EndReason.EXPIRED: ReleaseState.EXPIRED}
_MENDED_BY_ASKING: Final = (Validity.REVOKED_KEY, Validity.UNLISTED, Validity.UNWITNESSED)


def digests_to_read(cases: Sequence[CeremonyState]) -> frozenset[str]:
    """Return the attachments that a record shows: reasons, findings and reports, but no evidence."""
    return frozenset(digest for ceremony_state in cases for digest in shown_digests(ceremony_state) if digest)


def make_record(
    cases: Sequence[CeremonyState],
    state: LogState,
    history: LogHistory,
    attachments: Mapping[str, Attachment],
    *,
    at: datetime,
) -> ReleaseRecord:
    """Make the record of one version from all its cases, with the attachments of ``digests_to_read``."""
    attached, by_digest = (
        AttachmentSet(attachments),
        {ceremony_state.request.digest: ceremony_state for ceremony_state in cases},
    )
    released = (
        ceremony_state
        for ceremony_state in cases
        if ceremony_state.is_committed and ceremony_state.request.action.releases
    )
    standings = {
        ceremony_state.request.digest: standing_of(ceremony_state, state, history, at=at)
        for ceremony_state in released
    }
    void = {digest: result.void_keys for digest, result in standings.items()}
    requests = tuple(record_requests(cases, void, state, history, attached, at=at))
    main = _choose_main(requests, standings)
    ceremony_state, validity = by_digest[main.digest], standings.get(main.digest)
    verdict = _judge(main, ceremony_state, validity, at)
    events = (
        event
        for request in requests
        for event in events_of(by_digest[request.digest], request.kind, attached)
    )
    evidence = () if isinstance(ceremony_state.notes, Unreadable) else ceremony_state.notes.evidence
    return ReleaseRecord(
        product=ceremony_state.request.product,
        version=ceremony_state.request.version,
        as_of=at,
        verdict=verdict,
        main=main.digest,
        requests=requests,
        findings=main.findings,
        timeline=tuple(sorted(events, key=lambda event: event.at)),
        files=main.files,
        evidence=tuple(NamedDigest(name=each.name, digest=each.attachment) for each in evidence),
        witnesses=tuple(sorted(ceremony_state.witnessed)),
        next=(
            *_steps_after(ceremony_state, verdict, requests, cases, state),
            *_steps_of_open(requests, by_digest, state),
            *_steps_after_policy_change(requests, cases, state, history, at),
        ),
    )


def _choose_main(requests: Sequence[RequestRecord], standings: Mapping[str, ValidityResult]) -> RequestRecord:
    """What consumers may have comes before what is asked for, so no new request hides a revocation."""

    def rank(request: RequestRecord) -> tuple[bool, int, bool, bool]:
        validity = standings.get(request.digest)
        if validity is None or validity.condition is Validity.UNWITNESSED:
            has_stopped = request.ending is EndReason.COMMITTED and request.action is Action.REVOKE
            return True, not has_stopped, not request.is_open, not request.action.releases
        return False, list(_STATES).index(validity.condition), False, False

    return min(reversed(requests), key=rank)


def _judge(
    main: RequestRecord, ceremony_state: CeremonyState, validity: ValidityResult | None, at: datetime
) -> Verdict:
    state = ReleaseState.WAITING
    ends: datetime | None = main.commits_at or main.deadline
    if validity is not None:
        state, ends = _STATES[validity.condition], validity.until
    elif main.ending is EndReason.COMMITTED:  # it stops a release whose entries were lost with a log
        ends = ceremony_state.ceremony.until
        state = (
            ReleaseState.REVOKED if ends is None else ReleaseState.HELD if at < ends else ReleaseState.EXPIRED
        )
    elif main.ending is not None:
        state, ends = _ABORTED.get(main.ending, ReleaseState.CANCELLED), None
    marks = [shared.finding.mark for shared in main.findings]
    return Verdict(
        state=state,
        condition=validity.condition if validity else None,
        break_glass=main.action is Action.BREAK_GLASS,
        until=ends,
        alarms=marks.count(Severity.CRITICAL),
        warnings=marks.count(Severity.WARNING),
    )


def _steps_after(
    main: CeremonyState,
    verdict: Verdict,
    requests: Sequence[RequestRecord],
    cases: Sequence[CeremonyState],
    state: LogState,
) -> Iterator[NextStep]:
    for ceremony_state in cases:
        if (
            ceremony_state.is_committed
            and ceremony_state.request.action is Action.BREAK_GLASS
            and not ceremony_state.declarations(Report)
        ):
            involved = {
                *ceremony_state.request.requesters,
                *(decision.decision.signer for decision in ceremony_state.ceremony.decisions),
            }
            yield NextStep(
                who=_able(involved, state), do=PendingAction.REPORT, request=ceremony_state.request.digest
            )
    rule = state.policy.find_rule(Action.RELEASE, main.request.product)
    if rule and not any(request.is_open and request.action is Action.RELEASE for request in requests):
        askers = _able(
            (signer.name for signer in state.policy.signers if signer.roles & rule.requesters), state
        )
        if verdict.condition in _MENDED_BY_ASKING:
            yield NextStep(who=askers, do=PendingAction.ASK_AGAIN)
        elif verdict.break_glass and verdict.state in (
            ReleaseState.APPROVED,
            ReleaseState.PUBLISHED,
            ReleaseState.LAPSED,
        ):
            yield NextStep(who=askers, do=PendingAction.RATIFY)
    for waiting in state.cosignatures.commits:
        if waiting.request == main.request.digest and verdict.state is ReleaseState.APPROVED:
            absent = (witness for witness in waiting.witnesses if state.needs_cosignature_from(witness))
            yield NextStep(
                who=tuple(sorted(each.rpartition("/")[2] for each in absent)), do=PendingAction.WITNESS
            )


def _steps_of_open(
    requests: Iterable[RequestRecord], cases: Mapping[str, CeremonyState], state: LogState
) -> Iterator[NextStep]:
    for request in requests:
        if request.commits_at is not None or request.is_in_veto_window:
            holders = who_could_veto(cases[request.digest].ceremony, state.blocked)
            yield NextStep(who=holders, do=PendingAction.VETO, request=request.digest)
        elif request.awaits:
            yield NextStep(who=request.awaits, do=PendingAction.DECIDE, request=request.digest)


def _steps_after_policy_change(
    requests: Sequence[RequestRecord],
    cases: Sequence[CeremonyState],
    state: LogState,
    history: LogHistory,
    at: datetime,
) -> Iterator[NextStep]:
    for request, ceremony_state in zip(requests, cases, strict=True):
        if is_resumable(ceremony_state, cases, state, at=at):
            if is_from_job(ceremony_state):
                yield NextStep(who=(request.requester,), do=PendingAction.RERUN_JOB, request=request.digest)
            else:
                yield NextStep(
                    who=(ceremony_state.request.signer,), do=PendingAction.RESUME, request=request.digest
                )
        elif (
            names := who_can_renew(ceremony_state, cases, request.awaits, state, history)
            if request.awaits
            else ()
        ):
            yield NextStep(who=names, do=PendingAction.RENEW, request=request.digest)


def _able(names: Iterable[str], state: LogState) -> tuple[str, ...]:
    """Return the persons among them who have an agent's key that is not blocked (D1)."""
    wanted = set(names)
    persons = (signer for signer in state.policy.signers if signer.name in wanted and not signer.machine)
    able = (
        signer
        for signer in persons
        if any(not (key.is_passkey or key.id in state.blocked) for key in signer.keys)
    )
    return tuple(sorted(signer.name for signer in able))
