# SPDX-License-Identifier: Apache-2.0
"""Queries for unusual requests, such as break-glass releases and waivers, and for missing attachments."""

from collections.abc import Iterable, Iterator
from datetime import datetime

from quorumseal.audit.formatting import ending_text, find_request, request_text
from quorumseal.audit.rows import AuditRow, key_kinds_text, texts
from quorumseal.audit.scope import AuditScope
from quorumseal.audit.statement_index import AttachmentKind, AttachmentReference, AuditIndexKey
from quorumseal.frozen import replace
from quorumseal.kernel.ceremony import SignedDecision
from quorumseal.kernel.documents import Sha256
from quorumseal.kernel.policy import Action
from quorumseal.kernel.statements import Approval
from quorumseal.record.attachment_reader import MISSING_FINDINGS, AttachmentSet
from quorumseal.record.finding_types import Finding, git_commits
from quorumseal.record.key_kinds import KeyKind
from quorumseal.record.severity import Severity
from quorumseal.record.timeline import verb_of
from quorumseal.replay import index_keys
from quorumseal.replay.ceremony_state import CeremonyState, EndReason
from quorumseal.replay.escalation import can_escalate, find_regular
from quorumseal.rules.break_glass import find_ratification_time
from quorumseal.rules.release_validity import Validity, validity_of
from quorumseal.statements.notes import Report, Unreadable, find_ticket
from quorumseal.statements.policy_settings import settings_of
from quorumseal.terminal.csv_output import Cell
from quorumseal.terminal.formatting import names_text
from quorumseal.terminal.times import day_text, time_text


def list_missing(audit: AuditScope) -> Iterator[AuditRow]:
    """Yield a row for each missing text or findings attachment.

    A missing text is only a warning, because texts can be erased on purpose. Missing findings are critical,
    because without them no one can tell which warnings an approver saw.
    """
    for reference in audit.references():
        if not audit.period.has(reference.at) or reference.content is AttachmentKind.EVIDENCE:
            continue
        if reference.content is AttachmentKind.FINDINGS:
            severity, noun = Severity.CRITICAL, "findings"
            is_missing = MISSING_FINDINGS in findings_of(reference, audit)
        else:
            severity, noun = Severity.WARNING, "comments"
            is_missing = not audit.attachments([reference.digest or ""])
        if is_missing:
            request = find_request(reference.request, audit.store)
            about = request_text(request) if request else "a block"
            yield AuditRow(
                at=reference.at,
                severity=Severity.UNKNOWN if audit.is_omitted(reference.digest) else severity,
                message=f"{reference.signer}'s {noun} on {about} are missing or unreadable",
                cells={
                    "subject": about,
                    "signer": reference.signer,
                    "type": str(reference.content),
                    "digest": reference.digest,
                },
            )


def findings_of(reference: AttachmentReference, audit: AuditScope) -> tuple[Finding, ...]:
    """Return the findings that a reference points to, or ``MISSING_FINDINGS`` if they are unavailable."""
    return AttachmentSet(audit.attachments([reference.digest or ""])).read_findings(reference.digest)


def list_break_glass(audit: AuditScope) -> Iterator[AuditRow]:
    """Yield a row for each break-glass request, with the status of its ratification and incident report."""
    for ceremony in audit.ceremonies(AuditIndexKey.BREAK_GLASS):
        if not audit.period.has(_date_of(ceremony)):
            continue
        reports = [logged for logged in ceremony.declared if isinstance(logged.declaration, Report)]
        ratified_at = find_ratification_time(ceremony, audit.store)
        reported_at = reports[0].at if reports else None
        if ceremony.is_committed:
            ratification = _ratification_status(ceremony, ratified_at, audit)
            report = _report_status(ceremony, reported_at, audit)
            severity = min(ratification[0], report[0], key=lambda severity: severity.rank)
            duties = f"{ratification[1]}; {report[1]}"
            message = f"{_approvers_text(ceremony)} approved {request_text(ceremony.request)}: {duties}"
        else:
            severity, ended = _describe_ending(ceremony, audit)
            message = f"{_requester(ceremony)}'s break-glass request for {ceremony.release} {ended}"
        written = [(report.signer, audit.text(report.text)) for report in ceremony.declarations(Report)]
        row = describe_ceremony(
            ceremony,
            audit,
            message,
            severity,
            end_reason=end_reason_cell(ceremony),
            ratified_at=ratified_at,
            reported_at=reported_at,
            report=written[0][1] if written else None,
        )
        details = (f"{name} reports: {text}" for name, text in written[:1] if text)
        yield replace(row, wrote=(*row.wrote, *details))


def _describe_ending(emergency: CeremonyState, audit: AuditScope) -> tuple[Severity, str]:
    """Return the severity and the status of a break-glass request that was not approved."""
    request = emergency.request
    if emergency.is_interrupted:
        return Severity.WARNING, "was interrupted by a policy change"
    if emergency.ending is EndReason.REJECTED:
        regular = find_regular(request, audit.store)  # Its veto also ends the emergency.
        objectors = emergency.objectors | (regular.vetoed_by if regular else set())
        return Severity.WARNING, "was rejected" + (
            f" by {names_text(sorted(objectors))}" if objectors else ""
        )
    is_overtaken = emergency.ending is EndReason.SUPERSEDED and any(
        other.is_committed and can_escalate(request, other.request)
        for other in audit.ceremonies_of(request.product, request.version)
    )
    if is_overtaken and not emergency.objectors:
        return Severity.FACT, "was not needed, because the regular approvals were complete first"
    if emergency.ending is EndReason.EXPIRED:
        return Severity.WARNING, "expired"
    return Severity.WARNING, f"{'was' if emergency.ending else 'is'} {ending_text(emergency.ending)}"


def _ratification_status(
    ceremony: CeremonyState, ratified_at: datetime | None, audit: AuditScope
) -> tuple[Severity, str]:
    until = ceremony.ceremony.until or audit.at
    if ratified_at is not None:
        late = "" if ratified_at < until else ", after it had expired"
        return Severity.WARNING, f"ratified on {day_text(ratified_at)}{late}"
    if validity_of(ceremony, audit.state, audit.store, at=audit.at).condition is Validity.REVOKED:
        return Severity.WARNING, "later revoked"
    return (
        (Severity.WARNING, "not ratified yet") if audit.at < until else (Severity.CRITICAL, "never ratified")
    )


def _report_status(
    ceremony: CeremonyState, reported_at: datetime | None, audit: AuditScope
) -> tuple[Severity, str]:
    """Return the severity and status of a break-glass release's incident report.

    The deadline comes from the policy at the time of the release, so a later policy cannot extend it.
    """
    settings = settings_of(ceremony.ceremony.policy)
    if isinstance(settings, Unreadable):
        status = "no incident report" if reported_at is None else "incident report submitted"
        return Severity.WARNING, f"{status} (this version cannot read when the report was due)"
    due = _date_of(ceremony) + settings.report_within
    if reported_at is not None:
        return Severity.WARNING, f"incident report submitted{'' if reported_at < due else ' late'}"
    if audit.at < due:
        return Severity.WARNING, "no incident report yet"
    return Severity.CRITICAL, "incident report overdue"


def count_release_once(rows: Iterable[AuditRow], column: str) -> Iterator[AuditRow]:
    """Yield rows about requests, so that an emergency and its ratification are not the same exception twice.

    The emergency's row is not an exception if the ratification's row is at least as severe, and has all of
    its items in ``column``.
    """
    listed = list(rows)
    regular = {row.cells["release"]: row for row in listed if row.cells["action"] == Action.RELEASE}
    for row in listed:
        other = regular.get(row.cells["release"]) if row.cells["action"] == Action.BREAK_GLASS else None
        is_repeated = (
            other is not None
            and other.severity.rank <= row.severity.rank
            and {*row.items(column)} <= {*other.items(column)}
        )
        yield replace(row, severity=Severity.FACT) if is_repeated else row


def list_waivers(audit: AuditScope) -> Iterator[AuditRow]:
    """Yield a row for each request that was approved with waived checks."""
    return count_release_once(_list_waivers(audit), "checks")


def _list_waivers(audit: AuditScope) -> Iterator[AuditRow]:
    for ceremony in audit.committed(audit.ceremonies(AuditIndexKey.WAIVER)):
        checks = tuple(sorted(ceremony.request.waivers))
        what = f"{request_text(ceremony.request)} with a waiver for {names_text(checks)}"
        message = f"{_approvers_text(ceremony)} approved {what}"
        yield describe_ceremony(ceremony, audit, message, checks=checks)


def list_lifts(audit: AuditScope) -> Iterator[AuditRow]:
    """Yield a row for each approved release that lifted a hold or a revocation."""
    for ceremony in audit.committed(audit.ceremonies(AuditIndexKey.LIFT)):
        stops = audit.store.find(index_keys.revocations(ceremony.request.product))
        requests = {stored.entry.digest: find_request(stored.entry.ceremony, audit.store) for stored in stops}
        named = (requests.get(lifted) for lifted in sorted(ceremony.request.lifts))
        lifted = tuple(request_text(request) if request else "an entry not in this log" for request in named)
        what = f"{ceremony.release}, which lifted {names_text(lifted)}"
        message = f"{_approvers_text(ceremony)} approved {what}"
        yield describe_ceremony(ceremony, audit, message, lifted=lifted)


def list_retries(audit: AuditScope) -> Iterator[AuditRow]:
    """Yield a row for each version that was approved after someone had rejected it.

    A rejection ends only one request, so the requester can submit another and ask different approvers.
    That is an exception if any rejected file is approved. Replacing the files is the normal way to respond.
    """
    ceremonies = audit.ceremonies(AuditIndexKey.REJECTION)
    rejected = (state.request for state in ceremonies if state.request.action.releases and state.objectors)
    for product, version in dict.fromkeys((request.product, request.version) for request in rejected):
        objectors, rejected_files, verbs = set[str](), set[Sha256](), set[str]()
        for ceremony in audit.ceremonies_of(product, version):
            if not ceremony.request.action.releases:
                continue
            files = {subject.digest for subject in ceremony.request.artifacts}
            objectors |= ceremony.objectors
            made = (
                signed.decision
                for signed in ceremony.decisions
                if signed.decision.signer in ceremony.objectors
            )
            verbs |= {verb_of(decision, ceremony) for decision in made} - {"approved"}
            rejected_files |= files if ceremony.objectors else set()
            if objectors and ceremony.is_committed:
                is_same = bool(files & rejected_files)
                if audit.period.has(_date_of(ceremony)):
                    who = tuple(sorted(objectors))
                    objected = f"{names_text(who)} had {' or '.join(sorted(verbs))}"
                    what = f"{request_text(ceremony.request)}, which {objected}"
                    message = (
                        f"{_approvers_text(ceremony)} approved {what}{'' if is_same else ' with other files'}"
                    )
                    severity = Severity.WARNING if is_same else Severity.FACT
                    yield describe_ceremony(
                        ceremony, audit, message, severity, rejected_by=who, same_files=is_same
                    )
                if is_same:  # Otherwise, approving other files first would hide a later exception.
                    objectors, rejected_files = set(), set()


def list_revocations(audit: AuditScope) -> Iterator[AuditRow]:
    """Yield a row for each approved hold or revocation."""
    commits = (stored.entry for stored in audit.store.find(index_keys.revocations()))
    for ceremony in audit.load(entry.ceremony or "" for entry in commits if audit.period.has(entry.at)):
        until = ceremony.ceremony.until
        what = f"revoked {ceremony.release}"
        if until is not None:
            what = f"put {ceremony.release} on hold until {time_text(until)}"
        yield describe_ceremony(ceremony, audit, f"{_approvers_text(ceremony)} {what}", until=until)


def describe_ceremony(
    ceremony: CeremonyState,
    audit: AuditScope,
    message: str,
    severity: Severity = Severity.WARNING,
    /,
    **cells: Cell,
) -> AuditRow:
    """Build a row about a ceremony, with the standard cells for its request and any additional ``cells``."""
    attached = audit.attached(ceremony)
    reason = attached.reason(ceremony.request)
    ticket = find_ticket(ceremony.request) if audit.shows_excerpts else None
    return AuditRow(
        at=_date_of(ceremony),
        severity=severity,
        message=message,
        wrote=texts(f"{ceremony.request.signer}: {reason}" if reason else None, ticket),
        cells={
            "release": ceremony.release,
            "action": str(ceremony.request.action),
            "requester": _requester(ceremony),
            "approvers": _approvers(ceremony),
            "key_kinds": key_kinds_text(
                (signed.decision.signer, KeyKind.of(signed.key)) for signed in approvals_of(ceremony)
            ),
            "reason": reason,
            "ticket": ticket,
            "git_commit": git_commits(
                finding for signed in ceremony.decisions for finding in attached.findings(signed.decision)
            ),
            **cells,
        },
    )


def end_reason_cell(ceremony: CeremonyState) -> str:
    """Return how a request ended, without the word "commit", which readers take for the Git commit."""
    if ceremony.is_interrupted:
        return "interrupted"
    return "approved" if ceremony.is_committed else str(ceremony.ending or "open")


def _date_of(ceremony: CeremonyState) -> datetime:
    return ceremony.ended_at or ceremony.chain[0].entry.at


def _requester(ceremony: CeremonyState) -> str:
    return ceremony.request.on_behalf_of or ceremony.request.signer


def approvals_of(ceremony: CeremonyState) -> list[SignedDecision]:
    """Return all approvals, including unneeded and superseded ones, because their findings still apply."""
    return [signed for signed in ceremony.ceremony.decisions if isinstance(signed.decision, Approval)]


def _approvers(ceremony: CeremonyState) -> tuple[str, ...]:
    return tuple(sorted({signed.decision.signer for signed in approvals_of(ceremony)}))


def _approvers_text(ceremony: CeremonyState) -> str:
    return names_text(_approvers(ceremony))
