# SPDX-License-Identifier: Apache-2.0
"""Evaluates all the evidence of a request, and returns the findings and the checks that passed."""

import codecs
import hashlib
from collections import Counter
from collections.abc import Iterator, Sequence
from functools import partial
from pathlib import Path
from typing import Final

from quorumseal.record.finding_types import PROVENANCE, Finding, warning
from quorumseal.record.severity import Severity
from quorumseal.statements.sbom_files import SBOM_CHECK
from signer_agent.inspection.findings import read_answer
from signer_agent.inspection.inspector_runner import (
    INSPECTED_CHECKS,
    InspectionInput,
    InspectionResult,
    LocalFile,
)
from signer_agent.inspection.sandbox import run_sandboxed

MAX_MEMORY_BYTES: Final = 512 << 20
_MAX_CPU_SECONDS: Final = 10
_UNREADABLE: Final = warning("evidence-unreadable", "Reading the evidence took too much time or memory")


def evaluate_evidence(inputs: InspectionInput, *, until: float, has_sbom: bool) -> InspectionResult:
    """Parse the evidence in the sandbox, and then verify any signed provenance in this process.

    The provenance check passes only if this process verifies a signature, so a compromised sandboxed process
    cannot make that check pass. ``has_sbom`` says whether the release passes the ``sbom`` check.
    """
    earlier = inputs.baseline.evidence if inputs.baseline else ()
    if not (inputs.evidence or earlier or inputs.checks & INSPECTED_CHECKS):
        return InspectionResult()  # Returning early avoids the cost of importing the parsers.

    from signer_agent.inspection.evidence.checks import name_in_index
    from signer_agent.inspection.evidence.files import write_claims

    for encoding in ("utf-8-sig", "cp1252", "unicode_escape"):  # The sandbox cannot import these codecs.
        codecs.lookup(encoding)

    files = _load(inputs.evidence)
    digests = {file.name: _find_digests(file) for file in inputs.artifacts}
    # Nobody tests or scans an SBOM, so reports need not cover it.
    tested = {file.name: digests[file.name] for file in inputs.artifacts if not file.is_sbom} or dict(digests)
    for index, artifact, platform_names in _list_platforms(inputs):
        # A build produces every platform of its index, but a scan reads only one. An index has no files of
        # its own, so it needs no scan besides those of its platforms.
        index_digest = f"sha256:{index.sha256}"
        tested[index.name] |= digests[artifact.name]
        tested[artifact.name] |= {name_in_index(index_digest, name) for name in platform_names}
        digests[artifact.name] |= {index_digest}

    try:
        read = partial(write_claims, inputs, files, _load(earlier), tested, has_sbom=has_sbom)
        answer = run_sandboxed(read, memory_bytes=MAX_MEMORY_BYTES, cpu_seconds=_MAX_CPU_SECONDS, until=until)
        findings, signed_names = read_answer(answer)
    except ValueError:
        return InspectionResult(findings=(_UNREADABLE,))

    passed = _list_claimed_checks(findings)

    signed = []
    for name in signed_names:
        if data := files.get(name):
            signed.append(data)

    if signed:
        from signer_agent.inspection.evidence.provenance import evaluate_provenance

        built = {name: digests[name] for name in digests if name not in inputs.exempt_sboms}
        provenance = evaluate_provenance(inputs, signed, built, until=until)
        findings.append(provenance)
        are_all_readable = all(finding.code != _UNREADABLE.code for finding in findings)
        if provenance.severity is Severity.PROVED and are_all_readable:
            passed.add(PROVENANCE)
    elif PROVENANCE in inputs.checks:
        findings.append(warning("provenance-missing", "No signed build provenance is attached"))

    return InspectionResult(findings=tuple(findings), checks=frozenset(passed))


def _list_claimed_checks(findings: Sequence[Finding]) -> set[str]:
    """Return the checks that passed according to the sandboxed process, among those that it decides."""
    claimed = {finding.code for finding in findings if finding.severity is Severity.CLAIM}
    return claimed & (INSPECTED_CHECKS - {PROVENANCE, SBOM_CHECK})


def _list_platforms(inputs: InspectionInput) -> Iterator[tuple[LocalFile, LocalFile, list[str]]]:
    """Yield the index and the artifact of each platform, with the names that fit no other platform there.

    An image has platforms only if the registry has confirmed that its index lists exactly the requested ones.
    """
    artifacts = {file.name: file for file in inputs.artifacts}
    for image in inputs.images:
        index = artifacts[image.name]
        names = {platform.name: _list_short_names(platform.name) for platform in image.platforms}
        uses = Counter(name for short_names in names.values() for name in short_names)
        for platform, short_names in names.items():
            artifact = artifacts.get(f"{image.name}/{platform.replace('/', '-')}")
            if artifact and artifact.uri == index.uri:  # An image without an index has no such artifact.
                yield index, artifact, [name for name in short_names if uses[name] == 1]


def _list_short_names(platform: str) -> set[str]:
    """Return a platform's name without and with its variant, such as ``linux/arm`` and ``linux/arm/v7``."""
    parts = platform.split("/")
    return {"/".join(parts[:2]), "/".join(parts[:3])}


def _load(files: Sequence[LocalFile]) -> dict[str, bytes | None]:
    return {file.name: Path(file.path).read_bytes() if file.path else None for file in files}


def _find_digests(artifact: LocalFile) -> frozenset[str]:
    """Return the digests by which evidence may identify an artifact. Only npm packages need SHA-512."""
    digests = {f"sha256:{artifact.sha256}"}
    if artifact.path is not None and artifact.name.endswith(".tgz"):
        with Path(artifact.path).open("rb") as file:
            digests.add(f"sha512:{hashlib.file_digest(file, 'sha512').hexdigest()}")
    return frozenset(digests)
