# SPDX-License-Identifier: Apache-2.0
"""Parses software bills of materials (SBOMs) in the CycloneDX and SPDX 2 formats, and npm lock files."""

from collections.abc import Collection
from typing import Final

from quorumseal.frozen import replace
from quorumseal.terminal.formatting import count_text
from signer_agent.inspection.evidence.json_reader import JsonNode, find_digest, read_digest
from signer_agent.inspection.evidence.report_model import (
    OTHER_DIGEST,
    EvidenceKind,
    EvidenceReport,
    Vulnerability,
)
from signer_agent.inspection.evidence.vulnerability_scans import SEVERITIES, Rated, report_vulnerabilities

_NO_PACKAGES: Final = (
    "no packages listed; the tool may have scanned the wrong target, such as a compressed file"
)
_UNKNOWN_FILE: Final = ", but for a file with only a SHA-1 or similar hash, which may not be in this release"


def read_cyclonedx(document: JsonNode) -> EvidenceReport:
    """Parse a CycloneDX SBOM. If it lists vulnerabilities, it is treated as a scan with no database date."""
    root = document.part("metadata").part("component")
    hashes = [(node.text("alg"), node.text("content")) for node in root.parts("hashes")]
    # Syft writes the digest of the scanned file or image in the version field.
    about = _read_digests(hashes, find_digest(root.text("version")))
    if found := [_read_vulnerability(node) for node in document.parts("vulnerabilities")]:
        return report_vulnerabilities(found, about=about)
    packages = sum(node.text("type") != "file" for node in document.parts("components"))
    return _report_packages(packages, about)


def _read_vulnerability(vulnerability: JsonNode) -> Rated:
    name = vulnerability.text("id")
    severities = [rating.text("severity").lower() for rating in vulnerability.parts("ratings")]
    severity = next((severity for severity in SEVERITIES if severity in severities), "")
    names = {name, *(reference.text("id") for reference in vulnerability.parts("references"))}
    packages = ", ".join(node.text("ref") for node in vulnerability.parts("affects"))
    return severity, Vulnerability(names=frozenset(names), text=f"{name} in {packages}, {severity}")


def read_spdx(document: JsonNode) -> EvidenceReport:
    """Parse an SPDX 2 SBOM. The package that the document describes is not counted among the contents."""
    described = set(document.texts("documentDescribes"))
    for relationship in document.parts("relationships"):
        if relationship.text("relationshipType") == "DESCRIBES":
            described.add(relationship.text("relatedSpdxElement"))
    packages = list(document.parts("packages"))
    roots = [package for package in packages if package.text("SPDXID") in described]
    checksums = [node for root in roots for node in root.parts("checksums")]
    about = _read_digests([(node.text("algorithm"), node.text("checksumValue")) for node in checksums])
    return _report_packages(len(packages) - len(roots), about)


def _read_digests(
    digests: Collection[tuple[str, str]], others: frozenset[str] = frozenset()
) -> frozenset[str]:
    known = others.union(*(read_digest(algorithm, text) for algorithm, text in digests))
    return known or frozenset({OTHER_DIGEST} if digests else ())


def read_npm_lock(document: JsonNode) -> EvidenceReport:
    """Parse an npm lock file, and count the packages that have an install script."""
    packages = {name: JsonNode(entry) for name, entry in document.part("packages").fields.items() if name}
    scripted = sum(package.fields.get("hasInstallScript") is True for package in packages.values())
    report = _report_packages(len(packages))
    if not packages:
        return replace(report, text="no packages listed; the lock file may be from an older version of npm")
    return replace(report, text=f"{count_text(len(packages), 'package')}, {scripted} with an install script")


def _report_packages(packages: int, about: frozenset[str] = frozenset()) -> EvidenceReport:
    text = f"{count_text(packages, 'package')} listed" if packages else _NO_PACKAGES
    return EvidenceReport(
        topic=EvidenceKind.CONTENTS,
        text=text + (_UNKNOWN_FILE if OTHER_DIGEST in about else ""),
        passed=None if packages else False,
        count=packages,
        about=about,
    )
