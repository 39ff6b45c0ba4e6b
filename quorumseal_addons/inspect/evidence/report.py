# SPDX-License-Identifier: Apache-2.0
"""What one file of evidence says, in the few facts that a person needs."""

from collections.abc import Iterable
from datetime import datetime
from enum import StrEnum, unique
from typing import Final

from quorumseal.frozen import Frozen

OTHER_DIGEST: Final = "another kind of digest"
"""Stands in ``about`` for files that a report names only by digests unknown here, such as SHA-1."""


@unique
class EvidenceKind(StrEnum):
    """What a report is about, recognised by its content."""

    TESTS = "tests"
    VULNERABILITIES = "vulnerabilities"
    PROVENANCE = "provenance"
    CONTENTS = "contents"
    """Which packages are inside."""
    EXCUSES = "excuses"
    """Which vulnerabilities do no harm here, and why (VEX)."""
    FINDINGS = "findings"
    """What a static analysis found."""
    SUMMARY = "summary"
    """The result of other checks, such as a policy engine's."""
    OTHER = "other"
    """A form that this program doesn't know."""


class Vulnerability(Frozen):
    """A vulnerability that is high or critical, or an excuse for one."""

    names: frozenset[str]
    """All names of the same vulnerability, such as its CVE and GHSA numbers."""
    text: str
    """Where it is and how severe; or why it does no harm."""


class EvidenceReport(Frozen):
    """What one file of evidence says.  Its texts come from the file: draw them as foreign text."""

    topic: EvidenceKind
    text: str
    """One line for people."""
    passed: bool | None = None
    """What the report alone would mean; None if it decides nothing."""
    count: int = 0
    """How many tests, packages or findings it lists.  A scan that lists none may have looked at nothing."""
    about: frozenset[str] = frozenset()
    """Digests of the artifacts that the report names: ``sha256:…``, ``sha512:…`` or ``OTHER_DIGEST``."""
    made_at: datetime | None = None
    """When its tests ran; for a scan, when its data was made."""
    details: tuple[str, ...] = ()
    """For instance the names of failed tests."""
    severe: tuple[Vulnerability, ...] = ()
    """High and critical vulnerabilities, those that the scan was told to ignore, too."""
    excuses: tuple[Vulnerability, ...] = ()
    """Vulnerabilities that do no harm here, as the file says."""
    is_signed: bool = False
    """Whether the file has a signature; only ``provenance.py`` verifies one."""
    packages_with_scripts: frozenset[str] = frozenset()
    """Packages that run a command when they are installed, as a lock file says."""
    others: tuple["EvidenceReport", ...] = ()
    """What else the same file says: one file can have several attestations."""


class EvidenceFile(Frozen):
    """Evidence that a request names, as far as this machine could read it."""

    name: str
    report: EvidenceReport | None = None
    """None if the file was not to be had, or could not be read."""
    problem: str = ""
    """Why there is no report."""


def list_reports(evidence: Iterable[EvidenceFile]) -> list[EvidenceReport]:
    return [report for file in evidence if file.report for report in (file.report, *file.report.others)]


def list_unread(evidence: Iterable[EvidenceFile]) -> list[str]:
    return [f"{file.name}: {file.problem}" for file in evidence if file.report is None]
