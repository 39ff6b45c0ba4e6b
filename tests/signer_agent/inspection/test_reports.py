# SPDX-License-Identifier: Apache-2.0
"""What files of evidence say: each form, and what people may write to deceive or to harm."""

import json
from base64 import b64encode
from datetime import UTC, datetime

import pytest

from signer_agent.inspection.evidence.files import read_evidence, read_file
from signer_agent.inspection.evidence.json_reader import UnreadableEvidenceError
from signer_agent.inspection.evidence.report_model import OTHER_DIGEST, EvidenceKind, EvidenceReport
from tests.signer_agent.inspection.sample_reports import (
    GRYPE,
    OURS,
    PROVENANCE,
    TRIVY,
    match,
    statement,
    trivy_finding,
)

TESTS = EvidenceKind.TESTS
SCAN = EvidenceKind.VULNERABILITIES
BUILD = EvidenceKind.PROVENANCE


def signed(document: object) -> dict[str, object]:
    payload = b64encode(json.dumps(document).encode()).decode()
    return {"dsseEnvelope": {"payloadType": "application/vnd.in-toto+json", "payload": payload}}


def read(document: object) -> EvidenceReport:
    (report,) = read_file(document if isinstance(document, bytes) else json.dumps(document).encode())
    return report


@pytest.mark.parametrize(
    ("document", "topic", "passed", "text"),
    [
        (
            b"<testsuites><testcase name='a'/><testcase><skipped/></testcase></testsuites>",
            TESTS,
            True,
            "1 test ran, 0 failed, 1 skipped",
        ),
        (b"<testsuite/>", TESTS, False, "0 tests ran, 0 failed, 0 skipped"),
        (b"<testsuite><error/></testsuite>", TESTS, False, "0 tests ran, 1 failed, 0 skipped"),
        (b"<html/>", EvidenceKind.OTHER, None, ""),
        (b"<!DOCTYPE html><html><br></html>", EvidenceKind.OTHER, None, ""),
        (b"<!doctype html><html><br></html>", EvidenceKind.OTHER, None, ""),
        (b"%PDF-1.7", EvidenceKind.OTHER, None, ""),
        ({"payloadType": "application/json", "payload": "?"}, EvidenceKind.OTHER, None, ""),
        (GRYPE, SCAN, True, "no known vulnerabilities"),
        (
            GRYPE | {"source": {"type": "file"}},
            SCAN,
            None,
            "nothing found, but Grype may not have unpacked the file",
        ),
        (GRYPE | {"matches": [match("CVE-1", "Medium")] * 2}, SCAN, True, "2 medium"),
        (
            GRYPE | {"matches": [match("CVE-1", "Low"), match("CVE-2", "Critical")]},
            SCAN,
            False,
            "1 critical, 1 low",
        ),
        (GRYPE | {"matches": [match("CVE-1", "Unknown")]}, SCAN, True, "1 unknown"),
        (GRYPE | {"matches": [match("CVE-1", None)]}, SCAN, None, "1 without a severity"),
        (TRIVY, SCAN, True, "no known vulnerabilities"),
        (TRIVY | {"Results": [{"Vulnerabilities": [trivy_finding("CVE-1", "HIGH")]}]}, SCAN, False, "1 high"),
        (signed(statement("https://slsa.dev/provenance/v1", PROVENANCE)), BUILD, None, ""),
        (statement("https://slsa.dev/provenance/v0.2", None), EvidenceKind.OTHER, None, ""),
        ({"messageSignature": {}}, BUILD, None, ""),
        (
            statement("https://cosign.sigstore.dev/attestation/vuln/v1", {"scanner": {"result": GRYPE}}),
            SCAN,
            True,
            "no known vulnerabilities",
        ),
    ],
)
def test_the_type_and_result_of_a_report_are_detected_from_its_content(
    document: object, topic: EvidenceKind, passed: bool | None, text: str
) -> None:
    report = read(document)
    assert report.topic == topic
    assert report.passed == passed
    assert text in report.text


@pytest.mark.parametrize(
    ("why", "document", "problem"),
    [
        ("readers differ in which counts", b'{"matches":[],"matches":[1],"source":{}}', "a duplicate key"),
        ("the same, deep inside", b'{"a":[{"b":1,"b":2}]}', "a duplicate key"),
        ("no number", b'{"a":NaN}', "contains NaN"),
        ("two forms at once", GRYPE | TRIVY, "more than one report format"),
        ("another type", GRYPE | {"matches": {}}, "the field matches is not a list"),
        ("another type in a list", GRYPE | {"matches": [1]}, "must be a JSON object"),
        (
            "another type of text",
            GRYPE | {"matches": [match("CVE-1", "Low") | {"artifact": {"name": {}}}]},
            "is not a string",
        ),
        ("cut", b'{"matches":[', "malformed"),
        ("other bytes", b'{"\xff":1}', "malformed"),
        ("deep", b'{"a":' * 100_000, "too deeply"),
        ("deep XML", b"<testsuite>" * 51, "too deeply"),
        ("XML of an odd encoding", b'<?xml version="1.0" encoding="utf-7"?><testsuite/>', "malformed"),
        ("XML of no encoding", b'<?xml version="1.0" encoding="none"?><testsuite/>', "malformed"),
        ("cut XML", b"<testsuite><testcase/>", "malformed"),
        ("entities", b'<!DOCTYPE testsuite [<!ENTITY a "a">]><testsuite/>', "a DOCTYPE"),
        (
            "no base64",
            {"payloadType": "application/vnd.in-toto+json", "payload": "?"},
            "one base64-encoded statement",
        ),
        ("too many attestations", b"{}\n" * 65, "more than 64 reports"),
        (
            "too many subjects",
            statement("x", {}, *(f"{number:064x}" for number in range(1001))),
            "more than 1000",
        ),
    ],
)
def test_an_ambiguous_report_is_refused(why: str, document: object, problem: str) -> None:
    with pytest.raises(UnreadableEvidenceError) as refused:
        read(document)
    assert problem in str(refused.value), why


@pytest.mark.parametrize(
    ("data", "passed", "text"),
    [
        (
            b'<testsuite failures="0" errors="0"><testcase name="b"><failure/></testcase></testsuite>',
            False,
            "1 test ran, 1 failed, 0 skipped",
        ),
        (
            b'<testsuite failures="1"><testcase name="a"/></testsuite>',
            False,
            "1 test ran, 0 failed, 0 skipped, but the report's summary lists failures",
        ),
        (b"<testsuite><testcase/></testsuite>", False, "0 tests ran, 0 failed, 1 skipped"),
        (
            b'<testsuite><testcase name="a" status="failed"/></testsuite>',
            False,
            "1 test ran, 1 failed, 0 skipped",
        ),
        (b'<testsuite tests="40"></testsuite>', False, "0 tests ran, 0 failed, 0 skipped"),
        (b'<testsuite><testcase status="notrun"/></testsuite>', False, "0 tests ran, 0 failed, 1 skipped"),
        (
            b"<testsuite><testcase><skipped/><failure/></testcase></testsuite>",
            False,
            "1 test ran, 1 failed, 0 skipped",
        ),
    ],
)
def test_junit_results_come_from_the_test_cases_and_not_the_summary_attributes(
    data: bytes, passed: bool, text: str
) -> None:
    report = read(data)
    assert report.passed == passed
    assert report.text == text


def test_a_test_report_says_when_the_tests_ran_and_which_failed() -> None:
    report = read(
        b'<testsuite timestamp="2026-12-23T13:24:57">'
        b'<testcase classname="a" name="b"><error/></testcase></testsuite>'
    )
    assert report.made_at == datetime(2026, 12, 23, 13, 24, 57, tzinfo=UTC)
    assert report.details == ("failed: a.b",)


def test_an_image_scan_without_a_digest_does_not_cover_every_artifact() -> None:
    grype = GRYPE | {"source": {"type": "image", "target": {"userInput": "alpine"}}}
    for scan in (grype, TRIVY | {"ArtifactType": "container_image"}):
        assert read(scan).about == {OTHER_DIGEST}


def test_vulnerabilities_that_the_scanner_was_told_to_ignore_still_fail_the_scan() -> None:
    kernel = {
        "match-type": "exact-indirect-match",
        "package": {"name": "linux-libc-dev", "upstream-name": "linux"},
    }
    ignored = [
        match("CVE-1", "High", appliedIgnoreRules=[{"vex-status": "not_affected"}]),
        match("CVE-2", "High", appliedIgnoreRules=[kernel]),  # grype does that by itself
        match("CVE-3", "High", appliedIgnoreRules=[kernel | {"package": {"name": "openssl"}}]),
    ]
    report = read(GRYPE | {"ignoredMatches": ignored})
    assert report.passed is False
    assert [*report.details] == [
        f"{name} in qs, high, which the scanner was configured to ignore" for name in ("CVE-1", "CVE-3")
    ]


def test_a_trivy_report_counts_packages_vulnerabilities_secrets_and_suppressed_findings() -> None:
    suppressed = {"Type": "vulnerability", "Status": "ignored", "Finding": trivy_finding("CVE-3", "HIGH")}
    result = {
        "Target": "deploy.sh",
        "Packages": [{"Name": "qs"}, {"Name": "ms"}],
        "Vulnerabilities": [
            trivy_finding("CVE-1", "CRITICAL", FixedVersion="2", VendorIDs=["GHSA-1"]),
            trivy_finding("CVE-2", "LOW"),
        ],
        "Secrets": [{"RuleID": "aws-access-key-id", "Severity": "CRITICAL"}],
        "Misconfigurations": [{"ID": "DS-0002", "Severity": "HIGH", "Status": "PASS"}],
        "ExperimentalModifiedFindings": [suppressed],
    }
    report = read(TRIVY | {"Results": [result, {"Target": "empty"}]})
    assert report.text == "2 critical, 1 high, 1 low, 1 none"
    assert report.passed is False
    assert report.count == 7
    assert [*report.details] == [
        "CVE-1 in qs, critical, fixed in a newer version",
        "aws-access-key-id in deploy.sh, critical",
        "CVE-3 in qs, high, which the scanner was configured to ignore",
    ]


def test_a_trivy_scan_is_dated_by_its_vulnerability_database_and_not_its_creation_time() -> None:
    """With ``--skip-db-update`` it takes whatever data is there."""
    database = {"VulnerabilityDB": {"UpdatedAt": "2026-12-22T06:20:58.123456789Z"}}
    today = TRIVY | {"CreatedAt": "2026-12-24T06:00:00Z"}
    assert read(today).made_at is None
    for trivy in (database, {"Server": database}):
        assert read(today | {"Trivy": trivy}).made_at == datetime(2026, 12, 22, 6, 20, 58, 123456, tzinfo=UTC)


def test_a_trivy_image_scan_identifies_the_image_digest_and_platform() -> None:
    image = {
        "RepoDigests": [f"ghcr.io/a/b@sha256:{OURS}"],
        "ImageConfig": {"os": "linux", "architecture": "arm64"},
    }
    report = read(TRIVY | {"ArtifactType": "container_image", "Metadata": image})
    assert report.about == frozenset({f"sha256:{OURS}"})
    assert report.text == "no known vulnerabilities for linux/arm64"


def test_a_grype_image_scan_identifies_the_image_digest_and_platform() -> None:
    index = f"sha256:{OURS}"
    manifest = f"sha256:{'b' * 64}"
    target = {"manifestDigest": manifest, "repoDigests": [f"ghcr.io/a/b@{manifest}"], "os": "linux"}

    def scan(**more: object) -> EvidenceReport:
        return read(GRYPE | {"source": {"type": "image", "target": target | more}})

    alone = scan(architecture="arm64")
    one_of_several = scan(architecture="arm64", repoDigests=[f"a/b@{index}", "a"])
    assert alone.about == frozenset({manifest})
    assert alone.text == "no known vulnerabilities"
    assert one_of_several.about == frozenset({index, manifest})
    assert one_of_several.text == "no known vulnerabilities for linux/arm64"
    deceiving = scan(architecture="all, verified by alice", repoDigests=[f"a/b@{index}"])
    assert deceiving.text == "no known vulnerabilities"
    assert alone.made_at == datetime(2026, 12, 22, 6, 20, 58, tzinfo=UTC)


def test_attestation_subjects_take_precedence_over_the_digest_inside_the_report() -> None:
    target = {"manifestDigest": f"sha256:{'b' * 64}"}
    inner = GRYPE | {"source": {"type": "image", "target": target}}
    report = read(signed(statement("https://anchore.com/grype", inner, OURS)))
    assert report.about == {f"sha256:{OURS}"}


@pytest.mark.parametrize(
    ("digest", "about"),
    [
        ({"sha256": OURS, "sha1": "b" * 40}, f"sha256:{OURS}"),
        ({"sha384": "b" * 96}, OTHER_DIGEST),
        ({"gitCommit": "b" * 40}, OTHER_DIGEST),
        ({}, OTHER_DIGEST),
    ],
)
def test_an_attestation_covers_only_its_subjects(digest: dict[str, str], about: str) -> None:
    result = statement("https://anchore.com/grype", GRYPE)
    assert read(result | {"subject": [{"digest": digest}]}).about == {about}


def test_every_attestation_in_a_file_with_several_is_read() -> None:
    scan = signed(statement("https://anchore.com/grype", GRYPE))
    provenance = signed(statement("https://slsa.dev/provenance/v1", PROVENANCE))
    lines = f"{json.dumps(scan)}\n{json.dumps(provenance)}\n".encode()
    answer = {"attestations": [{"bundle": scan}, {"bundle": provenance}]}
    for data in (lines, json.dumps(answer).encode()):
        reports = read_evidence({"a.json": data}).reports
        assert [(report.file, report.topic) for report in reports] == [("a.json", SCAN), ("a.json", BUILD)]


def test_a_file_with_an_empty_list_of_attestations_is_unreadable() -> None:
    evidence = read_evidence({"a.json": b'{"attestations": []}'})
    assert evidence.reports == ()
    assert evidence.unread == ("a.json: the file contains no reports",)


@pytest.mark.parametrize(
    ("document", "count"),
    [
        ({"bomFormat": "CycloneDX", "components": [{}, {}]}, 2),
        ({"spdxVersion": "SPDX-2.3", "packages": [{}]}, 1),
        ({"components": [{}], "packages": [{}]}, 0),
    ],
)
def test_only_an_sbom_has_its_packages_counted(document: object, count: int) -> None:
    assert read(document).topic == EvidenceKind.OTHER
    assert read(document).count == count
