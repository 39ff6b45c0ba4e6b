# SPDX-License-Identifier: Apache-2.0
"""The data model for parsed evidence, which reduces every report format to the facts that approvers need."""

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
    """Provenance with a signature, which has not been verified at this point."""
    OTHER = "other"
    """A file that is not interpreted, such as a software bill of materials (SBOM)."""


class EvidenceReport(Frozen):
    """A summary of one report. The strings come from the evidence and must be shown as untrusted text."""

    topic: EvidenceKind
    text: str = ""
    """A one-line summary of a test report or a scan."""
    passed: bool | None = None
    """Whether the report passes when considered alone, or None if it is inconclusive."""
    is_empty: bool = False
    """Whether this is a test report in which no test ran or failed. Alone, such a report does not pass."""
    count: int = 0
    """The number of tests, packages, or findings. A scan that lists none may not have examined anything."""
    about: frozenset[str] = frozenset()
    """Digests of the artifacts that the report names: ``sha256:…``, ``sha512:…`` or ``OTHER_DIGEST``."""
    platform: str = ""
    """The platform that a scan read, such as ``linux/arm64``, if the scan gives only its index's digest."""
    made_at: datetime | None = None
    """When the tests ran or, for a scan, when its vulnerability database was built."""
    details: tuple[str, ...] = ()
    """The failed tests or the severe vulnerabilities, including those that a scanner was told to ignore."""
    file: str = ""
    """The name of the evidence file, which can contain several reports."""


class Evidence(Frozen):
    """What the evidence files of one request contain."""

    reports: tuple[EvidenceReport, ...] = ()
    unread: tuple[str, ...] = ()
    """The name and the problem of each file that was unavailable or could not be parsed."""
    has_released_sbom: bool = False
    """Whether an SBOM among the release's own files shows that there were packages to scan."""

    def of_kind(self, topic: EvidenceKind) -> list[EvidenceReport]:
        return [report for report in self.reports if report.topic is topic]
