# SPDX-License-Identifier: Apache-2.0
"""The checks whose outcome a signer's agent finds in the evidence; no signer can just state them.

A check passes only if each artifact has a report that says so, is fresh, and lists something.  The worst
report counts.  A file that is withheld, or that cannot be read, leaves each check unknown: it could
be the one that fails.
"""

from collections.abc import Iterator, Mapping, Sequence
from datetime import datetime, timedelta
from enum import StrEnum
from typing import Final

from quorumseal.frozen import Frozen, replace
from quorumseal_addons.inspect.evidence.report import (
    OTHER_DIGEST,
    EvidenceFile,
    EvidenceKind,
    EvidenceReport,
    Vulnerability,
    list_reports,
    list_unread,
)

MAX_SCAN_AGE: Final = timedelta(days=7)
_MAX_CLOCK_DIFFERENCE: Final = timedelta(days=1)
_MAX_DETAILS: Final = 20
_MAX_TEXTS: Final = 3

Artifacts = Mapping[str, frozenset[str]]
"""Each artifact's name, and the digests by which reports may name it: SHA-256, and for npm SHA-512."""


class CheckOutcome(StrEnum):
    """The worst first."""

    FAIL = "fail"
    UNKNOWN = "unknown"
    PASS = "pass"  # noqa: S105 - no password


class CheckResult(Frozen):
    """The outcome of one check."""

    outcome: CheckOutcome
    text: str
    """What was found, in one line.  It quotes evidence, as the details do: draw both as foreign text."""
    details: tuple[str, ...] = ()
    """For instance the names of failed tests, and who excuses which vulnerability."""


def judge_check(
    name: str, evidence: Sequence[EvidenceFile], artifacts: Artifacts, *, requester: str, at: datetime
) -> CheckResult:
    """Return the outcome of ``tests`` or ``vulnerabilities``."""
    if name == "tests":
        results = _judge_tests(evidence, artifacts, at)
    else:
        results = _judge_scans(evidence, artifacts, requester, at)
    return _choose_worst([*results, *map(_leave_unknown, list_unread(evidence))])


def count_tests(evidence: Sequence[EvidenceFile]) -> int:
    """Return how many tests ran, in all reports together."""
    return sum(report.count for report in list_reports(evidence) if report.topic is EvidenceKind.TESTS)


def _judge_tests(evidence: Sequence[EvidenceFile], artifacts: Artifacts, at: datetime) -> list[CheckResult]:
    reports = [report for report in list_reports(evidence) if report.topic is EvidenceKind.TESTS]
    if not reports:
        return [_leave_unknown("missing: no test report")]
    results = []
    for report in reports:
        result = _judge_report(report, artifacts)
        if report.made_at and at - report.made_at > MAX_SCAN_AGE:  # old code may be as it was, but say so
            result = replace(result, text=f"{result.text}, on {report.made_at:%Y-%m-%d}")
        results.append(result)
    return results + _name_uncovered(reports, artifacts)


def _judge_scans(
    evidence: Sequence[EvidenceFile], artifacts: Artifacts, requester: str, at: datetime
) -> list[CheckResult]:
    reports = list_reports(evidence)
    scans = [report for report in reports if report.topic is EvidenceKind.VULNERABILITIES]
    # A static analysis can't pass this check, since it doesn't look up packages.  But it can fail it.
    findings = [report for report in reports if report.severe and report not in scans]
    excuses = [excuse for report in reports for excuse in report.excuses]
    here = frozenset[str]().union(*artifacts.values())
    lists = [report for report in reports if report.topic is EvidenceKind.CONTENTS and report.count]
    results = []
    for report in scans + findings:
        result = _judge_report(report, artifacts)
        if result.outcome is CheckOutcome.PASS:
            # For an image of several platforms, a list names one of them; grype names it and the image.
            has_packages = any(
                not evidence_report.about or evidence_report.about & (here | report.about)
                for evidence_report in lists
            )
            outcome, doubt = _doubt_scan(report, at, has_packages=has_packages or report.count > 0)
            result = replace(result, outcome=outcome, text=result.text + doubt)
        results.append(replace(result, details=tuple(_describe_severe(report, excuses, requester))))
    if not scans:
        results.append(_leave_unknown("missing: no scan for vulnerabilities"))
    return results + _name_uncovered(scans, artifacts)


def _judge_report(report: EvidenceReport, artifacts: Artifacts) -> CheckResult:
    outcome = {True: CheckOutcome.PASS, False: CheckOutcome.FAIL, None: CheckOutcome.UNKNOWN}[report.passed]
    text = report.text
    is_ours = not report.about or any(report.about & digests for digests in artifacts.values())
    if not is_ours and OTHER_DIGEST in report.about:
        outcome = CheckOutcome.FAIL if outcome is CheckOutcome.FAIL else CheckOutcome.UNKNOWN
        text = f"about a file that it names by no SHA-256 or SHA-512: {text}"
    elif not is_ours:
        outcome, text = CheckOutcome.FAIL, f"about another file, not about this release: {text}"
    return CheckResult(outcome=outcome, text=text, details=report.details)


def _doubt_scan(report: EvidenceReport, at: datetime, *, has_packages: bool) -> tuple[CheckOutcome, str]:
    """Return what is left of a pass, and why."""
    if report.made_at is None or report.made_at > at + _MAX_CLOCK_DIFFERENCE:
        return CheckOutcome.UNKNOWN, ", but it does not say how old its data is, as grype's own JSON does"
    if at - report.made_at > MAX_SCAN_AGE:
        return CheckOutcome.FAIL, f", but its data is from {report.made_at:%Y-%m-%d}: ask for a new scan"
    if not has_packages:
        return CheckOutcome.UNKNOWN, ", but nothing shows that it looked at a package: ask for a list of them"
    return CheckOutcome.PASS, ""


def _describe_severe(
    report: EvidenceReport, excuses: Sequence[Vulnerability], requester: str
) -> Iterator[str]:
    """Describe each severe vulnerability, and who excuses it.

    An excuse changes no outcome: the requester could write one for each scan that fails.  Signers who agree
    approve a request that waives the check.
    """
    for vulnerability in report.severe:
        yield vulnerability.text
        for excuse in excuses:
            if vulnerability.names & excuse.names:
                yield f"{requester}'s file says: {excuse.text}"


def _name_uncovered(reports: Sequence[EvidenceReport], artifacts: Artifacts) -> list[CheckResult]:
    """Name artifacts without a report.  One that names no file is about all of them: the requester's word."""
    about = frozenset[str]().union(*(report.about for report in reports))
    if not all(report.about for report in reports):
        return []
    uncovered = [artifact for artifact, digests in artifacts.items() if not about & digests]
    return [_leave_unknown(f"missing: nothing about {artifact}") for artifact in uncovered]


def _leave_unknown(text: str) -> CheckResult:
    return CheckResult(outcome=CheckOutcome.UNKNOWN, text=text)


def _choose_worst(results: Sequence[CheckResult]) -> CheckResult:
    order = list(CheckOutcome)
    worst, *others = sorted(results, key=lambda result: order.index(result.outcome))
    same = [check_result for check_result in others if check_result.outcome is worst.outcome]
    text = "; ".join(check_result.text for check_result in (worst, *same[: _MAX_TEXTS - 1]))
    if len(same) >= _MAX_TEXTS:
        text += f"; and {len(same) - _MAX_TEXTS + 1} more"
    details = [detail for check_result in (worst, *same) for detail in check_result.details]
    return replace(worst, text=text, details=tuple(details[:_MAX_DETAILS]))
