# SPDX-License-Identifier: Apache-2.0
"""What people lawfully bent, and what the coordinator broke.  Each row wants an explanation."""

from collections.abc import Iterator
from datetime import datetime

from quorumseal.frozen import replace
from quorumseal.kernel.policy import Action
from quorumseal.kernel.statements import Approval
from quorumseal.record.attachments import MISSING_FINDINGS, UNREADABLE_TEXT, AttachmentSet
from quorumseal.record.findings import Finding
from quorumseal.record.severity import Severity
from quorumseal.rules import index_keys
from quorumseal.rules.ceremony_state import CeremonyState, EndReason, cases_of
from quorumseal.rules.notes import Extension, Report, Unreadable
from quorumseal.rules.policy_settings import settings_of
from quorumseal.rules.validity import Validity, standing_of
from quorumseal.terminal.formatting import names_text
from quorumseal.terminal.times import time_text
from quorumseal_addons.audit.log_verification.context import AuditContext
from quorumseal_addons.audit.log_verification.formatting import find_request, request_text
from quorumseal_addons.audit.log_verification.replay import AuditIndexKey
from quorumseal_addons.audit.log_verification.temporary_store import AttachmentKind, AttachmentReference
from quorumseal_addons.audit.queries.rows import AuditRow, Cell, texts


def list_breaches(audit: AuditContext) -> Iterator[AuditRow]:
    for violation in audit.breaches:
        yield AuditRow(
            at=violation.at,
            mark=Severity.CRITICAL,
            says=violation.says,
            cells={"code": violation.code, "position": violation.position},
        )


def list_missing(audit: AuditContext) -> Iterator[AuditRow]:
    """Texts can be erased on purpose.  But without findings, nobody knows what an approver was warned of."""
    for reference in audit.store.mentions():
        if not audit.period.has(reference.at) or reference.content is AttachmentKind.EVIDENCE:
            continue
        if reference.content is AttachmentKind.FINDINGS:
            severity, is_missing, verb = (
                Severity.CRITICAL,
                MISSING_FINDINGS in findings_of(reference, audit),
                "found in",
            )
        else:
            severity, is_missing, verb = (
                Severity.WARNING,
                not audit.attachments([reference.digest or ""]),
                "wrote about",
            )
        if is_missing:
            request = find_request(reference.request, audit.store)
            about = request_text(request) if request else "a block"
            yield AuditRow(
                at=reference.at,
                mark=Severity.UNKNOWN if audit.may_lack(reference.digest) else severity,
                says=f"What {reference.signer} {verb} {about} is missing, or cannot be read",
                cells={
                    "about": about,
                    "signer": reference.signer,
                    "content": str(reference.content),
                    "digest": reference.digest,
                },
            )


def findings_of(mention: AttachmentReference, audit: AuditContext) -> tuple[Finding, ...]:
    return AttachmentSet(audit.attachments([mention.digest or ""])).read_findings(mention.digest)


def list_break_glass(audit: AuditContext) -> Iterator[AuditRow]:
    for ceremony_state in audit.cases(AuditIndexKey.BREAK_GLASS):
        if not audit.period.has(_date_of(ceremony_state)):
            continue
        reports = [
            declaration
            for declaration in ceremony_state.declared
            if isinstance(declaration.declaration, Report)
        ]
        ratified_at, reported_at = (
            _find_ratification(ceremony_state, audit),
            reports[0].at if reports else None,
        )
        if ceremony_state.is_committed:
            ratification = _word_ratification(ceremony_state, ratified_at, audit)
            report = _word_report(ceremony_state, reported_at, audit)
            severity = min(ratification[0], report[0], key=lambda severity: severity.rank)
            duties = f"{ratification[1]}; {report[1]}"
            says = f"{_approvers_text(ceremony_state)} released {ceremony_state.release} by break-glass: {duties}"
        else:
            ended = "is open" if ceremony_state.ending is None else f"ended as {ceremony_state.ending}"
            by = (
                f" ({names_text(sorted(ceremony_state.objectors))})"
                if ceremony_state.ending is EndReason.REJECTED
                else ""
            )
            severity, says = (
                Severity.WARNING,
                f"{_requester(ceremony_state)}'s break-glass of {ceremony_state.release} {ended}{by}",
            )
        written = [(report.signer, audit.text(report.text)) for report in ceremony_state.declarations(Report)]
        row = describe_case(
            ceremony_state,
            audit,
            says,
            severity,
            ending=str(ceremony_state.ending or "open"),
            ratified_at=ratified_at,
            reported_at=reported_at,
            report=written[0][1] if written else None,
        )
        told = (f"{name} reports: {text}" for name, text in written[:1] if text)
        yield replace(row, wrote=(*row.wrote, *told))


def _find_ratification(ceremony_state: CeremonyState, audit: AuditContext) -> datetime | None:
    """Nothing links the two but their version and their files."""
    request, after = ceremony_state.request, ceremony_state.chain[-1].position
    for other in (
        cases_of(audit.store, request.product, request.version) if ceremony_state.is_committed else ()
    ):
        is_full = other.is_committed and other.request.action is Action.RELEASE
        if (
            is_full
            and other.chain[-1].position > after
            and {*other.request.artifacts} == {*request.artifacts}
        ):
            return other.ended_at
    return None


def _word_ratification(
    ceremony_state: CeremonyState, ratified_at: datetime | None, audit: AuditContext
) -> tuple[Severity, str]:
    until = ceremony_state.ceremony.until or audit.at
    if ratified_at is not None:
        return Severity.WARNING, "ratified" if ratified_at < until else "ratified only after it had lapsed"
    if standing_of(ceremony_state, audit.state, audit.store, at=audit.at).condition is Validity.REVOKED:
        return Severity.WARNING, "revoked since"
    return (
        (Severity.WARNING, "not ratified yet") if audit.at < until else (Severity.CRITICAL, "never ratified")
    )


def _word_report(
    ceremony_state: CeremonyState, reported_at: datetime | None, audit: AuditContext
) -> tuple[Severity, str]:
    """By the settings of its own time: a later policy does not make a late report timely."""
    settings = settings_of(ceremony_state.ceremony.policy)
    if isinstance(settings, Unreadable):
        status = "not reported" if reported_at is None else "reported"
        return Severity.WARNING, f"{status} (this version cannot read when the report was due)"
    due = _date_of(ceremony_state) + settings.report_within
    if reported_at is not None:
        return Severity.WARNING, "reported" if reported_at < due else "reported late"
    return (
        (Severity.WARNING, "not reported yet")
        if audit.at < due
        else (Severity.CRITICAL, "its report is overdue")
    )


def list_waivers(audit: AuditContext) -> Iterator[AuditRow]:
    for ceremony_state in audit.committed(audit.cases(AuditIndexKey.WAIVER)):
        checks = tuple(sorted(ceremony_state.request.waivers))
        says = f"{_approvers_text(ceremony_state)} approved {request_text(ceremony_state.request)} without {names_text(checks)}"
        yield describe_case(ceremony_state, audit, says, checks=checks)


def list_lifts(audit: AuditContext) -> Iterator[AuditRow]:
    for ceremony_state in audit.committed(audit.cases(AuditIndexKey.LIFT)):
        stops = audit.store.find(index_keys.revocations(ceremony_state.request.product))
        requests = {stored.entry.digest: find_request(stored.entry.ceremony, audit.store) for stored in stops}
        named = (requests.get(lifted) for lifted in sorted(ceremony_state.request.lifts))
        lifted = tuple(
            request_text(request) if request else "something that this log lacks" for request in named
        )
        says = f"{_approvers_text(ceremony_state)} approved {ceremony_state.release}, and lifted {names_text(lifted)}"
        yield describe_case(ceremony_state, audit, says, lifted=lifted)


def list_retries(audit: AuditContext) -> Iterator[AuditRow]:
    """A rejection ends one request, and nothing keeps the requester from asking other people next."""
    refused = (
        ceremony_state
        for ceremony_state in audit.cases(AuditIndexKey.REJECTION)
        if ceremony_state.request.action.releases and ceremony_state.objectors
    )
    for product, version in dict.fromkeys(
        (ceremony_state.request.product, ceremony_state.request.version) for ceremony_state in refused
    ):
        objectors: set[str] = set()
        for ceremony_state in cases_of(audit.store, product, version):
            if not ceremony_state.request.action.releases:
                continue
            objectors |= ceremony_state.objectors
            if objectors and ceremony_state.is_committed:
                if audit.period.has(_date_of(ceremony_state)):
                    who = tuple(sorted(objectors))
                    what = f"{request_text(ceremony_state.request)}, which {names_text(who)} had rejected"
                    says = f"{_approvers_text(ceremony_state)} approved {what}"
                    yield describe_case(ceremony_state, audit, says, rejected_by=who)
                objectors = set()


def list_extensions(audit: AuditContext) -> Iterator[AuditRow]:
    for ceremony_state in audit.cases(AuditIndexKey.EXTENSION):
        for declaration in ceremony_state.declared:
            if isinstance(said := declaration.declaration, Extension) and audit.period.has(declaration.at):
                yield AuditRow(
                    at=declaration.at,
                    mark=Severity.WARNING,
                    says=f"{said.signer} extended {request_text(ceremony_state.request)} to {time_text(said.deadline)}",
                    cells={
                        "release": ceremony_state.release,
                        "signer": said.signer,
                        "deadline": said.deadline,
                    },
                )


def list_revocations(audit: AuditContext) -> Iterator[AuditRow]:
    for ceremony_state in audit.committed(audit.cases(index_keys.revocations())):
        until = ceremony_state.ceremony.until
        what = (
            f"revoked {ceremony_state.release}"
            if until is None
            else f"held {ceremony_state.release} until {time_text(until)}"
        )
        yield describe_case(ceremony_state, audit, f"{_approvers_text(ceremony_state)} {what}", until=until)


def describe_case(
    ceremony_state: CeremonyState,
    audit: AuditContext,
    says: str,
    severity: Severity = Severity.WARNING,
    /,
    **cells: Cell,
) -> AuditRow:
    why = (
        UNREADABLE_TEXT
        if isinstance(ceremony_state.notes, Unreadable)
        else audit.text(ceremony_state.notes.reason)
    )
    return AuditRow(
        at=_date_of(ceremony_state),
        mark=severity,
        says=says,
        wrote=texts(why and f"{ceremony_state.request.signer}: {why}"),
        cells={
            "release": ceremony_state.release,
            "action": str(ceremony_state.request.action),
            "requester": _requester(ceremony_state),
            "approvers": _approvers(ceremony_state),
            "why": why,
            **cells,
        },
    )


def _date_of(ceremony_state: CeremonyState) -> datetime:
    return ceremony_state.ended_at or ceremony_state.chain[0].entry.at


def _requester(ceremony_state: CeremonyState) -> str:
    return ceremony_state.request.on_behalf_of or ceremony_state.request.signer


def _approvers(ceremony_state: CeremonyState) -> tuple[str, ...]:
    decisions = (decision.decision for decision in ceremony_state.ceremony.decisions)
    return tuple(sorted({decision.signer for decision in decisions if isinstance(decision, Approval)}))


def _approvers_text(ceremony_state: CeremonyState) -> str:
    return names_text(_approvers(ceremony_state))
