# SPDX-License-Identifier: Apache-2.0
"""All that a request's evidence says: its findings, and the checks that it passes or fails."""

import codecs
import hashlib
from collections.abc import Mapping, Sequence
from pathlib import Path
from typing import Final

from quorumseal.addon_api.inspectors import InspectionInput, LocalFile
from quorumseal.addon_registry import ADD_ONS
from quorumseal.frozen import Frozen
from quorumseal.record.findings import Finding
from quorumseal.record.severity import Severity
from quorumseal_addons.inspect.findings import read_answer, warning, write_answer
from quorumseal_addons.inspect.sandbox import run_confined

PROVENANCE: Final = "provenance"
CHECKS: Final = frozenset(ADD_ONS["inspect"].checks)
"""Evidence decides these; signers state all others.  Each is also the code of the finding that it passed."""
MAX_MEMORY_BYTES: Final = 512 << 20
_MAX_CPU_SECONDS: Final = 10
_UNREADABLE: Final = warning("evidence-unreadable", "Reading the evidence takes too much time or memory")


class EvidenceEvaluation(Frozen):
    """What follows from the evidence."""

    findings: tuple[Finding, ...] = ()
    passed: frozenset[str] = frozenset()
    packages_with_scripts: frozenset[str] = frozenset()

    @property
    def failed(self) -> frozenset[str]:
        return CHECKS - self.passed


def judge_evidence(inputs: InspectionInput, *, until: float) -> EvidenceEvaluation:
    earlier = inputs.baseline.evidence if inputs.baseline else ()
    if not (inputs.evidence or earlier or inputs.checks & CHECKS):
        return EvidenceEvaluation()  # and no reader is loaded
    files, artifacts = _load(inputs.evidence), {file.name: _find_digests(file) for file in inputs.artifacts}
    try:
        findings, said = _read_claims(inputs, files, _load(earlier), artifacts, until)
    except ValueError:
        return EvidenceEvaluation(findings=(_UNREADABLE,))
    passed = {finding.code for finding in findings if finding.mark is Severity.CLAIM} & (
        CHECKS - {PROVENANCE}
    )
    if signed := [data for name in said.get("signed", ()) if (data := files.get(name))]:
        from quorumseal_addons.inspect.evidence.provenance_coverage import judge_provenance

        findings.append(judge_provenance(inputs, signed, artifacts, until=until))
        if findings[-1].mark is Severity.PROVED and all(
            finding.code != _UNREADABLE.code for finding in findings
        ):
            passed.add(PROVENANCE)
    elif PROVENANCE in inputs.checks:
        findings.append(warning("provenance-missing", "No signed provenance came with it"))
    return EvidenceEvaluation(
        findings=tuple(findings),
        passed=frozenset(passed),
        packages_with_scripts=frozenset(said.get("scripted", ())),
    )


def _read_claims(
    inputs: InspectionInput,
    files: Mapping[str, bytes | None],
    earlier: Mapping[str, bytes | None],
    artifacts: Mapping[str, frozenset[str]],
    until: float,
) -> tuple[list[Finding], dict[str, list[str]]]:
    from quorumseal_addons.inspect.evidence.files import read_evidence
    from quorumseal_addons.inspect.evidence.report import EvidenceKind, list_reports
    from quorumseal_addons.inspect.evidence.report_findings import find_claims

    def read() -> bytes:
        now, before = ([read_evidence(*each) for each in some.items()] for some in (files, earlier))
        return write_answer(
            find_claims(inputs, now, before, artifacts),
            signed={
                file.name
                for file in now
                for report in list_reports([file])
                if report.topic is EvidenceKind.PROVENANCE and report.is_signed
            },
            scripted={name for report in list_reports(now) for name in report.packages_with_scripts},
        )

    for encoding in ("utf-8-sig", "cp1252", "unicode_escape"):  # a confined process could not load them
        codecs.lookup(encoding)
    return read_answer(
        run_confined(read, memory_bytes=MAX_MEMORY_BYTES, cpu_seconds=_MAX_CPU_SECONDS, until=until)
    )


def _load(files: Sequence[LocalFile]) -> dict[str, bytes | None]:
    return {file.name: Path(file.path).read_bytes() if file.path else None for file in files}


def _find_digests(artifact: LocalFile) -> frozenset[str]:
    """Return the digests by which evidence may name an artifact: npm names its packages by SHA-512."""
    digests = {f"sha256:{artifact.sha256}"}
    if artifact.path is not None:
        with Path(artifact.path).open("rb") as file:
            digests.add(f"sha512:{hashlib.file_digest(file, 'sha512').hexdigest()}")
    return frozenset(digests)
