# SPDX-License-Identifier: Apache-2.0
"""The required checks accept what real tools write for an honest build, and nothing less.

Surefire 3.2.5 wrote ``reports/surefire`` for JUnit 5, and we removed only the element ``properties``. Trivy
0.70 wrote ``reports/trivy`` with an empty database, for the image whose index is ``index.json`` there.
"""

import hashlib
import json
import re
import time
from datetime import UTC, datetime
from pathlib import Path

import pytest

from quorumseal.frozen import replace
from signer_agent.inspection.evidence.evaluation import evaluate_evidence
from signer_agent.inspection.images.model import ImagePlatform, LocalImage
from signer_agent.inspection.inspector_runner import InspectionInput, InspectionResult, LocalFile
from tests.signer_agent.inspection.sample_reports import DIGEST, GITHUB, GRYPE, SOURCE
from tests.signer_agent.inspection.samples import local, sample

pytestmark = pytest.mark.slow

REPORTS = Path(__file__).parent / "reports"
SCANNED_AT = datetime(2027, 1, 6, tzinfo=UTC)
INDEX = (REPORTS / "trivy/index.json").read_bytes()
INDEX_DIGEST = hashlib.sha256(INDEX).hexdigest()
PLATFORMS = {
    "/".join(filter(None, map(entry["platform"].get, ("os", "architecture", "variant")))): entry["digest"]
    for entry in json.loads(INDEX)["manifests"]
}


def image_release(index_digest: str = INDEX_DIGEST, *, is_confirmed: bool = True) -> InspectionInput:
    """Return a release of the scanned image. Only the registry's answer gives an image its platforms."""
    uri = "oci://registry.acme.example/widget:1.0"
    artifacts = [LocalFile(name="widget", sha256=index_digest, uri=uri)]
    for name, digest in PLATFORMS.items():
        artifacts.append(LocalFile(name=f"widget/{name.replace('/', '-')}", sha256=digest[-64:], uri=uri))

    platforms = tuple(ImagePlatform(name=name, settings=()) for name in PLATFORMS if is_confirmed)
    return sample(*artifacts, images=(LocalImage(name="widget", is_alone=True, platforms=platforms),))


def evaluate(inputs: InspectionInput, directory: Path, files: dict[str, bytes]) -> InspectionResult:
    evidence = tuple(local(directory, name, data) for name, data in files.items())
    inputs = replace(inputs, evidence=evidence, at=SCANNED_AT, source=SOURCE)
    return evaluate_evidence(inputs, until=time.monotonic() + 60, has_sbom=False)


def scans(names: str) -> dict[str, bytes]:
    return {name: (REPORTS / f"trivy/{name}.json").read_bytes() for name in names.split()}


def without_variants(files: dict[str, bytes]) -> dict[str, bytes]:
    """Return the reports as they are for an image whose variants are only in its index."""
    return {name: data.replace(b'"variant"', b'"unused"') for name, data in files.items()}


def details_of(result: InspectionResult) -> str:
    return "\n".join(detail for finding in result.findings for detail in finding.details)


@pytest.mark.parametrize(
    ("classes", "is_passed"),
    [
        ("Core", True),
        ("Core Windows Parser", True),
        ("Windows Parser", False),
        ("Core Windows Path", False),
        ("Core Parser Setup", False),
    ],
)
def test_surefires_reports_pass_if_tests_ran_and_none_failed(
    tmp_path: Path, classes: str, is_passed: bool
) -> None:
    files = {
        name: (REPORTS / f"surefire/TEST-example.acme.{name}Test.xml").read_bytes()
        for name in classes.split()
    }
    result = evaluate(sample(), tmp_path, files)
    assert [finding.code for finding in result.findings] == ["tests" if is_passed else "tests-failed"]
    assert ("tests" in result.checks) == is_passed
    assert ("2 skipped" in details_of(result)) == (classes in ("Core Windows Parser", "Windows Parser"))


def test_reports_without_tests_do_not_push_the_tests_that_ran_off_the_screen(tmp_path: Path) -> None:
    empty = (REPORTS / "surefire/TEST-example.acme.WindowsTest.xml").read_bytes()
    passing = (REPORTS / "surefire/TEST-example.acme.CoreTest.xml").read_bytes()
    result = evaluate(sample(), tmp_path, {"a": empty, "b": empty, "c": empty, "d": passing})
    assert re.match(r"[1-9]\d* tests? ran", details_of(result))


@pytest.mark.parametrize("failure", [b'<testsuite errors="1"/>', b"<testsuite><error/></testsuite>"])
def test_a_failure_counts_even_if_no_test_ran_in_its_report(tmp_path: Path, failure: bytes) -> None:
    passing = (REPORTS / "surefire/TEST-example.acme.CoreTest.xml").read_bytes()
    assert not evaluate(sample(), tmp_path, {"passing": passing, "failing": failure}).checks


@pytest.mark.parametrize("names", ["amd64 arm64 arm-v6 arm-v7", "amd64 arm64 arm-v6 arm-v7-by-digest"])
def test_a_trivy_scan_of_each_platform_passes(tmp_path: Path, names: str) -> None:
    assert evaluate(image_release(), tmp_path, scans(names)).checks == {"vulnerabilities"}


def test_a_scan_of_each_platforms_digest_needs_no_scan_of_the_index(tmp_path: Path) -> None:
    (report,) = scans("arm-v7-by-digest").values()
    scanned = PLATFORMS["linux/arm/v7"].encode()
    files = {digest[-64:]: report.replace(scanned, digest.encode()) for digest in PLATFORMS.values()}
    assert evaluate(image_release(), tmp_path, files).checks == {"vulnerabilities"}


@pytest.mark.parametrize(
    ("files", "uncovered"),
    [
        (scans("amd64 arm-v6 arm-v7"), ["arm64"]),
        (scans("amd64 arm64 arm-v7 arm-v7-by-digest"), ["arm-v6"]),
        (without_variants(scans("amd64 arm64 arm-v6 arm-v7")), ["arm-v6", "arm-v7"]),
    ],
)
def test_a_scan_covers_only_the_one_platform_that_its_name_fits(
    tmp_path: Path, files: dict[str, bytes], uncovered: list[str]
) -> None:
    result = evaluate(image_release(), tmp_path, files)
    assert not result.checks
    assert re.findall(r"no report covers widget/linux-([\w-]+)", details_of(result)) == uncovered
    assert "a scan of each platform's digest" in details_of(result)


def grype_scan_through_docker(platform: str) -> bytes:
    """Return the fields that Grype 0.110 writes. It composes a manifest that is not in the registry."""
    target = {
        "manifestDigest": f"sha256:{hashlib.sha256(platform.encode()).hexdigest()}",
        "repoDigests": [f"registry.acme.example/widget@sha256:{INDEX_DIGEST}"],
        **dict(zip(("os", "architecture", "variant"), platform.split("/"), strict=False)),
    }
    database = {"db": {"status": {"built": SCANNED_AT.isoformat()}}}
    return json.dumps(
        GRYPE | {"source": {"type": "image", "target": target}, "descriptor": database}
    ).encode()


@pytest.mark.parametrize("unscanned", [[], ["arm64"]])
def test_a_grype_scan_through_docker_covers_the_platform_that_it_names(
    tmp_path: Path, unscanned: list[str]
) -> None:
    files = {"sbom": b'{"bomFormat": "CycloneDX", "components": [{"name": "libc"}]}'}
    for platform in PLATFORMS:
        if platform.removeprefix("linux/") not in unscanned:
            files[platform.replace("/", "-")] = grype_scan_through_docker(platform)

    result = evaluate(image_release(), tmp_path, files)

    assert re.findall(r"no report covers widget/linux-([\w-]+)", details_of(result)) == unscanned
    assert ("vulnerabilities" in result.checks) == (not unscanned)


def test_a_scan_of_another_index_fails_and_is_named(tmp_path: Path) -> None:
    result = evaluate(image_release("0" * 64), tmp_path, scans("amd64 arm64 arm-v6 arm-v7"))
    assert not result.checks
    assert "arm64 names no file of this release" in details_of(result)


@pytest.mark.parametrize("is_confirmed", [True, False])
def test_evidence_of_an_index_covers_its_platforms_only_if_the_registry_confirms_them(
    tmp_path: Path, is_confirmed: bool
) -> None:
    scanned = evaluate(image_release(is_confirmed=is_confirmed), tmp_path, scans("amd64 arm64 arm-v6 arm-v7"))
    built = evaluate(image_release(DIGEST[-64:], is_confirmed=is_confirmed), tmp_path, {"build": GITHUB})
    assert scanned.checks | built.checks == ({"vulnerabilities", "provenance"} if is_confirmed else set())


def test_a_file_that_is_named_like_a_platform_is_not_covered_by_the_image(tmp_path: Path) -> None:
    release = image_release(DIGEST[-64:])
    *others, last = release.artifacts
    release = replace(release, artifacts=(*others, replace(last, uri=None)))
    assert not evaluate(release, tmp_path, {"build": GITHUB}).checks
