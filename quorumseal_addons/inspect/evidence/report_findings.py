# SPDX-License-Identifier: Apache-2.0
"""Turns parsed evidence into findings.

Anyone can write a report, so a passing report is shown as the requester's claim and never as verified.
"""

from collections.abc import Iterator, Sequence
from datetime import timedelta
from typing import Final

from quorumseal.addon_api.inspectors import Baseline, InspectionInput
from quorumseal.record.findings import Finding
from quorumseal.record.severity import Severity
from quorumseal_addons.inspect.evidence.checks import Artifacts, CheckOutcome, count_tests, evaluate_check
from quorumseal_addons.inspect.evidence.report import EvidenceFile, EvidenceKind, list_reports, list_unread
from quorumseal_addons.inspect.findings import claim, warning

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
    inputs: InspectionInput,
    evidence: Sequence[EvidenceFile],
    earlier: Sequence[EvidenceFile],
    artifacts: Artifacts,
) -> Iterator[Finding]:
    """Yield the findings about ``evidence``. ``earlier`` is the evidence of the previous release."""
    if unread := list_unread(evidence):
        yield warning("evidence-unreadable", "Unreadable evidence, which could contain a failure", unread)
    yield from _evaluate_checks(inputs, evidence, earlier, artifacts)
    yield from _describe_others(inputs, evidence)
    if inputs.baseline is not None:
        yield from _compare_tests(inputs, inputs.baseline, evidence, earlier)


def _evaluate_checks(
    inputs: InspectionInput,
    evidence: Sequence[EvidenceFile],
    earlier: Sequence[EvidenceFile],
    artifacts: Artifacts,
) -> Iterator[Finding]:
    """Report each check. Missing evidence is a warning if the rule requires it or the baseline had it."""
    present, before = ({report.topic for report in list_reports(files)} for files in (evidence, earlier))
    for check, (report, passed, failed) in _CHECK_TEXTS.items():
        result = evaluate_check(check, evidence, artifacts, requester=inputs.requester, at=inputs.at)
        quotes = (result.text, *result.details)
        if result.outcome is CheckOutcome.PASS:
            yield claim(check.value, f"{passed}, according to {inputs.requester}", quotes)
        elif result.outcome is CheckOutcome.FAIL:
            yield warning(f"{check}-failed", f"{failed}, according to {inputs.requester}", quotes)
        elif check in present:
            yield warning(f"{check}-unknown", f"The {report} is inconclusive", quotes)
        elif check in inputs.checks or check in before:
            yield warning(f"{check}-missing", f"No {report} is attached")
    if EvidenceKind.PROVENANCE in before - present:
        yield warning("provenance-missing", "No build provenance is attached, unlike in the previous release")


def _describe_others(inputs: InspectionInput, evidence: Sequence[EvidenceFile]) -> Iterator[Finding]:
    """Yield findings for the reports that do not decide a check, such as SBOMs and unsupported files."""
    for file in evidence:
        for report in list_reports([file]):
            quotes = [f"{file.name}: {report.text}"]
            if report.topic is EvidenceKind.OTHER:
                says = "Evidence in an unsupported format, which was not evaluated"
                yield Finding(code="evidence", mark=Severity.UNKNOWN, says=says, quotes=(file.name,))
            elif report.topic is EvidenceKind.SUMMARY and not report.passed:
                says = f"Another check did not pass, according to {inputs.requester}"
                yield warning("report-failed", says, quotes)
            elif report.topic not in _CHECK_TEXTS and not (
                report.topic is EvidenceKind.PROVENANCE and report.is_signed
            ):
                yield claim("reports", f"Other evidence from {inputs.requester}", quotes)


def _compare_tests(
    inputs: InspectionInput,
    baseline: Baseline,
    evidence: Sequence[EvidenceFile],
    earlier: Sequence[EvidenceFile],
) -> Iterator[Finding]:
    """Warn about test reports that are reused or outdated, and about a large drop in the number of tests."""
    known = {file.sha256 for file in baseline.evidence}
    reused = {file.name for file in inputs.evidence if file.sha256 in known}
    old = [
        file.name
        for file in evidence
        for report in list_reports([file])
        if report.topic is EvidenceKind.TESTS
        and (
            file.name in reused
            or (report.made_at and report.made_at < baseline.asked_at - _MAX_ZONE_DIFFERENCE)
        )
    ]
    if old:
        yield warning(
            "tests-old", f"Outdated test reports, from before {baseline.version} was requested", old
        )
    if unread := list_unread(earlier):
        says = f"Cannot read the evidence of {baseline.version} for comparison"
        yield warning("baseline-evidence", says, unread)
    now, before = count_tests(evidence), count_tests(earlier)
    if 0 < now < before * _MIN_TEST_RATIO:
        says = f"Only {now:,} tests ran, compared with {before:,} for {baseline.version}"
        yield warning("tests-fewer", says)
