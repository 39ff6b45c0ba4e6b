# SPDX-License-Identifier: Apache-2.0
"""Queries for the warnings that approvers accepted, and for findings on which their agents disagreed."""

from collections import defaultdict
from collections.abc import Iterable, Iterator, Sequence
from typing import Final

from quorumseal.audit.exceptions_report import (
    approvals_of,
    count_release_once,
    describe_ceremony,
    findings_of,
    list_retries,
)
from quorumseal.audit.formatting import request_text, warnings_text
from quorumseal.audit.rows import AuditRow
from quorumseal.audit.scope import AuditScope
from quorumseal.audit.statement_index import AttachmentKind
from quorumseal.frozen import replace
from quorumseal.kernel.ceremony import SignedDecision
from quorumseal.kernel.policy import Action
from quorumseal.record.attachment_reader import MISSING_FINDINGS, REVIEWER_SPECIFIC_WARNINGS, AttachmentSet
from quorumseal.record.finding_types import COLLEAGUE_WARNED, Finding
from quorumseal.record.request_summary import SharedFinding, merge_findings
from quorumseal.record.severity import Severity
from quorumseal.replay import index_keys
from quorumseal.replay.ceremony_state import CeremonyState
from quorumseal.terminal.formatting import names_text

_BASELINE: Final = ("baseline", "no-baseline")
"""The codes of the findings that say which earlier release the files were compared with."""


def list_warnings(audit: AuditScope) -> Iterator[AuditRow]:
    """Yield a row for each approved request whose approvers accepted warnings, or may have accepted some."""
    return count_release_once(_list_warnings(audit), "accepted_warnings")


def _list_warnings(audit: AuditScope) -> Iterator[AuditRow]:
    retries = [row for row in list_retries(audit) if row.is_exception]
    overruled = {(row.cells["release"], row.at) for row in retries}
    emergencies = {row.cells["release"] for row in retries if row.cells["action"] == Action.BREAK_GLASS}
    for ceremony in audit.load(_find_warned(audit)):
        attached = audit.attached(ceremony)
        approvals = approvals_of(ceremony)
        shown, unknown = _read_findings(approvals, attached)
        if not (seen := [shared for shared in shown if shared.finding.is_warning]) and not unknown:
            continue  # Only a signer who rejected the request saw a warning.
        decisions = (approval.decision for approval in approvals)
        reasons = [(decision.signer, text) for decision in decisions if (text := attached.reason(decision))]
        who = {name for shared in seen for name in shared.signed_by}
        silent = sorted(who - {name for name, _ in reasons})
        quoted_reasons = tuple(dict.fromkeys(f"{name}: {text}" for name, text in reasons))
        codes = {shared.finding.code for shared in seen}
        severity = Severity.UNKNOWN if unknown else Severity.FACT
        # Only a critical finding is an exception. An overruled rejection is one too, and is reported here
        # unless the retries query reports it.
        is_reported = (ceremony.release, ceremony.ended_at) in overruled or ceremony.release in emergencies
        is_critical = any(shared.finding.severity is Severity.CRITICAL for shared in seen)
        if is_critical or (codes & {"rejected", "rejected-before"} and not is_reported):
            severity = seen[0].finding.severity
        found = tuple(_quote(shared, "shown to", audit) for shared in seen)
        row = describe_ceremony(
            ceremony,
            audit,
            _describe_accepted(ceremony, seen)
            if seen
            else f"{request_text(ceremony.request)} may have had warnings",
            severity,
            accepted_by=tuple(sorted(who)),
            accepted_warnings=tuple(sorted(codes)),
            approver_reasons=quoted_reasons,
            findings=found,
            findings_missing_from=unknown,
        )
        unexplained = [f"No reason was recorded for {names_text(silent)}"] if silent and is_critical else []
        details = (*unexplained, *_describe_unknown(unknown))
        yield replace(row, details=details, wrote=(*(quoted_reasons or row.wrote), *found))


def list_disagreements(audit: AuditScope) -> Iterator[AuditRow]:
    """Yield a row for each approved request for which the approvers' agents reported different findings.

    Passkey approvals are excluded, because a phone does not inspect files. Accepting a colleague's warning
    does not count as having found the problem.
    """
    return count_release_once(_list_disagreements(audit), "differing_findings")


def _list_disagreements(audit: AuditScope) -> Iterator[AuditRow]:
    for ceremony in audit.load(_find_warned(audit)):
        approvals = [decision for decision in approvals_of(ceremony) if not decision.key.is_passkey]
        shown, unknown = _read_findings(approvals, audit.attached(ceremony))
        agents = {decision.decision.signer for decision in approvals}
        compared = [shared for shared in shown if _is_compared(shared.finding)]
        differing = [shared for shared in compared if agents - {*shared.signed_by, *unknown}]
        if len(agents) == 1 or not (differing or unknown):
            continue
        warning_codes = {shared.finding.code for shared in differing if shared.finding.is_warning}
        is_unexpected = any(code not in REVIEWER_SPECIFIC_WARNINGS for code in warning_codes)
        found = tuple(_quote(shared, "reported only by", audit) for shared in differing)
        verb = "had" if differing else "may have had"
        who = _signers_text(sorted(agents), ceremony)
        row = describe_ceremony(
            ceremony,
            audit,
            f"{who} {verb} different findings for {request_text(ceremony.request)}",
            Severity.WARNING if is_unexpected else Severity.UNKNOWN if unknown else Severity.FACT,
            differing_findings=tuple(sorted({shared.finding.code for shared in differing})),
            findings=found,
            findings_missing_from=unknown,
        )
        yield replace(row, details=_describe_unknown(unknown), wrote=found)


def _find_warned(audit: AuditScope) -> Iterator[str]:
    """Yield the digests of requests that were committed in the period and have findings with warnings.

    The findings themselves can be older than the period, because approvals precede their commit entry.
    """
    commits = audit.scan(index_keys.COMMITS)
    committed = {stored.entry.ceremony for stored in commits if audit.period.has(stored.entry.at)}
    for reference in audit.references():
        if reference.content is AttachmentKind.FINDINGS and reference.request in committed:
            is_warned = any(finding.is_warning for finding in findings_of(reference, audit))
            # Skip attachments that a partial copy omits, because the audit reports that gap only once.
            if is_warned and not audit.is_omitted(reference.digest):
                yield reference.request or ""


def _is_compared(finding: Finding) -> bool:
    """Return whether agents should agree on a finding.

    Findings about other approvers are not compared, because they depend on the order of the approvals.
    """
    is_own = finding.code not in (COLLEAGUE_WARNED, "rejected")
    return finding.code in _BASELINE or (finding.is_warning and is_own)


def _read_findings(
    approvals: Iterable[SignedDecision], attached: AttachmentSet
) -> tuple[list[SharedFinding], tuple[str, ...]]:
    """Return the readable findings, and the names of the signers whose findings are unavailable."""
    shared = merge_findings((decision.decision for decision in approvals), attached)
    unknown = next((finding.signed_by for finding in shared if finding.finding == MISSING_FINDINGS), ())
    return [finding for finding in shared if finding.finding != MISSING_FINDINGS], unknown


def _describe_accepted(ceremony: CeremonyState, seen: Iterable[SharedFinding]) -> str:
    """Describe who accepted which warnings. Each signer is listed with only the warnings that they signed."""
    codes: dict[str, set[str]] = defaultdict(set)
    for shared in seen:
        for name in shared.signed_by:
            codes[name].add(shared.finding.code)
    alike: dict[frozenset[str], list[str]] = defaultdict(list)
    for name in sorted(codes):
        alike[frozenset(codes[name])].append(name)
    (who, what), *others = (
        (_signers_text(names, ceremony), warnings_text(group_codes)) for group_codes, names in alike.items()
    )
    first = f"{who} approved {request_text(ceremony.request)}, accepting {what}"
    return "; ".join([first, *(f"{who} accepted {what}" for who, what in others)])


def _signers_text(names: Sequence[str], ceremony: CeremonyState) -> str:
    approvals = approvals_of(ceremony)
    by_agent = {approval.decision.signer for approval in approvals if not approval.key.is_passkey}
    how = {name: " (by passkey)" for name in names if name not in by_agent}
    how |= {signer.name: " (machine signer)" for signer in ceremony.ceremony.policy.signers if signer.machine}
    return names_text((name + how.get(name, "") for name in names), limit=len(names))


def _describe_unknown(names: Sequence[str]) -> tuple[str, ...]:
    return (f"The findings of {names_text(names)} are missing or unreadable",) if names else ()


def _quote(shared: SharedFinding, lead: str, audit: AuditScope) -> str:
    finding = shared.finding
    who = names_text(shared.signed_by, limit=len(shared.signed_by))
    excerpt = (*finding.excerpt, finding.more_text) if audit.shows_excerpts else ()
    return "\n".join([f"{lead} {who}, {finding.code}: {finding.message}", *excerpt]).rstrip("\n")
