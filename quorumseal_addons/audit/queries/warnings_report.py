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
    for ceremony_state in audit.load(_find_warned(audit)):
        attached, approvals = audit.attached(ceremony_state), _approvals_of(ceremony_state)
        shown, unknown = _read_found(approvals, attached)
        if not (seen := [shared for shared in shown if shared.finding.is_warning]) and not unknown:
            continue  # only somebody who rejected it was warned
        reasons = [
            (decision.decision.signer, text)
            for decision in approvals
            if (text := attached.reason(decision.decision))
        ]
        who = {name for shared in seen for name in shared.signed_by}
        silent = sorted(who - {name for name, _ in reasons})
        excuses = tuple(dict.fromkeys(f"{name}: {text}" for name, text in reasons))
        found = tuple(_quote(shared, "shown to") for shared in seen)
        row = describe_case(
            ceremony_state,
            audit,
            _word_warned(ceremony_state, seen)
            if seen
            else f"{request_text(ceremony_state.request)} may have had warnings",
            seen[0].finding.mark if seen else Severity.UNKNOWN,
            warned=tuple(sorted(who)),
            despite=tuple(sorted({shared.finding.code for shared in seen})),
            reasons=excuses,
            found=found,
            unknown=unknown,
        )
        unexplained = [f"{names_text(silent)} gave no reason"] if silent else []
        details = (*unexplained, *_word_unknown(unknown))
        yield replace(row, details=details, wrote=(*(excuses or row.wrote), *found))


def list_disagreements(audit: AuditContext) -> Iterator[AuditRow]:
    """A phone looks into no file, and who signs for a colleague's warning has not found it."""
    for ceremony_state in audit.load(_find_warned(audit)):
        approvals = [decision for decision in _approvals_of(ceremony_state) if not decision.key.is_passkey]
        shown, unknown = _read_found(approvals, audit.attached(ceremony_state))
        agents = {decision.decision.signer for decision in approvals}
        differing = [
            shared
            for shared in shown
            if _is_compared(shared.finding) and agents - {*shared.signed_by, *unknown}
        ]
        if len(agents) == 1 or not (differing or unknown):
            continue
        is_odd = any(
            shared.finding.is_warning and shared.finding.code not in NOT_FOUND_BY_ALL for shared in differing
        )
        found = tuple(_quote(shared, "only") for shared in differing)
        verb = "found" if differing else "may have found"
        row = describe_case(
            ceremony_state,
            audit,
            f"{_signers_text(sorted(agents), ceremony_state)} {verb} different things in {request_text(ceremony_state.request)}",
            Severity.WARNING if is_odd else Severity.UNKNOWN if unknown else Severity.FACT,
            differ=tuple(sorted({shared.finding.code for shared in differing})),
            found=found,
            unknown=unknown,
        )
        yield replace(row, details=_word_unknown(unknown), wrote=found)


def _find_warned(audit: AuditContext) -> Iterator[str]:
    """Approvals come before their commit, so those before the period count too."""
    committed = {
        stored.entry.ceremony
        for stored in audit.store.scan(index_keys.COMMITS)
        if audit.period.has(stored.entry.at)
    }
    for reference in audit.store.mentions():
        if reference.content is AttachmentKind.FINDINGS and reference.request in committed:
            is_warned = any(finding.is_warning for finding in findings_of(reference, audit))
            if is_warned and not audit.may_lack(reference.digest):  # of a copy's gaps, the answer speaks once
                yield reference.request or ""


def _is_compared(finding: Finding) -> bool:
    """What colleagues had done by then depends only on who came first."""
    is_own = finding.code not in (COLLEAGUE_WARNED, "rejected")
    return finding.code == _BASELINE or (finding.is_warning and is_own)


def _approvals_of(ceremony_state: CeremonyState) -> list[SignedDecision]:
    """Also those that have no seat, or were followed by another: none takes a finding back."""
    return [
        decision for decision in ceremony_state.ceremony.decisions if isinstance(decision.decision, Approval)
    ]


def _read_found(
    approvals: Iterable[SignedDecision], attached: AttachmentSet
) -> tuple[list[SharedFinding], tuple[str, ...]]:
    """Return what can be read, and whose findings cannot."""
    shared = merge_findings((decision.decision for decision in approvals), attached)
    unknown = next((finding.signed_by for finding in shared if finding.finding == MISSING_FINDINGS), ())
    return [finding for finding in shared if finding.finding != MISSING_FINDINGS], unknown


def _word_warned(ceremony_state: CeremonyState, seen: Iterable[SharedFinding]) -> str:
    """Each machine finds its own warnings, and nobody answers for those of a colleague."""
    codes: dict[str, set[str]] = defaultdict(set)
    for shared in seen:
        for name in shared.signed_by:
            codes[name].add(shared.finding.code)
    alike: dict[frozenset[str], list[str]] = defaultdict(list)
    for name in sorted(codes):
        alike[frozenset(codes[name])].append(name)
    (who, what), *others = (
        (_signers_text(names, ceremony_state), warnings_text(each)) for each, names in alike.items()
    )
    first = f"{who} approved {request_text(ceremony_state.request)} despite {what}"
    return "; ".join([first, *(f"{who} despite {what}" for who, what in others)])


def _signers_text(names: Sequence[str], ceremony_state: CeremonyState) -> str:
    by_agent = {
        decision.decision.signer for decision in _approvals_of(ceremony_state) if not decision.key.is_passkey
    }
    how = {name: " (by passkey)" for name in names if name not in by_agent}
    how |= {
        signer.name: " (a machine)" for signer in ceremony_state.ceremony.policy.signers if signer.machine
    }
    return names_text((name + how.get(name, "") for name in names), limit=len(names))


def _word_unknown(names: Sequence[str]) -> tuple[str, ...]:
    return (f"What {names_text(names)} found is missing, or cannot be read",) if names else ()


def _quote(shared: SharedFinding, lead: str) -> str:
    finding, who = shared.finding, names_text(shared.signed_by, limit=len(shared.signed_by))
    return "\n".join([f"{lead} {who}, {finding.code}: {finding.says}", *finding.quotes])
