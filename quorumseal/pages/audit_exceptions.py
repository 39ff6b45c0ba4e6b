# SPDX-License-Identifier: Apache-2.0
"""Lists the exceptions, which are permitted departures from the normal process, for the audit page.

The coordinator computes these notes, so they are not an independent check. The pages of an audit pack show
the results of the auditor's own checks instead.
"""

from collections.abc import Callable, Iterable, Iterator
from datetime import datetime
from typing import Final

from quorumseal.frozen import Frozen
from quorumseal.kernel.policy import Action
from quorumseal.pages.release_list import ReleaseRow, row_of, signers_of
from quorumseal.record.audit_exceptions import ExceptionKind, earlier_objectors, exception_kinds
from quorumseal.record.release_record import PendingAction, ReleaseRecord, RequestRecord
from quorumseal.record.severity import Severity
from quorumseal.replay.key_blocks import all_blocks
from quorumseal.replay.log_store import LogHistory
from quorumseal.rules.delivery import DeliveryState
from quorumseal.terminal.delivery_text import delivery_line
from quorumseal.terminal.formatting import count_text, names_text
from quorumseal.terminal.record_screen import exceptions_of

_HEADINGS: Final = {
    ExceptionKind.BREAK_GLASS: "Break-glass releases",
    ExceptionKind.ACCEPTED_WARNINGS: "Approved despite critical findings",
    ExceptionKind.WAIVER_OR_LIFT: "Waivers and lifts",
    ExceptionKind.EARLIER_REJECTION: "Approved after a rejection",
    ExceptionKind.HOLD_OR_REVOCATION: "Holds and revocations",
}


class AuditNote(Frozen):
    """One entry in a list of exceptions or policy changes.

    Quorumseal generates ``message`` and ``details``. ``wrote`` contains untrusted text from a signer.
    """

    at: datetime
    severity: Severity
    message: str
    details: tuple[str, ...] = ()
    wrote: tuple[str, ...] = ()
    release: ReleaseRow | None = None


def note_exceptions(
    records: Iterable[ReleaseRecord], has: Callable[[datetime], bool]
) -> dict[str, list[AuditNote]]:
    """Return the exceptions by heading, for the requests whose approval time satisfies ``has``."""
    notes: dict[str, list[AuditNote]] = {heading: [] for heading in _HEADINGS.values()}
    for record in records:
        for request in record.requests:
            if request.ended_at and has(request.ended_at):
                for kind in exception_kinds(record, request):
                    for severity, message, wrote in _describe(kind, record, request):
                        row = row_of(record)
                        note = AuditNote(
                            at=request.ended_at, severity=severity, message=message, wrote=wrote, release=row
                        )
                        notes[_HEADINGS[kind]].append(note)
    return notes


def note_blocks(history: LogHistory, has: Callable[[datetime], bool]) -> list[AuditNote]:
    """Return one note for each incident, however many people voted to block the keys."""
    incidents: dict[tuple[str, str], dict[str, datetime]] = {}
    for logged, block in all_blocks(history):
        if has(logged.entry.at):
            incidents.setdefault((block.owner, block.policy), {})[block.signer] = logged.entry.at
    return [
        AuditNote(
            at=min(votes.values()),
            severity=Severity.WARNING,
            message=f"{names_text(sorted(votes))} requested a block on {owner}'s keys",
        )
        for (owner, _), votes in incidents.items()
    ]


def _describe(
    kind: ExceptionKind, record: ReleaseRecord, request: RequestRecord
) -> Iterator[tuple[Severity, str, tuple[str, ...]]]:
    approvers = names_text(signers_of(request))
    ticket = f"Ticket: {request.ticket}" if request.ticket else None
    reason = tuple(filter(None, [request.reason, ticket]))
    if kind is ExceptionKind.BREAK_GLASS:
        report_steps = (step for step in record.next_steps if step.action is PendingAction.REPORT)
        is_due = any(step.request == request.digest for step in report_steps)
        ratified = "not ratified" if record.verdict.break_glass else "later ratified"
        message = (
            f"Approved by {approvers}; {ratified}; incident report {'missing' if is_due else 'submitted'}"
        )
        yield Severity.WARNING, message, reason
    elif kind is ExceptionKind.HOLD_OR_REVOCATION:
        verb = "Put on hold" if request.action is Action.HOLD else "Revoked"
        yield Severity.WARNING, f"{verb} by {approvers}", reason
        if request.action is Action.REVOKE:
            for delivery in record.deliveries_in(DeliveryState.WITHDRAWING, DeliveryState.NOT_WITHDRAWN):
                yield Severity.CRITICAL, delivery_line(delivery), ()
    elif kind is ExceptionKind.ACCEPTED_WARNINGS:
        warned = [approval for approval in request.approvals if approval.accepted_warnings]
        found = [shared.finding for shared in request.findings if shared.finding.is_warning]
        by_count: dict[int, list[str]] = {}
        for approval in sorted(warned, key=lambda approval: approval.signer):
            by_count.setdefault(len(approval.accepted_warnings), []).append(approval.signer)
        (who, warnings), *others = (
            (names_text(names), count_text(count, "warning")) for count, names in by_count.items()
        )
        message = f"{who} approved the {request.noun} and accepted {warnings}"
        message += "".join(f"; {who} accepted {warnings}" for who, warnings in others)
        reasons = (f"{approval.signer}: {approval.comment}" for approval in warned if approval.comment)
        yield (
            found[0].severity,
            message,
            (found[0].message, *reasons, *(finding.message for finding in found[1:])),
        )
    elif kind is ExceptionKind.WAIVER_OR_LIFT:
        for message in exceptions_of(request):
            yield Severity.WARNING, message, reason
    else:
        names = earlier_objectors(record, request)
        message = f"{names_text(names)} rejected an earlier request for this version"
        yield Severity.WARNING, message, reason
