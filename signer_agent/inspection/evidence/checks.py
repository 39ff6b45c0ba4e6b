# SPDX-License-Identifier: Apache-2.0
"""Decides from the evidence whether the ``tests`` and ``vulnerabilities`` checks pass.

A signer's agent computes the outcome of each check, so a signer cannot merely declare that the checks passed.
A check passes only if every artifact is covered by a passing report that is not empty. A vulnerability scan
must also be recent. If there are several reports, the worst outcome applies, but tests need to have run
in only one of them. A file that is withheld or unreadable prevents both checks from passing, because it could
be the report that fails.

This module also turns the parsed evidence into findings. Anyone can write a report, so a passing report is
shown as the requester's claim and never as verified.
"""

from collections.abc import Iterator, Mapping, Sequence
from datetime import datetime, timedelta
from enum import StrEnum
from typing import Final

from quorumseal.frozen import Frozen, replace
from quorumseal.record.finding_types import Finding, claim, unchecked, warning
from signer_agent.inspection.evidence.report_model import Evidence, EvidenceKind, EvidenceReport
from signer_agent.inspection.inspector_runner import Baseline, InspectionInput

MAX_SCAN_AGE: Final = timedelta(days=7)
_MAX_CLOCK_DIFFERENCE: Final = timedelta(days=1)
_MAX_DETAILS: Final = 20

Artifacts = Mapping[str, frozenset[str]]
"""Maps each artifact's name to the digests by which a report may identify it: SHA-256, or SHA-512 for npm.

A scan may also identify a platform of an image by the result of ``name_in_index``.
"""


def name_in_index(index_digest: str, platform: str) -> str:
    return f"{index_digest} for {platform}"


class CheckOutcome(StrEnum):
    """The possible outcomes of a check, from worst to best."""

    FAIL = "fail"
    UNKNOWN = "unknown"
    PASS = "pass"  # noqa: S105 - This is not a password.


class CheckResult(Frozen, kw_only=False):
    """The outcome of one check."""

    outcome: CheckOutcome
    text: str
    """A one-line summary. Like ``details``, it quotes the evidence and must be shown as untrusted text."""
    details: tuple[str, ...] = ()
    """Additional lines, such as the names of failed tests or the severe vulnerabilities."""


def evaluate_check(
    check: EvidenceKind, evidence: Evidence, artifacts: Artifacts, *, at: datetime
) -> CheckResult:
    """Return the result of the ``tests`` check or the ``vulnerabilities`` check."""
    reports = evidence.of_kind(check)
    if check is EvidenceKind.TESTS and count_tests(evidence):
        # Maven and Gradle write a report for each class, even if none of its tests ran.
        reports = [replace(report, passed=True) if report.is_empty else report for report in reports]
        reports.sort(key=lambda report: report.is_empty)  # A screen has room for only the first few.

    has_attached_sbom = any(report.count for report in evidence.of_kind(EvidenceKind.OTHER))
    has_sbom = has_attached_sbom or evidence.has_released_sbom
    results = [_evaluate_report(report, artifacts, at, has_sbom=has_sbom) for report in reports]

    for problem in [*_list_gaps(reports, artifacts), *evidence.unread]:
        results.append(CheckResult(CheckOutcome.UNKNOWN, problem))
    return _choose_worst(results)


def count_tests(evidence: Evidence) -> int:
    """Return the total number of tests that ran, according to all test reports."""
    return sum(report.count for report in evidence.of_kind(EvidenceKind.TESTS))


def _evaluate_report(
    report: EvidenceReport, artifacts: Artifacts, at: datetime, *, has_sbom: bool
) -> CheckResult:
    names_an_artifact = any(report.about & digests for digests in artifacts.values())

    text = report.text
    if report.about and not names_an_artifact:
        outcome = CheckOutcome.FAIL
        text = f"{report.file} names no file of this release by its hash: {text}"
    elif report.passed is None:
        outcome = CheckOutcome.UNKNOWN
    elif not report.passed:
        outcome = CheckOutcome.FAIL
    elif report.topic is EvidenceKind.VULNERABILITIES:
        outcome, caveat = _assess_scan_quality(report, at, has_sbom=has_sbom)
        text += caveat
    else:
        outcome = CheckOutcome.PASS

    return CheckResult(outcome=outcome, text=text, details=report.details)


def _assess_scan_quality(report: EvidenceReport, at: datetime, *, has_sbom: bool) -> tuple[CheckOutcome, str]:
    """Downgrade a passing scan that is undated, stale, or empty. Return the outcome and text to append."""
    if report.made_at is None or report.made_at > at + _MAX_CLOCK_DIFFERENCE:
        return CheckOutcome.UNKNOWN, ", but the scan has no valid database date"
    if at - report.made_at > MAX_SCAN_AGE:
        return CheckOutcome.FAIL, f", but the database is from {report.made_at:%Y-%m-%d}. Ask for a new scan"
    if not (report.count or has_sbom):
        return CheckOutcome.UNKNOWN, ", but nothing shows that any package was scanned. Ask for an SBOM"
    return CheckOutcome.PASS, ""


def _list_gaps(reports: Sequence[EvidenceReport], artifacts: Artifacts) -> list[str]:
    """Say that there is no report, or name each artifact that no report covers.

    A report that names no artifact is assumed to cover all of them, as the requester implicitly claims.
    """
    if not reports:
        return ["no report is attached"]
    if not all(report.about for report in reports):
        return []

    covered = set[str]()
    for report in reports:
        covered |= report.about | {name_in_index(digest, report.platform) for digest in report.about}

    gaps = [f"no report covers {name}" for name, digests in artifacts.items() if not covered & digests]
    if gaps and any(report.platform for report in reports):
        gaps[0] += ". A scan covers at most one platform, so ask for a scan of each platform's digest"
    return gaps


def _choose_worst(results: Sequence[CheckResult]) -> CheckResult:
    """Return the worst result, with the other results that have the same outcome among its details."""
    order = list(CheckOutcome)
    worst, *others = sorted(results, key=lambda result: order.index(result.outcome))

    details = list(worst.details)
    for result in others:
        if result.outcome is worst.outcome:
            details += [result.text, *result.details]
    return replace(worst, details=tuple(details[:_MAX_DETAILS]))


_MIN_TEST_RATIO: Final = 0.75
"""A warning is raised if fewer than this fraction of the previous release's number of tests ran."""
_MAX_ZONE_DIFFERENCE: Final = timedelta(days=1)
"""The tolerance for timestamps, because many test reports do not specify a time zone."""
_CHECK_TEXTS: Final = {
    EvidenceKind.TESTS: ("test report", "The tests passed", "The tests did not pass"),
    EvidenceKind.VULNERABILITIES: (
        "vulnerability scan",
        "The scan found no severe vulnerabilities",
        "The vulnerability scan did not pass",
    ),
}
"""For each check, the name of its evidence, the text for a pass, and the text for a failure."""


def find_claims(
    inputs: InspectionInput, evidence: Evidence, earlier: Evidence, artifacts: Artifacts
) -> Iterator[Finding]:
    """Yield the findings about ``evidence``. ``earlier`` is the evidence of the previous release."""
    if unread := evidence.unread:
        yield warning("evidence-unreadable", "Unreadable evidence, which could contain a failure", unread)

    yield from _evaluate_checks(inputs, evidence, earlier, artifacts)
    for report in evidence.of_kind(EvidenceKind.OTHER):
        yield unchecked("evidence", "Evidence that was not interpreted", [report.file])

    if inputs.baseline is not None:
        yield from _compare_tests(inputs, inputs.baseline, evidence, earlier)


def _evaluate_checks(
    inputs: InspectionInput, evidence: Evidence, earlier: Evidence, artifacts: Artifacts
) -> Iterator[Finding]:
    """Report each check. Missing evidence is a warning if the rule requires it or the baseline had it."""
    present = {report.topic for report in evidence.reports}
    present_before = {report.topic for report in earlier.reports}

    for check, (report, passed, failed) in _CHECK_TEXTS.items():
        result = evaluate_check(check, evidence, artifacts, at=inputs.at)
        details = (result.text, *result.details)
        if result.outcome is CheckOutcome.PASS:
            yield claim(check.value, f"{passed}, according to {inputs.requester}", details)
        elif result.outcome is CheckOutcome.FAIL:
            yield warning(f"{check}-failed", f"{failed}, according to {inputs.requester}", details)
        elif check in present:
            yield warning(f"{check}-unknown", f"The {report} is inconclusive", details)
        elif check in inputs.checks or check in present_before:
            yield warning(f"{check}-missing", f"No {report} is attached")

    if EvidenceKind.PROVENANCE in present_before - present:
        yield warning(
            "provenance-missing", "No signed provenance is attached, unlike in the previous release"
        )


def _compare_tests(
    inputs: InspectionInput, baseline: Baseline, evidence: Evidence, earlier: Evidence
) -> Iterator[Finding]:
    """Warn about test reports that are reused or outdated, and about a large drop in the number of tests."""
    known = {file.sha256 for file in baseline.evidence}
    reused = {file.name for file in inputs.evidence if file.sha256 in known}
    oldest = baseline.requested_at - _MAX_ZONE_DIFFERENCE

    outdated = []
    for report in evidence.of_kind(EvidenceKind.TESTS):
        predates_baseline = report.made_at is not None and report.made_at < oldest
        if report.file in reused or predates_baseline:
            outdated.append(report.file)
    if outdated:
        message = f"Outdated test reports, from before {baseline.version} was requested"
        yield warning("tests-old", message, outdated)

    if earlier.unread:
        message = f"Cannot read the evidence of {baseline.version} for comparison"
        yield warning("baseline-evidence", message, earlier.unread)

    count = count_tests(evidence)
    earlier_count = count_tests(earlier)
    if 0 < count < earlier_count * _MIN_TEST_RATIO:
        message = f"Only {count:,} tests ran, compared with {earlier_count:,} for {baseline.version}"
        yield warning("tests-fewer", message)
