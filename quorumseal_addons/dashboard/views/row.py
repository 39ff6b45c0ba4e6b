# SPDX-License-Identifier: Apache-2.0
"""Summarizes a release as a row in a list. Rows are small, because an audit keeps all of them in memory."""

from datetime import datetime, timedelta
from typing import Final

from quorumseal.frozen import Frozen
from quorumseal.kernel.policy import Action
from quorumseal.record.findings import Finding
from quorumseal.record.record import PendingAction, ReleaseRecord, ReleaseState, RequestRecord
from quorumseal.record.severity import Severity
from quorumseal.rules.ceremony_state import EndReason


class Badge(Frozen, kw_only=False):
    """A short status label, and the name of the icon that is shown with it."""

    symbol: str
    label: str


_BADGES: Final = {
    ReleaseState.WAITING: Badge("waiting", "Waiting"),
    ReleaseState.APPROVED: Badge("waiting", "Needs witness"),
    ReleaseState.PUBLISHED: Badge("out", "Approved"),
    ReleaseState.REJECTED: Badge("ended", "Rejected"),
    ReleaseState.EXPIRED: Badge("ended", "Expired"),
    ReleaseState.CANCELLED: Badge("ended", "Canceled"),
    ReleaseState.HELD: Badge("stop", "On hold"),
    ReleaseState.REVOKED: Badge("stop", "Revoked"),
    ReleaseState.LAPSED: Badge("stop", "No longer valid"),
}
_BREAK_GLASS: Final = Badge("glass", "Break-glass")
_PENDING_ACTION_TEXTS: Final = {
    PendingAction.REPORT: "to submit the incident report",
    PendingAction.RATIFY: "to request ratification",
    PendingAction.ASK_AGAIN: "to request approval again",
    PendingAction.RESUME: "to resume the request",
    PendingAction.RERUN_JOB: "to rerun the CI job",
}


class ReleaseRow(Frozen):
    """The summary of one version of a product.

    ``at`` is the time when the version was first approved, or first requested if it was never approved.
    """

    product: str
    version: str
    first_request: str
    badge: Badge
    worst: Finding | None
    more_warnings: int
    signed: tuple[str, ...]
    needed: int
    rejected_by: tuple[str, ...]
    at: datetime
    took: timedelta | None
    """The time from the request until it was approved, or None if the version was never approved."""
    by_break_glass: bool
    """Whether the version was first approved as a break-glass release, even if it was ratified later."""
    is_provisional: bool
    is_stopped: bool
    has_ended: bool
    is_warned: bool
    has_exception: bool


class WaitingRow(Frozen):
    """An open request, or another pending action for a release, and the people who must act."""

    release: ReleaseRow
    awaits: tuple[str, ...]
    task: str
    """A phrase that describes the pending action. It is empty if the request is waiting for approvals."""
    until: datetime | None


def badge_of(record: ReleaseRecord) -> Badge:
    """Return the status badge of a release."""
    verdict = record.verdict
    is_alive = verdict.state in (ReleaseState.WAITING, ReleaseState.APPROVED, ReleaseState.PUBLISHED)
    return _BREAK_GLASS if verdict.break_glass and is_alive else _BADGES[verdict.state]


def is_routine(finding: Finding) -> bool:
    """Return whether this is the standard disclaimer that Quorumseal does not assess the code's safety."""
    return (finding.code, finding.mark) == ("not-judged", Severity.UNKNOWN)


def signers_of(request: RequestRecord) -> tuple[str, ...]:
    """Return the sorted names of the signers whose approvals count toward a request."""
    return tuple(sorted(approval.who for role in request.seats for approval in role.signed))


def row_of(record: ReleaseRecord, about: RequestRecord | None = None) -> ReleaseRow:
    """Summarize a release, with the findings and approvals of ``about``, or else of its main request."""
    request, verdict = about or record.request(record.main), record.verdict
    released = (
        request
        for request in record.requests
        if request.action.releases and request.ending is EndReason.COMMITTED
    )
    first = next(released, None)
    found = [shared.finding for shared in request.findings]
    warnings = sum(finding.is_warning for finding in found)
    stops = about is not None and not request.action.releases
    return ReleaseRow(
        product=record.product,
        version=record.version,
        first_request=record.requests[0].digest,
        badge=Badge("stop", request.kind.capitalize()) if stops else badge_of(record),
        worst=min(
            found, key=lambda finding: (is_routine(finding), finding.mark is Severity.CLAIM), default=None
        ),
        more_warnings=max(warnings - 1, 0),
        signed=signers_of(request),
        needed=sum(role.needs for role in request.seats),
        rejected_by=request.ended_by if request.ending is EndReason.REJECTED else (),
        at=first.ended_at if first and first.ended_at else record.requests[0].asked_at,
        took=first.ended_at - first.asked_at if first and first.ended_at else None,
        by_break_glass=first is not None and first.action is Action.BREAK_GLASS,
        is_provisional=verdict.break_glass,
        is_stopped=record.is_stopped,
        has_ended=verdict.state is not ReleaseState.WAITING,
        is_warned=warnings > 0,
        has_exception=bool(request.waivers or request.lifts),
    )


def waiting_rows(record: ReleaseRecord) -> list[WaitingRow]:
    """Return a row for each open request or, if there is none, for the most urgent pending action."""
    rows = []
    for request in (request for request in record.requests if request.is_open):
        ends = [request.commits_at or request.deadline]
        if request.ratifies and record.verdict.until and record.verdict.state is not ReleaseState.WAITING:
            ends.append(record.verdict.until)
        task = "to veto, if they object" if request.commits_at else ""
        rows.append(
            WaitingRow(release=row_of(record, request), awaits=request.awaits, task=task, until=min(ends))
        )
    if rows or not record.next:
        return rows
    step = max(record.next, key=lambda step: list(PendingAction).index(step.do))
    until = None if step.do is PendingAction.REPORT else record.verdict.until
    task = _PENDING_ACTION_TEXTS.get(step.do, "to cosign the log")
    return [WaitingRow(release=row_of(record), awaits=step.who, task=task, until=until)]
