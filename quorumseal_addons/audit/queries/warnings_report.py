# SPDX-License-Identifier: Apache-2.0
"""What approvers were warned of, and where their agents found different things."""

from collections import defaultdict
from collections.abc import Iterable, Iterator, Sequence
from typing import Final

from quorumseal.frozen import replace
from quorumseal.kernel.ceremony import SignedDecision
from quorumseal.kernel.statements import Approval
from quorumseal.record.attachments import MISSING_FINDINGS, NOT_FOUND_BY_ALL, AttachmentSet
from quorumseal.record.findings import COLLEAGUE_WARNED, Finding
from quorumseal.record.requests import SharedFinding, merge_findings
from quorumseal.record.severity import Severity
from quorumseal.rules import index_keys
from quorumseal.rules.ceremony_state import CeremonyState
from quorumseal.terminal.formatting import names_text
from quorumseal_addons.audit.log_verification.context import AuditContext
from quorumseal_addons.audit.log_verification.formatting import request_text, warnings_text
from quorumseal_addons.audit.log_verification.temporary_store import AttachmentKind
from quorumseal_addons.audit.queries.exceptions_report import describe_case, findings_of
from quorumseal_addons.audit.queries.rows import AuditRow

_BASELINE: Final = "baseline"
"""The finding that names the release compared with.  It is no warning, but decides what counts as new."""


def list_warnings(audit: AuditContext) -> Iterator[AuditRow]:
    for case in audit.load(_find_warned(audit)):
        attached, approvals = audit.attached(case), _approvals_of(case)
        shown, unknown = _read_found(approvals, attached)
        if not (seen := [each for each in shown if each.finding.is_warning]) and not unknown:
            continue  # only somebody who rejected it was warned
        reasons = [
            (each.decision.signer, text) for each in approvals if (text := attached.reason(each.decision))
        ]
        who = {name for each in seen for name in each.signed_by}
        silent = sorted(who - {name for name, _ in reasons})
        excuses = tuple(dict.fromkeys(f"{name}: {text}" for name, text in reasons))
        found = tuple(_quote(each, "shown to") for each in seen)
        row = describe_case(
            case,
            audit,
            _word_warned(case, seen) if seen else f"{request_text(case.request)} may have had warnings",
            seen[0].finding.mark if seen else Severity.UNKNOWN,
            warned=tuple(sorted(who)),
            despite=tuple(sorted({each.finding.code for each in seen})),
            reasons=excuses,
            found=found,
            unknown=unknown,
        )
        unexplained = [f"{names_text(silent)} gave no reason"] if silent else []
        details = (*unexplained, *_word_unknown(unknown))
        yield replace(row, details=details, wrote=(*(excuses or row.wrote), *found))


def list_disagreements(audit: AuditContext) -> Iterator[AuditRow]:
    """A phone looks into no file, and who signs for a colleague's warning has not found it."""
    for case in audit.load(_find_warned(audit)):
        approvals = [each for each in _approvals_of(case) if not each.key.is_passkey]
        shown, unknown = _read_found(approvals, audit.attached(case))
        agents = {each.decision.signer for each in approvals}
        differing = [
            each for each in shown if _is_compared(each.finding) and agents - {*each.signed_by, *unknown}
        ]
        if len(agents) == 1 or not (differing or unknown):
            continue
        is_odd = any(
            each.finding.is_warning and each.finding.code not in NOT_FOUND_BY_ALL for each in differing
        )
        found = tuple(_quote(each, "only") for each in differing)
        verb = "found" if differing else "may have found"
        row = describe_case(
            case,
            audit,
            f"{_signers_text(sorted(agents), case)} {verb} different things in {request_text(case.request)}",
            Severity.WARNING if is_odd else Severity.UNKNOWN if unknown else Severity.FACT,
            differ=tuple(sorted({each.finding.code for each in differing})),
            found=found,
            unknown=unknown,
        )
        yield replace(row, details=_word_unknown(unknown), wrote=found)


def _find_warned(audit: AuditContext) -> Iterator[str]:
    """Approvals come before their commit, so those before the period count too."""
    committed = {
        each.entry.ceremony
        for each in audit.store.scan(index_keys.COMMITS)
        if audit.period.has(each.entry.at)
    }
    for each in audit.store.mentions():
        if each.content is AttachmentKind.FINDINGS and each.request in committed:
            is_warned = any(finding.is_warning for finding in findings_of(each, audit))
            if is_warned and not audit.may_lack(each.digest):  # of a copy's gaps, the answer speaks once
                yield each.request or ""


def _is_compared(finding: Finding) -> bool:
    """What colleagues had done by then depends only on who came first."""
    is_own = finding.code not in (COLLEAGUE_WARNED, "rejected")
    return finding.code == _BASELINE or (finding.is_warning and is_own)


def _approvals_of(case: CeremonyState) -> list[SignedDecision]:
    """Also those that have no seat, or were followed by another: none takes a finding back."""
    return [each for each in case.ceremony.decisions if isinstance(each.decision, Approval)]


def _read_found(
    approvals: Iterable[SignedDecision], attached: AttachmentSet
) -> tuple[list[SharedFinding], tuple[str, ...]]:
    """Return what can be read, and whose findings cannot."""
    shared = merge_findings((each.decision for each in approvals), attached)
    unknown = next((each.signed_by for each in shared if each.finding == MISSING_FINDINGS), ())
    return [each for each in shared if each.finding != MISSING_FINDINGS], unknown


def _word_warned(case: CeremonyState, seen: Iterable[SharedFinding]) -> str:
    """Each machine finds its own warnings, and nobody answers for those of a colleague."""
    codes: dict[str, set[str]] = defaultdict(set)
    for each in seen:
        for name in each.signed_by:
            codes[name].add(each.finding.code)
    alike: dict[frozenset[str], list[str]] = defaultdict(list)
    for name in sorted(codes):
        alike[frozenset(codes[name])].append(name)
    (who, what), *others = (
        (_signers_text(names, case), warnings_text(each)) for each, names in alike.items()
    )
    first = f"{who} approved {request_text(case.request)} despite {what}"
    return "; ".join([first, *(f"{who} despite {what}" for who, what in others)])


def _signers_text(names: Sequence[str], case: CeremonyState) -> str:
    by_agent = {each.decision.signer for each in _approvals_of(case) if not each.key.is_passkey}
    how = {name: " (by passkey)" for name in names if name not in by_agent}
    how |= {each.name: " (a machine)" for each in case.ceremony.policy.signers if each.machine}
    return names_text((name + how.get(name, "") for name in names), limit=len(names))


def _word_unknown(names: Sequence[str]) -> tuple[str, ...]:
    return (f"What {names_text(names)} found is missing, or cannot be read",) if names else ()


def _quote(shared: SharedFinding, lead: str) -> str:
    finding, who = shared.finding, names_text(shared.signed_by, limit=len(shared.signed_by))
    return "\n".join([f"{lead} {who}, {finding.code}: {finding.says}", *finding.quotes])
