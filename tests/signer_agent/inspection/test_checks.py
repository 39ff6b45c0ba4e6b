# SPDX-License-Identifier: Apache-2.0
"""What evidence lets pass: only reports about every artifact, fresh, readable, and with something in them."""

from datetime import UTC, datetime, timedelta

import pytest

from quorumseal.frozen import replace
from signer_agent.inspection.evidence.checks import CheckOutcome, CheckResult, count_tests, evaluate_check
from signer_agent.inspection.evidence.report_model import (
    OTHER_DIGEST,
    Evidence,
    EvidenceKind,
    EvidenceReport,
)

NOW = datetime(2026, 12, 24, 9, tzinfo=UTC)
OURS = "sha256:" + "a" * 64
OTHER = "sha256:" + "b" * 64
NPM = "sha512:" + "c" * 128
HOLES = "vulnerabilities"
PASS = CheckOutcome.PASS
FAIL = CheckOutcome.FAIL
UNKNOWN = CheckOutcome.UNKNOWN

TESTS = EvidenceReport(topic=EvidenceKind.TESTS, text="40 tests ran, 0 failed", passed=True, count=40)
FAILED = replace(TESTS, text="3 tests ran, 1 failed", passed=False, details=("test_b",))
SCAN = EvidenceReport(
    topic=EvidenceKind.VULNERABILITIES,
    text="1 medium",
    passed=True,
    count=1,
    made_at=NOW - timedelta(days=2),
)
CLEAN = replace(SCAN, text="none known", count=0)
SEVERE = replace(SCAN, text="1 high", passed=False, details=("CVE-1 in qs, high",))
SBOM = EvidenceReport(topic=EvidenceKind.OTHER)


def outcome_of(check: str, *reports: EvidenceReport | str, others: tuple[str, ...] = ()) -> CheckResult:
    """Return the outcome for one artifact and others; a text is the problem of a file without a report."""
    evidence = Evidence(
        reports=tuple(report for report in reports if not isinstance(report, str)),
        unread=tuple(
            f"{number}.json: {text}" for number, text in enumerate(reports) if isinstance(text, str)
        ),
    )
    artifacts = {"widget.tgz": frozenset({OURS, NPM})} | {name: frozenset({name}) for name in others}
    return evaluate_check(EvidenceKind(check), evidence, artifacts, at=NOW)


@pytest.mark.parametrize(
    ("why", "check", "reports", "outcome", "said"),
    [
        ("tests passed", "tests", [TESTS], PASS, "40 tests ran, 0 failed"),
        ("some time ago", "tests", [replace(TESTS, made_at=NOW - timedelta(days=8))], PASS, "0 failed"),
        ("a test failed", "tests", [FAILED], FAIL, "3 tests ran, 1 failed"),
        ("the worst counts", "tests", [TESTS, FAILED], FAIL, "3 tests ran, 1 failed"),
        ("no report", "tests", [SCAN], UNKNOWN, "no report is attached"),
        ("about these bytes", "tests", [replace(TESTS, about=frozenset({OURS}))], PASS, "40 tests"),
        ("npm's SHA-512", "tests", [replace(TESTS, about=frozenset({NPM}))], PASS, "40 tests"),
        ("many files, ours too", "tests", [replace(TESTS, about=frozenset({OURS, OTHER}))], PASS, "40 tests"),
        ("another file", "tests", [replace(TESTS, about=frozenset({OTHER}))], FAIL, "names no file of"),
        (
            "SHA-1",
            "tests",
            [replace(TESTS, about=frozenset({OTHER_DIGEST}))],
            FAIL,
            "names no file of this release by its hash",
        ),
        ("SHA-1, failed", "tests", [replace(FAILED, about=frozenset({OTHER_DIGEST}))], FAIL, "1 failed"),
        ("it decides nothing", "tests", [replace(TESTS, passed=None)], UNKNOWN, "40 tests"),
        ("one is withheld", "tests", [TESTS, "withheld"], UNKNOWN, "1.json: withheld"),
        ("one fails, one is withheld", "tests", [FAILED, "withheld"], FAIL, "3 tests ran, 1 failed"),
        ("fresh scan", HOLES, [SCAN], PASS, "1 medium"),
        ("no scan", HOLES, [TESTS, SBOM], UNKNOWN, "no report is attached"),
        ("high", HOLES, [SCAN, SEVERE], FAIL, "1 high"),
        ("a week old", HOLES, [replace(SCAN, made_at=NOW - timedelta(days=7))], PASS, "1 medium"),
        ("older", HOLES, [replace(SCAN, made_at=NOW - timedelta(days=8))], FAIL, "2026-12-16"),
        ("another clock", HOLES, [replace(SCAN, made_at=NOW + timedelta(hours=1))], PASS, "medium"),
        ("undated", HOLES, [replace(SCAN, made_at=None)], UNKNOWN, "no valid database date"),
        (
            "from the future",
            HOLES,
            [replace(SCAN, made_at=NOW + timedelta(days=9))],
            UNKNOWN,
            "no valid database date",
        ),
        ("it looked at nothing", HOLES, [CLEAN], UNKNOWN, "nothing shows that any package"),
        ("an SBOM lists no package", HOLES, [CLEAN, SBOM], UNKNOWN, "nothing shows"),
        ("an SBOM lists packages", HOLES, [CLEAN, replace(SBOM, count=3)], PASS, "none known"),
        ("at packages", HOLES, [replace(CLEAN, count=12)], PASS, "none known"),
    ],
)
def test_a_check_passes_only_if_an_evidence_report_supports_it(
    why: str, check: str, reports: list[EvidenceReport | str], outcome: CheckOutcome, said: str
) -> None:
    result = outcome_of(check, *reports)
    assert result.outcome is outcome, why
    assert said in result.text


def test_an_artifact_without_a_report_is_named() -> None:
    about_ours = replace(TESTS, about=frozenset({OURS}))
    assert outcome_of("tests", about_ours, others=("b.tgz",)).text == "no report covers b.tgz"
    assert outcome_of("tests", about_ours, TESTS, others=("b.tgz",)).outcome is PASS


def test_many_reports_are_summarized_in_a_limited_number_of_lines() -> None:
    reports = [replace(FAILED, details=("test",) * 9) for _ in range(5)]
    result = outcome_of("tests", *reports)
    assert result.text == result.details[9] == FAILED.text
    assert len(result.details) == 20


def test_the_test_count_is_summed_over_all_test_reports() -> None:
    assert count_tests(Evidence(reports=(TESTS, FAILED, SCAN))) == 80
