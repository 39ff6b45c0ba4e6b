# SPDX-License-Identifier: Apache-2.0
"""The data model for parsed evidence, which reduces every report format to the facts that approvers need."""

from collections.abc import Iterable
from datetime import datetime
from enum import StrEnum, unique
from typing import Final

from quorumseal.frozen import Frozen

OTHER_DIGEST: Final = "another kind of digest"
"""A placeholder in ``EvidenceReport.about`` for a file that has only an unsupported digest, such as SHA-1."""


@unique
class EvidenceKind(StrEnum):
    """The kind of a report, as detected from its contents."""

    TESTS = "tests"
    VULNERABILITIES = "vulnerabilities"
    PROVENANCE = "provenance"
    CONTENTS = "contents"
    """A list of the packages in an artifact: a software bill of materials (SBOM) or a lock file."""
    EXCUSES = "excuses"
    """A VEX document, which declares that certain vulnerabilities do not affect the product."""
    FINDINGS = "findings"
    """The results of a static analysis."""
    SUMMARY = "summary"
    """The result of other checks, such as the verdict of a policy engine."""
    OTHER = "other"
    """A file in an unsupported format."""


class Vulnerability(Frozen):
    """A vulnerability of high or critical severity, or a VEX statement that declares one harmless."""

    names: frozenset[str]
    """All names of the same vulnerability, such as its CVE and GHSA numbers."""
    text: str
    """The affected package and the severity or, for a VEX statement, the justification."""


class EvidenceReport(Frozen):
    """A summary of one report. The strings come from the evidence and must be shown as untrusted text."""

    topic: EvidenceKind
    text: str
    """A one-line summary for approvers."""
    passed: bool | None = None
    """Whether the report passes when considered alone, or None if it is inconclusive."""
    count: int = 0
    """The number of tests, packages, or findings. A scan that lists none may not have examined anything."""
    about: frozenset[str] = frozenset()
    """Digests of the artifacts that the report names: ``sha256:…``, ``sha512:…`` or ``OTHER_DIGEST``."""
    made_at: datetime | None = None
    """When the tests ran or, for a scan, when its vulnerability database was built."""
    details: tuple[str, ...] = ()
    """Additional lines, such as the names of failed tests."""
    severe: tuple[Vulnerability, ...] = ()
    """The high and critical vulnerabilities, including those that the scanner was configured to ignore."""
    vex_claims: tuple[Vulnerability, ...] = ()
    """The vulnerabilities that the file declares harmless or fixed in this product."""
    is_signed: bool = False
    """Whether the file has a signature. The signature has not been verified at this point."""
    others: tuple["EvidenceReport", ...] = ()
    """The remaining reports, if the file contains several attestations."""


class EvidenceFile(Frozen):
    """An evidence file of a request, with either its parsed report or the reason why there is none."""

    name: str
    report: EvidenceReport | None = None
    """The parsed report, or None if the file was unavailable or could not be parsed."""
    problem: str = ""
    """The reason why ``report`` is None."""


def list_reports(evidence: Iterable[EvidenceFile]) -> list[EvidenceReport]:
    """Return all reports in the files, including the additional reports of files that contain several."""
    return [report for file in evidence if file.report for report in (file.report, *file.report.others)]


def list_unread(evidence: Iterable[EvidenceFile]) -> list[str]:
    """Return the name and the problem of each file that could not be read."""
    return [f"{file.name}: {file.problem}" for file in evidence if file.report is None]
