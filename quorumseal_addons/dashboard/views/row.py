# SPDX-License-Identifier: Apache-2.0
"""One release in a list.  It is small: an audit pack keeps one for each release of its period."""

from datetime import datetime, timedelta
from typing import Final

from quorumseal.frozen import Frozen
from quorumseal.kernel.policy import Action
from quorumseal.record.findings import Finding
from quorumseal.record.record import PendingAction, ReleaseRecord, ReleaseState, RequestRecord
from quorumseal.record.severity import Severity
from quorumseal.rules.ceremony_state import EndReason


class Badge(Frozen, kw_only=False):
    """A state in a word, with the name of its symbol."""

    symbol: str
    word: str


_BADGES: Final = {
    ReleaseState.WAITING: Badge("waiting", "Waiting"),
    ReleaseState.APPROVED: Badge("waiting", "Approved"),
    ReleaseState.PUBLISHED: Badge("out", "Published"),
    ReleaseState.REJECTED: Badge("ended", "Rejected"),
    ReleaseState.EXPIRED: Badge("ended", "Expired"),
    ReleaseState.CANCELLED: Badge("ended", "Cancelled"),
    ReleaseState.HELD: Badge("stop", "Held"),
    ReleaseState.REVOKED: Badge("stop", "Revoked"),
    ReleaseState.LAPSED: Badge("stop", "Lapsed"),
}
_BREAK_GLASS: Final = Badge("glass", "Break-glass")
_OWED: Final = {
    PendingAction.REPORT: "to report",
    PendingAction.RATIFY: "to ask again",
    PendingAction.ASK_AGAIN: "to ask again",
    PendingAction.RESUME: "to resume it",
    PendingAction.RERUN_JOB: "to rerun the CI job",
}


class ReleaseRow(Frozen):
    """A version belongs to the day of its first approval; without one, to that of its first request."""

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
    """From the request to its first approval; None without one."""
    by_break_glass: bool
    """Also if it has been ratified since."""
    is_provisional: bool
    is_stopped: bool
    has_ended: bool
    is_warned: bool
    has_exception: bool


class WaitingRow(Frozen):
    """A request that is open, or something else that a release needs of somebody."""

    release: ReleaseRow
    awaits: tuple[str, ...]
    task: str
    """Empty for a decision."""
    until: datetime | None


def badge_of(record: ReleaseRecord) -> Badge:
    verdict = record.verdict
    is_alive = verdict.state in (ReleaseState.WAITING, ReleaseState.APPROVED, ReleaseState.PUBLISHED)
    return _BREAK_GLASS if verdict.break_glass and is_alive else _BADGES[verdict.state]


def is_routine(finding: Finding) -> bool:
    """Every review says that no program judged the code, so a list says something else if it can."""
    return (finding.code, finding.mark) == ("not-judged", Severity.UNKNOWN)


def signers_of(request: RequestRecord) -> tuple[str, ...]:
    return tuple(sorted(approval.who for role in request.seats for approval in role.signed))


def row_of(record: ReleaseRecord, about: RequestRecord | None = None) -> ReleaseRow:
    """Findings and approvals are those of the main request, unless another is named."""
    request, verdict = about or record.request(record.main), record.verdict
    released = (
        request
        for request in record.requests
        if request.action.releases and request.ending is EndReason.COMMITTED
    )
    first = next(released, None)
    found = [shared.finding for shared in request.findings]
    warnings = sum(each.is_warning for each in found)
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
    """Return a row for each open request; without any, one for the most pressing thing that is owed."""
    rows = []
    for request in (request for request in record.requests if request.is_open):
        ends = [request.commits_at or request.deadline]
        if request.ratifies and record.verdict.until and record.verdict.state is not ReleaseState.WAITING:
            ends.append(record.verdict.until)
        task = "a veto, if any" if request.commits_at else ""
        rows.append(
            WaitingRow(release=row_of(record, request), awaits=request.awaits, task=task, until=min(ends))
        )
    if rows or not record.next:
        return rows
    step = max(record.next, key=lambda step: list(PendingAction).index(step.do))
    until = None if step.do is PendingAction.REPORT else record.verdict.until
    task = _OWED.get(step.do, "to witness")
    return [WaitingRow(release=row_of(record), awaits=step.who, task=task, until=until)]
