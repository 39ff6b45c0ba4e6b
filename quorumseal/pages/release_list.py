# SPDX-License-Identifier: Apache-2.0
"""Prepares a list of releases: a row for each release, and the statistics and the bar chart above the list.

Rows are small, because an audit keeps all of them in memory.
"""

from collections.abc import Sequence
from datetime import datetime, timedelta
from math import ceil
from statistics import median
from typing import Final

from quorumseal.frozen import Frozen
from quorumseal.kernel.policy import Action
from quorumseal.record.finding_types import Finding, git_commits
from quorumseal.record.release_record import PendingAction, ReleaseRecord, ReleaseState, RequestRecord
from quorumseal.record.severity import Severity
from quorumseal.replay.ceremony_state import EndReason
from quorumseal.terminal.delivery_text import delivery_summary


class Badge(Frozen, kw_only=False):
    """A short status label, and the name of the icon that is shown with it."""

    symbol: str
    label: str


_BADGES: Final = {
    ReleaseState.WAITING: Badge("waiting", "Waiting"),
    ReleaseState.NEEDS_WITNESS: Badge("waiting", "Needs witness"),
    ReleaseState.APPROVED: Badge("out", "Approved"),
    ReleaseState.REJECTED: Badge("ended", "Rejected"),
    ReleaseState.EXPIRED: Badge("ended", "Expired"),
    ReleaseState.CANCELED: Badge("ended", "Canceled"),
    ReleaseState.HELD: Badge("stop", "On hold"),
    ReleaseState.REVOKED: Badge("stop", "Revoked"),
    ReleaseState.LAPSED: Badge("stop", "No longer valid"),
}
_BREAK_GLASS: Final = Badge("glass", "Break-glass")
_PENDING_ACTION_TEXTS: Final = {
    PendingAction.REPORT: "to submit the incident report",
    PendingAction.RATIFY: "to request ratification",
    PendingAction.ESCALATE_AGAIN: "to request the emergency release again",
    PendingAction.PUBLISH: "to publish it",
    PendingAction.REQUEST_AGAIN: "to request approval again",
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
    delivery: str
    worst: Finding | None
    more_warnings: int
    git_commits: tuple[str, ...]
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
    """A phrase that describes the pending action, or an empty string if the request is waiting for approvals.
    """
    until: datetime | None


def badge_of(record: ReleaseRecord) -> Badge:
    """Return the status badge of a release."""
    verdict = record.verdict
    is_alive = verdict.state in (ReleaseState.WAITING, ReleaseState.NEEDS_WITNESS, ReleaseState.APPROVED)
    return _BREAK_GLASS if verdict.break_glass and is_alive else _BADGES[verdict.state]


def _badge_of_open_request(request: RequestRecord, record: ReleaseRecord) -> Badge:
    if not request.action.releases:
        return Badge("stop", request.kind.capitalize())
    if request.action is Action.BREAK_GLASS:
        return _BREAK_GLASS
    is_waiting = record.verdict.state is ReleaseState.WAITING
    return _BADGES[ReleaseState.WAITING] if is_waiting else badge_of(record)


def is_routine(finding: Finding) -> bool:
    """Return whether this is the standard disclaimer that Quorumseal does not assess the code's safety."""
    return (finding.code, finding.severity) == ("not-judged", Severity.UNKNOWN)


def signers_of(request: RequestRecord) -> tuple[str, ...]:
    """Return the sorted names of the signers whose approvals count toward a request."""
    return tuple(sorted(approval.signer for approval in request.approvals))


def row_of(record: ReleaseRecord, about: RequestRecord | None = None) -> ReleaseRow:
    """Summarize a release, with the findings and approvals of ``about``, or else of its main request."""
    request, verdict = about or record.request(record.main_request), record.verdict
    committed = (request for request in record.requests if request.end_reason is EndReason.COMMITTED)
    released = (request for request in committed if request.action.releases)
    first = next(released, None)
    found = [shared.finding for shared in request.findings]
    warnings = sum(finding.is_warning for finding in found)
    return ReleaseRow(
        product=record.product,
        version=record.version,
        first_request=record.requests[0].digest,
        badge=_badge_of_open_request(about, record) if about else badge_of(record),
        delivery=delivery_summary(record),
        worst=min(
            found, key=lambda finding: (is_routine(finding), finding.severity is Severity.CLAIM), default=None
        ),
        more_warnings=max(warnings - 1, 0),
        git_commits=git_commits(found),
        signed=signers_of(request),
        needed=sum(role.threshold for role in request.roles),
        rejected_by=request.ended_by if request.end_reason is EndReason.REJECTED else (),
        at=first.ended_at if first and first.ended_at else record.requests[0].requested_at,
        took=first.ended_at - first.requested_at if first and first.ended_at else None,
        by_break_glass=first is not None and first.action is Action.BREAK_GLASS,
        is_provisional=verdict.break_glass,
        is_stopped=record.is_stopped,
        has_ended=verdict.state is not ReleaseState.WAITING,
        is_warned=warnings > 0,
        has_exception=bool(request.waivers or request.lifted_entries),
    )


def waiting_rows(record: ReleaseRecord) -> list[WaitingRow]:
    """Return a row for each open request or, if there is none, for the most urgent pending action.

    An emergency and the regular request that it escalates share one row.
    """
    rows = []
    for request in record.open_requests:
        task = (
            "the end of the veto window"
            if request.veto_deadline
            else "to ratify it"
            if request.ratifies
            else ""
        )
        # An emergency needs its approvals now, however long its request stays open.
        deadline = record.as_of if request.action is Action.BREAK_GLASS else request.deadline
        row, due = row_of(record, request), request.veto_deadline or deadline
        rows.append(WaitingRow(release=row, awaits=request.pending_approvers, task=task, until=due))
    if rows or not record.next_steps:
        return rows
    step = max(record.next_steps, key=lambda step: list(PendingAction).index(step.action))
    until = None if step.action is PendingAction.REPORT else record.verdict.until
    task = _PENDING_ACTION_TEXTS.get(step.action, "to cosign the log")
    return [WaitingRow(release=row_of(record), awaits=step.signers, task=task, until=until)]


MAX_BARS: Final = 48
_MAX_LABELS: Final = 6
_FLOOR, _HEIGHT, _LOWEST = 104, 96, 2
"""Heights are in pixels. Widths are percentages, so the chart fits a phone without shrinking its labels."""
_MIDLINE_MINUTES: Final = (1, 2, 5, 10, 15, 30, 60, 120, 240, 360, 720, 1440)
"""The values, in minutes, that the middle grid line can have. Larger values are rounded up to whole days."""


class ChartBar(Frozen):
    """The position and size of the bar for one release."""

    row: ReleaseRow
    middle: float
    width: float
    top: float
    height: float
    has_label: bool


class Chart(Frozen):
    """A bar chart of the time that each release took to be approved, oldest release first."""

    bars: tuple[ChartBar, ...]
    lines: tuple[tuple[float, timedelta], ...]
    median_at: float | None


class Totals(Frozen):
    """The statistics for all releases in a period."""

    ended: int
    released: int
    warned: int
    break_glass: int
    unratified: int
    stopped: int
    median: timedelta | None
    """The median time to approval, excluding break-glass releases."""
    chart: Chart | None


def add_up(rows: Sequence[ReleaseRow]) -> Totals:
    """Compute the statistics and the chart for a list of releases."""
    released = sorted((row for row in rows if row.took is not None), key=lambda row: row.at)
    regular = [_minutes(row) for row in released if not row.by_break_glass]
    middle = median(regular) if regular else None
    return Totals(
        ended=sum(row.has_ended for row in rows),
        released=len(released),
        warned=sum(row.is_warned for row in released),
        break_glass=len(released) - len(regular),
        unratified=sum(row.is_provisional for row in released),
        stopped=sum(row.is_stopped for row in released),
        median=None if middle is None else timedelta(minutes=middle),
        chart=_draw(released[-MAX_BARS:], middle) if released else None,
    )


def _minutes(row: ReleaseRow) -> float:
    return (row.took or timedelta()) / timedelta(minutes=1)


def _draw(rows: Sequence[ReleaseRow], middle: float | None) -> Chart:
    longest = max(middle or 0, *map(_minutes, rows))
    half = next((value for value in _MIDLINE_MINUTES if 2 * value >= longest), 1440 * ceil(longest / 2880))
    slot, every = 100 / len(rows), ceil(len(rows) / _MAX_LABELS)

    def height(minutes: float) -> float:
        return _HEIGHT * minutes / (2 * half)

    def bar(number: int, row: ReleaseRow) -> ChartBar:
        high = max(height(_minutes(row)), _LOWEST)
        return ChartBar(
            row=row,
            middle=(number + 0.5) * slot,
            width=min(slot * 0.6, 5),
            top=_FLOOR - high,
            height=high,
            has_label=number % every == 0,
        )

    return Chart(
        bars=tuple(bar(number, row) for number, row in enumerate(rows)),
        lines=tuple((_FLOOR - height(value), timedelta(minutes=value)) for value in (0, half, 2 * half)),
        median_at=None if middle is None else _FLOOR - height(middle),
    )
