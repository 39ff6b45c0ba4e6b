# SPDX-License-Identifier: Apache-2.0
"""Findings about reports.  Anybody can write one, so a pass is the requester's claim, and never a proof."""

from collections.abc import Iterator, Sequence
from datetime import timedelta
from typing import Final

from quorumseal.addon_api.inspectors import Baseline, InspectionInput
from quorumseal.record.findings import Finding
from quorumseal.record.severity import Severity
from quorumseal_addons.inspect.evidence.checks import Artifacts, CheckOutcome, count_tests, judge_check
from quorumseal_addons.inspect.evidence.report import EvidenceFile, EvidenceKind, list_reports, list_unread
from quorumseal_addons.inspect.findings import claim, warning

_MIN_TESTS_LEFT: Final = 0.75
"""Of those of the last release: fewer must be explained."""
_MAX_ZONE_DIFFERENCE: Final = timedelta(days=1)
"""Many test reports do not name the zone of their time."""
_WORDS: Final = {
    EvidenceKind.TESTS: ("test report", "The tests passed", "The tests did not pass"),
    EvidenceKind.VULNERABILITIES: (
        "scan for vulnerabilities",
        "No severe vulnerability is known",
        "The scan for vulnerabilities did not pass",
    ),
}
"""By check, which is also the code of its pass: its evidence, its pass and its failure."""


def find_claims(
    inputs: InspectionInput,
    evidence: Sequence[EvidenceFile],
    earlier: Sequence[EvidenceFile],
    artifacts: Artifacts,
) -> Iterator[Finding]:
    """``earlier`` is the evidence of the release before."""
    if unread := list_unread(evidence):
        yield warning("evidence-unreadable", "Evidence could not be read, and may be bad news", unread)
    yield from _judge_checks(inputs, evidence, earlier, artifacts)
    yield from _describe_others(inputs, evidence)
    if inputs.baseline is not None:
        yield from _compare_tests(inputs, inputs.baseline, evidence, earlier)


def _judge_checks(
    inputs: InspectionInput,
    evidence: Sequence[EvidenceFile],
    earlier: Sequence[EvidenceFile],
    artifacts: Artifacts,
) -> Iterator[Finding]:
    present, before = ({report.topic for report in list_reports(each)} for each in (evidence, earlier))
    for check, (report, passed, failed) in _WORDS.items():
        result = judge_check(check, evidence, artifacts, requester=inputs.requester, at=inputs.at)
        quotes = (result.text, *result.details)
        if result.outcome is CheckOutcome.PASS:
            yield claim(check.value, f"{passed}, {inputs.requester} reports", quotes)
        elif result.outcome is CheckOutcome.FAIL:
            yield warning(f"{check}-failed", f"{failed}, {inputs.requester} reports", quotes)
        elif check in present:
            yield warning(f"{check}-unknown", f"The {report} leaves the outcome open", quotes)
        elif check in inputs.checks or check in before:
            yield warning(f"{check}-missing", f"No {report} came with it")
    if EvidenceKind.PROVENANCE in before - present:
        yield warning("provenance-missing", "No provenance came with it")


def _describe_others(inputs: InspectionInput, evidence: Sequence[EvidenceFile]) -> Iterator[Finding]:
    """Yield what decides no check."""
    for file in evidence:
        for report in list_reports([file]):
            quotes = [f"{file.name}: {report.text}"]
            if report.topic is EvidenceKind.OTHER:
                says = "No program read this evidence"
                yield Finding(code="evidence", mark=Severity.UNKNOWN, says=says, quotes=(file.name,))
            elif report.topic is EvidenceKind.SUMMARY and not report.passed:
                yield warning(
                    "report-failed", f"Another check did not pass, {inputs.requester} reports", quotes
                )
            elif report.topic not in _WORDS and not (
                report.topic is EvidenceKind.PROVENANCE and report.is_signed
            ):
                yield claim("reports", f"{inputs.requester} also reports", quotes)


def _compare_tests(
    inputs: InspectionInput, last: Baseline, evidence: Sequence[EvidenceFile], earlier: Sequence[EvidenceFile]
) -> Iterator[Finding]:
    known = {file.sha256 for file in last.evidence}
    reused = {file.name for file in inputs.evidence if file.sha256 in known}
    old = [
        file.name
        for file in evidence
        for report in list_reports([file])
        if report.topic is EvidenceKind.TESTS
        and (
            file.name in reused or (report.made_at and report.made_at < last.asked_at - _MAX_ZONE_DIFFERENCE)
        )
    ]
    if old:
        yield warning("tests-old", f"These tests ran before {last.version} was asked for", old)
    if unread := list_unread(earlier):
        yield warning(
            "baseline-evidence", f"Evidence of {last.version} could not be read, to compare with it", unread
        )
    now, before = count_tests(evidence), count_tests(earlier)
    if 0 < now < before * _MIN_TESTS_LEFT:
        yield warning(
            "tests-fewer", f"Clearly fewer tests ran than for {last.version}: {now:,} instead of {before:,}"
        )
