# SPDX-License-Identifier: Apache-2.0
"""Inspectors look into artifacts.  Each is a child process, so no parser runs beside a signing key."""

import subprocess
import sys
from collections.abc import Sequence
from tempfile import TemporaryFile
from typing import Final

from quorumseal.cli.table import INSPECTORS
from quorumseal.proofs.strict_json.document import canonical_json, read_json
from quorumseal.proofs.strict_json.fields import Fields
from quorumseal.proofs.strict_json.objects import JsonObject, Name
from quorumseal.record.findings import Finding
from quorumseal.record.marks import Mark
from quorumseal.refusal import Refusal

MAX_INSPECTION_SECONDS: Final = 120.0
MAX_INSPECTION_BYTES: Final = 128 << 10


class LocalFile(JsonObject):
    """An artifact or evidence, by its name in the request, and where it lies on this machine."""

    name: str
    path: str


class Sample(JsonObject):
    """What an inspector reads from its standard input."""

    product: Name
    version: str
    artifacts: tuple[LocalFile, ...]
    evidence: tuple[LocalFile, ...] = ()
    baseline: tuple[LocalFile, ...] = ()
    """The artifacts of the release before; without any, everything counts as new."""


class Inspection(JsonObject):
    """What it writes to its standard output."""

    findings: tuple[Finding, ...] = ()
    checks: frozenset[Name] = frozenset()
    """Those that passed."""


def inspect(
    sample: Sample, modules: Sequence[str] = INSPECTORS, *, max_seconds: float = MAX_INSPECTION_SECONDS
) -> Inspection:
    """Return what all inspectors found."""
    answers = [_ask(module, sample, max_seconds) for module in modules]
    return Inspection(
        findings=tuple(finding for each in answers for finding in each.findings),
        checks=frozenset(check for each in answers for check in each.checks),
    )


def _ask(module: str, sample: Sample, max_seconds: float) -> Inspection:
    try:
        with TemporaryFile() as answer:
            subprocess.run(  # noqa: S603 - a module of our own table
                # -P: else Python would load modules from the present folder, where a download can be.
                [sys.executable, "-P", "-m", module],
                input=canonical_json(sample.to_json()),
                stdout=answer,
                stderr=subprocess.DEVNULL,
                timeout=max_seconds,
                check=True,
            )
            answer.seek(0)
            written = answer.read(MAX_INSPECTION_BYTES + 1)
        return Inspection.read(Fields(read_json(written, max_bytes=MAX_INSPECTION_BYTES)))
    except (OSError, subprocess.SubprocessError, Refusal):
        says = f"{module} gave no answer, so what it looks for was not looked into"
        return Inspection(findings=(Finding(code="inspector-failed", mark=Mark.UNKNOWN, says=says),))
