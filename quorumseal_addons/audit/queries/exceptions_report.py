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
    for each in audit.breaches:
        yield AuditRow(
            at=each.at,
            mark=Severity.ALARM,
            says=each.says,
            cells={"code": each.code, "position": each.position},
        )


def list_missing(audit: AuditContext) -> Iterator[AuditRow]:
    """Texts can be erased on purpose.  But without findings, nobody knows what an approver was warned of."""
    for each in audit.store.mentions():
        if not audit.period.has(each.at) or each.content is AttachmentKind.EVIDENCE:
            continue
        if each.content is AttachmentKind.FINDINGS:
            mark, is_missing, verb = Severity.ALARM, MISSING_FINDINGS in findings_of(each, audit), "found in"
        else:
            mark, is_missing, verb = (
                Severity.WARNING,
                not audit.attachments([each.digest or ""]),
                "wrote about",
            )
        if is_missing:
            request = find_request(each.request, audit.store)
            about = request_text(request) if request else "a block"
            yield AuditRow(
                at=each.at,
                mark=Severity.UNKNOWN if audit.may_lack(each.digest) else mark,
                says=f"What {each.signer} {verb} {about} is missing, or cannot be read",
                cells={
                    "about": about,
                    "signer": each.signer,
                    "content": str(each.content),
                    "digest": each.digest,
                },
            )


def findings_of(mention: AttachmentReference, audit: AuditContext) -> tuple[Finding, ...]:
    return AttachmentSet(audit.attachments([mention.digest or ""])).read_findings(mention.digest)


def list_break_glass(audit: AuditContext) -> Iterator[AuditRow]:
    for case in audit.cases(AuditIndexKey.BREAK_GLASS):
        if not audit.period.has(_date_of(case)):
            continue
        reports = [each for each in case.declared if isinstance(each.declaration, Report)]
        ratified_at, reported_at = _find_ratification(case, audit), reports[0].at if reports else None
        if case.is_committed:
            ratification = _word_ratification(case, ratified_at, audit)
            report = _word_report(case, reported_at, audit)
            mark = min(ratification[0], report[0], key=lambda each: each.rank)
            duties = f"{ratification[1]}; {report[1]}"
            says = f"{_approvers_text(case)} released {case.release} by break-glass: {duties}"
        else:
            ended = "is open" if case.ending is None else f"ended as {case.ending}"
            by = f" ({names_text(sorted(case.objectors))})" if case.ending is EndReason.REJECTED else ""
            mark, says = Severity.WARNING, f"{_requester(case)}'s break-glass of {case.release} {ended}{by}"
        written = [(each.signer, audit.text(each.text)) for each in case.declarations(Report)]
        row = describe_case(
            case,
            audit,
            says,
            mark,
            ending=str(case.ending or "open"),
            ratified_at=ratified_at,
            reported_at=reported_at,
            report=written[0][1] if written else None,
        )
        told = (f"{name} reports: {text}" for name, text in written[:1] if text)
        yield replace(row, wrote=(*row.wrote, *told))


def _find_ratification(case: CeremonyState, audit: AuditContext) -> datetime | None:
    """Nothing links the two but their version and their files."""
    request, after = case.request, case.chain[-1].position
    for other in cases_of(audit.store, request.product, request.version) if case.is_committed else ():
        is_full = other.is_committed and other.request.action is Action.RELEASE
        if (
            is_full
            and other.chain[-1].position > after
            and {*other.request.artifacts} == {*request.artifacts}
        ):
            return other.ended_at
    return None


def _word_ratification(
    case: CeremonyState, ratified_at: datetime | None, audit: AuditContext
) -> tuple[Severity, str]:
    until = case.ceremony.until or audit.at
    if ratified_at is not None:
        return Severity.WARNING, "ratified" if ratified_at < until else "ratified only after it had lapsed"
    if standing_of(case, audit.state, audit.store, at=audit.at).condition is Validity.REVOKED:
        return Severity.WARNING, "revoked since"
    return (Severity.WARNING, "not ratified yet") if audit.at < until else (Severity.ALARM, "never ratified")


def _word_report(
    case: CeremonyState, reported_at: datetime | None, audit: AuditContext
) -> tuple[Severity, str]:
    """By the settings of its own time: a later policy does not make a late report timely."""
    settings = settings_of(case.ceremony.policy)
    if isinstance(settings, Unreadable):
        status = "not reported" if reported_at is None else "reported"
        return Severity.WARNING, f"{status} (this version cannot read when the report was due)"
    due = _date_of(case) + settings.report_within
    if reported_at is not None:
        return Severity.WARNING, "reported" if reported_at < due else "reported late"
    return (
        (Severity.WARNING, "not reported yet")
        if audit.at < due
        else (Severity.ALARM, "its report is overdue")
    )


def list_waivers(audit: AuditContext) -> Iterator[AuditRow]:
    for case in audit.committed(audit.cases(AuditIndexKey.WAIVER)):
        checks = tuple(sorted(case.request.waivers))
        says = f"{_approvers_text(case)} approved {request_text(case.request)} without {names_text(checks)}"
        yield describe_case(case, audit, says, checks=checks)


def list_lifts(audit: AuditContext) -> Iterator[AuditRow]:
    for case in audit.committed(audit.cases(AuditIndexKey.LIFT)):
        stops = audit.store.find(index_keys.revocations(case.request.product))
        requests = {each.entry.digest: find_request(each.entry.ceremony, audit.store) for each in stops}
        named = (requests.get(each) for each in sorted(case.request.lifts))
        lifted = tuple(request_text(each) if each else "something that this log lacks" for each in named)
        says = f"{_approvers_text(case)} approved {case.release}, and lifted {names_text(lifted)}"
        yield describe_case(case, audit, says, lifted=lifted)


def list_retries(audit: AuditContext) -> Iterator[AuditRow]:
    """A rejection ends one request, and nothing keeps the requester from asking other people next."""
    refused = (
        each
        for each in audit.cases(AuditIndexKey.REJECTION)
        if each.request.action.releases and each.objectors
    )
    for product, version in dict.fromkeys((each.request.product, each.request.version) for each in refused):
        objectors: set[str] = set()
        for case in cases_of(audit.store, product, version):
            if not case.request.action.releases:
                continue
            objectors |= case.objectors
            if objectors and case.is_committed:
                if audit.period.has(_date_of(case)):
                    who = tuple(sorted(objectors))
                    what = f"{request_text(case.request)}, which {names_text(who)} had rejected"
                    says = f"{_approvers_text(case)} approved {what}"
                    yield describe_case(case, audit, says, rejected_by=who)
                objectors = set()


def list_extensions(audit: AuditContext) -> Iterator[AuditRow]:
    for case in audit.cases(AuditIndexKey.EXTENSION):
        for each in case.declared:
            if isinstance(said := each.declaration, Extension) and audit.period.has(each.at):
                yield AuditRow(
                    at=each.at,
                    mark=Severity.WARNING,
                    says=f"{said.signer} extended {request_text(case.request)} to {time_text(said.deadline)}",
                    cells={"release": case.release, "signer": said.signer, "deadline": said.deadline},
                )


def list_revocations(audit: AuditContext) -> Iterator[AuditRow]:
    for case in audit.committed(audit.cases(index_keys.revocations())):
        until = case.ceremony.until
        what = f"revoked {case.release}" if until is None else f"held {case.release} until {time_text(until)}"
        yield describe_case(case, audit, f"{_approvers_text(case)} {what}", until=until)


def describe_case(
    case: CeremonyState, audit: AuditContext, says: str, mark: Severity = Severity.WARNING, /, **cells: Cell
) -> AuditRow:
    why = UNREADABLE_TEXT if isinstance(case.notes, Unreadable) else audit.text(case.notes.reason)
    return AuditRow(
        at=_date_of(case),
        mark=mark,
        says=says,
        wrote=texts(why and f"{case.request.signer}: {why}"),
        cells={
            "release": case.release,
            "action": str(case.request.action),
            "requester": _requester(case),
            "approvers": _approvers(case),
            "why": why,
            **cells,
        },
    )


def _date_of(case: CeremonyState) -> datetime:
    return case.ended_at or case.chain[0].entry.at


def _requester(case: CeremonyState) -> str:
    return case.request.on_behalf_of or case.request.signer


def _approvers(case: CeremonyState) -> tuple[str, ...]:
    decisions = (each.decision for each in case.ceremony.decisions)
    return tuple(sorted({each.signer for each in decisions if isinstance(each, Approval)}))


def _approvers_text(case: CeremonyState) -> str:
    return names_text(_approvers(case))
