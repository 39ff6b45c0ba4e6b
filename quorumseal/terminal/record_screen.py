# SPDX-License-Identifier: Apache-2.0
"""A record on a terminal: verdict, findings, approvals, the requester's words, and what to do."""

from collections.abc import Iterator, Sequence
from typing import Final

from quorumseal.kernel.policy import Action
from quorumseal.record.attachments import NOT_FOUND_BY_ALL
from quorumseal.record.findings import COLLEAGUE_WARNED, Finding, arrange_findings, as_others_read_it
from quorumseal.record.record import ReleaseRecord, ReleaseState
from quorumseal.record.requests import CountedApproval, RequestRecord, RoleRecord
from quorumseal.record.severity import Severity
from quorumseal.record.timeline import REPORTED
from quorumseal.rules.ceremony_state import EndReason
from quorumseal.terminal.findings_screen import draw_findings as draw_findings
from quorumseal.terminal.findings_screen import draw_shared_findings
from quorumseal.terminal.formatting import count_text, names_text
from quorumseal.terminal.layout import GAP
from quorumseal.terminal.screen import Screen
from quorumseal.terminal.summary_line import Viewer as Viewer
from quorumseal.terminal.summary_line import awaited_text, next_commands, request_line, verdict_words
from quorumseal.terminal.summary_line import verdict_line as verdict_line
from quorumseal.terminal.timeline_screen import draw_timeline
from quorumseal.terminal.times import duration_text
from quorumseal.terminal.untrusted_text import as_name

MAX_SHOWN_FILES: Final = 8
_MAX_NAME_COLUMNS: Final = 28


def draw_record(screen: Screen, record: ReleaseRecord, viewer: Viewer, *, explain: bool = False) -> None:
    """Draw all about a release."""
    draw_verdict(screen, record, viewer)
    main = record.request(record.main)
    shown = [request for request in record.requests if request.is_open or request is main]
    for request in shown:
        _draw_exceptions(screen, request)
    draw_shared_findings(screen, map(main.as_found, record.findings), viewer.name)
    screen.line()
    draw_timeline(screen, record.timeline, whole=explain)
    for request in shown:
        draw_seats(screen, request, viewer)
    if explain:
        _draw_digests(screen, record)
    draw_next(screen, record, viewer)


def draw_review(
    screen: Screen, record: ReleaseRecord, viewer: Viewer, request: str, found: Sequence[Finding]
) -> None:
    """Draw what somebody is asked to decide on, with what their own machine found."""
    asked, own = record.request(request), arrange_findings(found)
    screen.say(*request_line(record, asked, viewer))
    if request != record.main or record.verdict.state is not ReleaseState.WAITING:
        screen.say(*verdict_line(record, viewer))
    seen = set(map(as_others_read_it, own))
    theirs = [shared for shared in asked.findings if shared.finding not in seen]
    firsthand = (finding for finding in own if finding.code != COLLEAGUE_WARNED or not theirs)
    _draw_concern(screen, [*firsthand, *(shared.finding for shared in theirs)], asked)
    _draw_exceptions(screen, asked)
    _draw_asked(screen, asked)
    if asked.ratifies:
        _draw_reports(screen, record)
    # What others wrote comes first, so that no flood of it hides what this machine knows.
    draw_shared_findings(screen, map(asked.as_found, theirs), viewer.name)
    if own:
        screen.line()
        screen.line("Found on this machine")
        draw_findings(screen, own)
        _draw_disagreements(screen, asked, own, viewer)
    draw_seats(screen, asked, viewer, with_reasons=True)
    if asked.reason is not None:
        screen.line()
        screen.line(f"{asked.by_machine or asked.requester} writes")
        screen.quote(asked.reason)


def draw_verdict(screen: Screen, record: ReleaseRecord, viewer: Viewer) -> None:
    """Draw how a release stands, and each other request about it that is open."""
    screen.say(*verdict_line(record, viewer))
    _draw_other_requests(screen, record, viewer)


def _draw_other_requests(screen: Screen, record: ReleaseRecord, viewer: Viewer, *, indent: str = "") -> None:
    for request in record.requests:
        if request.is_open and (
            request.digest != record.main or record.verdict.state is not ReleaseState.WAITING
        ):
            screen.say(*request_line(record, request, viewer), indent=indent)


def draw_next(screen: Screen, record: ReleaseRecord, viewer: Viewer) -> None:
    if commands := next_commands(record, viewer):
        screen.line()
    for label, command in commands:
        screen.command(label, command)


def draw_list(screen: Screen, records: Sequence[ReleaseRecord], viewer: Viewer) -> None:
    """Draw a row for each release, and one more for each other request that is open."""
    names = [f"{record.product}@{record.version}" for record in records]
    width = min(max(map(len, names), default=0), _MAX_NAME_COLUMNS)
    for name, record in zip(names, records, strict=True):
        severity, words = verdict_words(record, viewer)
        concerns = record.verdict.alarms + record.verdict.warnings
        if concerns and severity is Severity.WAITING:
            words += f"; {count_text(concerns, 'warning')}"
        screen.item(name.ljust(width), words, mark=severity, indent="")
        _draw_other_requests(screen, record, viewer, indent=GAP)


def draw_seats(screen: Screen, request: RequestRecord, viewer: Viewer, *, with_reasons: bool = False) -> None:
    if not request.seats:
        return
    needed = sum(role.needs for role in request.seats)
    kind = request.kind
    screen.line()
    screen.line(
        f"Approvals{'' if kind == 'release' else f' of the {kind}'}, {needed - request.missing} of {needed}"
    )
    width = max(len(role.role) for role in request.seats)
    # What is committed had its quorum, so only a revoked key leaves one of its seats empty.
    empty = "the key that approved it is revoked" if request.ending is EndReason.COMMITTED else "nobody"
    for role in request.seats:
        words = "; ".join(_seat_words(role, viewer)) or empty
        screen.item(role.role.ljust(width), words, mark=_seat_mark(role, request))
        for approval in role.signed if with_reasons else ():
            if approval.wrote is not None:
                screen.add(f"{approval.who} writes", indent=GAP)
                screen.quote(approval.wrote, indent=GAP * 2, max_lines=3)


def _seat_mark(role: RoleRecord, request: RequestRecord) -> Severity:
    if any(approval.despite for approval in role.signed):
        return Severity.WARNING
    if len(role.signed) == role.needs:
        return Severity.PROVED
    return Severity.WAITING if request.is_open else Severity.FACT


def _seat_words(role: RoleRecord, viewer: Viewer) -> Iterator[str]:
    def person(approval: CountedApproval) -> str:
        name = "you" if approval.who == viewer.name else approval.who
        if approval.is_renewed:
            return f"{name} (renewed)"
        return f"{name} (by passkey)" if approval.by_passkey else name

    if calm := [person(counted_approval) for counted_approval in role.signed if not counted_approval.despite]:
        yield ", ".join(calm)
    for each in role.signed:
        if each.despite:
            yield f"{person(each)}, despite {count_text(len(each.despite), 'warning')}"
    missing = role.needs - len(role.signed)
    if missing and role.awaits:
        yield awaited_text(role.awaits, missing, viewer)
    elif missing and role.signed:
        yield f"{missing} missing"


def _draw_concern(screen: Screen, findings: Sequence[Finding], asked: RequestRecord) -> None:
    if warnings := [finding.mark for finding in findings if finding.is_warning]:
        severity = Severity.CRITICAL if Severity.CRITICAL in warnings else Severity.WARNING
        screen.say(severity, f"{count_text(len(warnings), 'warning')}. Ask before you approve.")
    elif asked.action.releases:
        screen.say(Severity.UNKNOWN, "No program judged what the code does.")


def exceptions_of(request: RequestRecord) -> Iterator[str]:
    if request.waivers:
        waived = names_text(request.waivers, limit=len(request.waivers))
        yield f"The {request.kind} waives these checks: {waived}"
    if request.lifts:
        lifted = count_text(len(request.lifts), "hold or revocation", "holds or revocations")
        yield f"The {request.kind} lifts {lifted}: what was stopped counts again"


def _draw_exceptions(screen: Screen, request: RequestRecord) -> None:
    for says in exceptions_of(request):
        screen.say(Severity.WARNING, says)
    if request.action is Action.BREAK_GLASS and request.is_open and request.lasts:
        screen.say(
            Severity.WARNING,
            f"It needs fewer people than a release, and counts for {duration_text(request.lasts)}",
        )


def _draw_asked(screen: Screen, request: RequestRecord) -> None:
    who = (
        request.requester
        if request.by_machine is None
        else f"{request.by_machine}, in {request.requester}'s name,"
    )
    what = {Action.REVOKE: "revoke it for good", Action.HOLD: "hold it"}.get(request.action, "release")
    if request.action is Action.HOLD and request.lasts:
        what += f" for {duration_text(request.lasts)}"
    images = [*dict.fromkeys(digest.uri.removeprefix("oci://") for digest in request.files if digest.uri)]
    names = [digest.name for digest in request.files if not digest.uri]
    counts = (count_text(len(each), kind) for each, kind in ((images, "image"), (names, "file")) if each)
    files, names = " and ".join(counts), [*images, *names]
    if not request.action.releases:
        files = f"and to stop its {files} in any other version, too" if request.files else ""
    screen.line()
    screen.line(f"{who} asks to {what} {files}".rstrip())
    for name in names[:MAX_SHOWN_FILES]:
        screen.quote(name, max_lines=4 if name in images else 2)
    if len(names) > MAX_SHOWN_FILES:
        screen.add(f"and {len(names) - MAX_SHOWN_FILES:,} more: --json lists all")


def _draw_reports(screen: Screen, record: ReleaseRecord) -> None:
    """Whoever ratifies reads what happened: the newest report of each who wrote one."""
    reports = {event.who: event.wrote for event in record.timeline if event.what == REPORTED and event.wrote}
    for who, wrote in reports.items():
        screen.line()
        screen.line(f"{who} {REPORTED}")
        screen.quote(wrote)


def _draw_disagreements(screen: Screen, asked: RequestRecord, own: Sequence[Finding], viewer: Viewer) -> None:
    """Somebody who signs empty findings hides nothing: the next machine finds it, and says so."""
    warned = {finding.code for finding in own if finding.is_warning} - NOT_FOUND_BY_ALL
    approvals = (approval for role in asked.seats for approval in role.signed if approval.who != viewer.name)
    if blind := [approval.who for approval in approvals if not warned <= set(approval.despite)]:
        screen.say(
            Severity.WARNING,
            f"{names_text(blind)} approved without some of these warnings. Ask why.",
            indent=GAP,
        )


def _draw_digests(screen: Screen, record: ReleaseRecord) -> None:
    screen.line()
    screen.line("Digests")
    screen.facts(
        [
            *((as_name(digest.name), digest.digest) for digest in (*record.files, *record.evidence)),
            *((f"{request.kind} by {request.requester}", request.digest) for request in record.requests),
            ("witnessed by", names_text(record.witnesses)),
        ]
    )
