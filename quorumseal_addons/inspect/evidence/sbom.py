# SPDX-License-Identifier: Apache-2.0
"""Reads lists of the packages inside an artifact: CycloneDX, SPDX 2, and npm's lock files."""

from collections.abc import Collection
from typing import Final

from quorumseal.frozen import replace
from quorumseal.terminal.formatting import count_text
from quorumseal_addons.inspect.evidence.json_reader import JsonNode, find_digest, read_digest
from quorumseal_addons.inspect.evidence.report import (
    OTHER_DIGEST,
    EvidenceKind,
    EvidenceReport,
    Vulnerability,
)
from quorumseal_addons.inspect.evidence.vulnerability_scans import SEVERITIES, Rated, report_vulnerabilities

_NOTHING: Final = "it lists no package: its tool looked at the wrong thing, such as a packed file"
_UNKNOWN_FILE: Final = (
    ", of a file that it names only by SHA-1 or the like: nothing shows that it is this one"
)


def read_cyclonedx(document: JsonNode) -> EvidenceReport:
    """Read a list of packages; with vulnerabilities it is a scan, which doesn't say how old its data is."""
    root = document.part("metadata").part("component")
    hashes = [(node.text("alg"), node.text("content")) for node in root.parts("hashes")]
    # In the version, syft writes the digest of a file or an image.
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
    """Read which packages npm installs, and which of them run a command then."""
    packages = {name: JsonNode(each) for name, each in document.part("packages").fields.items() if name}
    scripted = {
        package.text("name") or name.rpartition("node_modules/")[2]  # npm can install one as another
        for name, package in packages.items()
        if package.fields.get("hasInstallScript") is True
    }
    report = _report_packages(len(packages))
    if not packages:
        return replace(report, text="it names no package; an older npm may have written it")
    run = f"{len(scripted)} with a command that runs at installation"
    return replace(
        report,
        text=f"{count_text(len(packages), 'package')}, {run}",
        packages_with_scripts=frozenset(scripted),
    )


def _report_packages(packages: int, about: frozenset[str] = frozenset()) -> EvidenceReport:
    text = f"{count_text(packages, 'package')} inside" if packages else _NOTHING
    return EvidenceReport(
        topic=EvidenceKind.CONTENTS,
        text=text + (_UNKNOWN_FILE if OTHER_DIGEST in about else ""),
        passed=None if packages else False,
        count=packages,
        about=about,
    )
