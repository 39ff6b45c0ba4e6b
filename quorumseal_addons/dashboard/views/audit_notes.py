# SPDX-License-Identifier: Apache-2.0
"""What an auditor wants explained.  A pack brings the audit's own notes; these are the coordinator's word."""

from collections.abc import Callable, Iterable, Iterator
from datetime import datetime
from typing import Final

from quorumseal.frozen import Frozen
from quorumseal.kernel.policy import Action
from quorumseal.record.record import PendingAction, ReleaseRecord, RequestRecord
from quorumseal.record.severity import Severity
from quorumseal.rules.ceremony_state import EndReason
from quorumseal.terminal.formatting import count_text, names_text
from quorumseal.terminal.record_screen import exceptions_of
from quorumseal_addons.dashboard.views.row import ReleaseRow, row_of, signers_of

_HEADINGS: Final = (
    "Break-glass",
    "Approved despite warnings",
    "Waivers and lifts",
    "Approved after a rejection",
    "Holds and revocations",
)


class AuditNote(Frozen):
    """``says`` and ``details`` are our words, ``wrote`` is somebody else's."""

    at: datetime
    mark: Severity
    says: str
    details: tuple[str, ...] = ()
    wrote: tuple[str, ...] = ()
    release: ReleaseRow | None = None


def note_exceptions(
    records: Iterable[ReleaseRecord], has: Callable[[datetime], bool]
) -> dict[str, list[AuditNote]]:
    """Return by heading what was out of the ordinary in the requests that were approved in a period."""
    notes: dict[str, list[AuditNote]] = {heading: [] for heading in _HEADINGS}
    for record in records:
        for request in record.requests:
            if request.ending is EndReason.COMMITTED and request.ended_at and has(request.ended_at):
                for heading, severity, says, wrote in _exceptions(record, request):
                    notes[heading].append(
                        AuditNote(
                            at=request.ended_at, mark=severity, says=says, wrote=wrote, release=row_of(record)
                        )
                    )
    return notes


def _exceptions(
    record: ReleaseRecord, request: RequestRecord
) -> Iterator[tuple[str, Severity, str, tuple[str, ...]]]:
    by, why = names_text(signers_of(request)), (request.reason,) if request.reason else ()
    earlier = record.requests[: record.requests.index(request)]
    if request.action is Action.BREAK_GLASS:
        owes = any(step.do is PendingAction.REPORT and step.request == request.digest for step in record.next)
        ratified = "not ratified" if record.verdict.break_glass else "ratified since"
        says = f"Released by {by}; {ratified}; {'no report yet' if owes else 'reported on'}"
        yield "Break-glass", Severity.WARNING, says, why
    if not request.action.releases:
        verb = "Held" if request.action is Action.HOLD else "Revoked"
        yield "Holds and revocations", Severity.WARNING, f"{verb} by {by}", why
    if warned := [
        counted_approval
        for role in request.seats
        for counted_approval in role.signed
        if counted_approval.despite
    ]:
        found = [shared.finding for shared in request.findings if shared.finding.is_warning]
        alike: dict[int, list[str]] = {}
        for each in sorted(warned, key=lambda approval: approval.who):
            alike.setdefault(len(each.despite), []).append(each.who)
        (who, what), *others = (
            (names_text(names), count_text(count, "warning")) for count, names in alike.items()
        )
        says = f"{who} approved the {request.kind} despite {what}"
        says += "".join(f"; {who} despite {what}" for who, what in others)
        yield "Approved despite warnings", found[0].mark, says, tuple(finding.says for finding in found)
    for says in exceptions_of(request):
        yield "Waivers and lifts", Severity.WARNING, says, why
    rejected = (
        request_record
        for request_record in earlier
        if request_record.ending is EndReason.REJECTED and request_record.action.releases
    )
    if request.action.releases and (
        noes := sorted({name for request_record in rejected for name in request_record.ended_by})
    ):
        yield "Approved after a rejection", Severity.WARNING, f"{names_text(noes)} had rejected it", why
