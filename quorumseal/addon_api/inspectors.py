# SPDX-License-Identifier: Apache-2.0
"""Inspectors look into artifacts.  Each is a child process, so no parser runs beside a signing key."""

import hashlib
import json
from collections.abc import Sequence
from datetime import datetime
from typing import Final

from quorumseal.addon_api.child_process import ask_child
from quorumseal.addon_registry import INSPECTED_CHECKS, INSPECTORS
from quorumseal.errors import QuorumsealError
from quorumseal.proofs.strict_json.document import read_json
from quorumseal.proofs.strict_json.fields import FieldReader
from quorumseal.proofs.strict_json.objects import JsonObject, Name
from quorumseal.record.findings import MAX_FINDINGS_BYTES, Finding
from quorumseal.record.severity import Severity

MAX_INSPECTION_SECONDS: Final = 120.0
MAX_INSPECTION_BYTES: Final = MAX_FINDINGS_BYTES
INSPECTOR_FAILED: Final = "inspector-failed"


class LocalFile(JsonObject):
    """An artifact or evidence, as the request names it."""

    name: str
    sha256: str
    path: str | None = None
    """A private copy with these bytes, if this machine has one."""
    uri: str | None = None
    """Only an image has one."""

    @property
    def key(self) -> str:
        """What an inspector remembers it by.  How bytes are read depends on their name."""
        return hashlib.sha256(f"{self.sha256} {self.name}".encode()).hexdigest()


class Baseline(JsonObject):
    """The last release that a full quorum approved, and that still stands."""

    version: str
    asked_at: datetime
    artifacts: tuple[LocalFile, ...]
    evidence: tuple[LocalFile, ...] = ()


class JobSource(JsonObject):
    """The source code for which a CI job ran, according to the job's verified token."""

    repository: str
    """The repository with its host, such as ``github.com/acme/widget``."""
    commit: str


class InspectionInput(JsonObject):
    """What an inspector reads from its standard input."""

    product: Name
    version: str
    requester: str
    at: datetime
    artifacts: tuple[LocalFile, ...]
    evidence: tuple[LocalFile, ...] = ()
    checks: frozenset[Name] = frozenset()
    """Those that the rule asks of any role, waived or not."""
    source: str | None = None
    """The product's repository, as the policy names it."""
    job: JobSource | None = None
    """Set if a CI job made the request.  Provenance must then name the same repository and commit."""
    baseline: Baseline | None = None
    """Without one, everything counts as new."""
    memory: str | None = None
    """The inspectors' own directory.  An earlier artifact is not looked for if a file there has its ``key``."""
    fetch: tuple[str, ...] = ()
    """The prefixes of the addresses that an inspector may contact, as in the agent's ``fetch`` setting."""


class InspectionResult(JsonObject):
    """What it writes to its standard output."""

    findings: tuple[Finding, ...] = ()
    checks: frozenset[Name] = frozenset()
    """Those that passed."""
    failed: frozenset[Name] = frozenset()
    """Those that it decides, and that did not pass.  No signer can just state them."""

    @classmethod
    def unanswered(cls, says: str) -> "InspectionResult":
        """Whoever can crash or stall an inspector must gain nothing: this is the worst that it could say."""
        return cls(
            findings=(Finding(code=INSPECTOR_FAILED, mark=Severity.CRITICAL, says=says),),
            failed=INSPECTED_CHECKS,
        )


def inspect(
    inputs: InspectionInput,
    modules: Sequence[str] = INSPECTORS,
    *,
    max_seconds: float = MAX_INSPECTION_SECONDS,
) -> InspectionResult:
    """Return what all inspectors found."""
    answers = [_ask(module, inputs, max_seconds) for module in modules]
    return InspectionResult(
        findings=tuple(finding for result in answers for finding in result.findings),
        checks=frozenset(check for result in answers for check in result.checks),
        failed=frozenset(check for result in answers for check in result.failed),
    )


def _ask(module: str, inputs: InspectionInput, max_seconds: float) -> InspectionResult:
    question = json.dumps(inputs.to_json()).encode()
    try:
        written = ask_child(module, question, max_bytes=MAX_INSPECTION_BYTES, max_seconds=max_seconds)
        return InspectionResult.read(FieldReader(read_json(written, max_bytes=MAX_INSPECTION_BYTES)))
    except QuorumsealError:
        says = f"Files and evidence were not looked into: {module} gave no answer"
        return InspectionResult.unanswered(f"{says}. Try again, or install Quorumseal again")
