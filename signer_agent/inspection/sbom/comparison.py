# SPDX-License-Identifier: Apache-2.0
"""Compares all SBOMs of a release with all of the baseline's, and decides the ``sbom`` check."""

from collections.abc import Iterator
from typing import NamedTuple

from quorumseal.record.finding_types import Finding, critical, unchecked, warning
from quorumseal.statements.sbom_files import SBOM_CHECK
from quorumseal.terminal.formatting import count_text
from signer_agent.inspection.contents.release_files import match_artifacts
from signer_agent.inspection.evidence.json_reader import UnreadableEvidenceError
from signer_agent.inspection.inspector_runner import InspectionInput, InspectionResult, LocalFile
from signer_agent.inspection.sbom.changes import (
    Comparison,
    claim_with_list,
    describe_changes,
    group_by_package,
)
from signer_agent.inspection.sbom.parser import Sbom
from signer_agent.inspection.sbom.sandboxed_reader import read_sbom


def evaluate_sboms(inputs: InspectionInput, *, until: float) -> InspectionResult:
    """Return the findings about the SBOMs. The check passes if there are some, and none causes a warning."""
    files = [file for file in inputs.artifacts if file.is_sbom]
    if not files:
        return InspectionResult(findings=tuple(_report_absence(inputs)))

    findings = list[Finding]()
    sboms = {}
    for file in files:
        if file.path is None:  # The agent's review warns about this.
            continue
        try:
            sboms[file] = read_sbom(file, until=until)
        except UnreadableEvidenceError as error:
            message = "A file is named like an SBOM, but cannot be read as one"
            findings.append(critical("sbom-invalid", message, [f"{error} ({file.name})"]))
        else:
            findings += _examine(inputs, file, sboms[file])

    if sboms:
        findings += _compare(inputs, sboms, until)

    if len(sboms) < len(files) or any(finding.is_warning for finding in findings):
        return InspectionResult(findings=tuple(findings))
    return InspectionResult(findings=tuple(findings), checks=frozenset({SBOM_CHECK}))


def _report_absence(inputs: InspectionInput) -> Iterator[Finding]:
    if SBOM_CHECK in inputs.checks:
        yield warning("sbom-missing", "The policy requires an SBOM, but the request was made without --sbom")
    elif inputs.baseline and any(file.is_sbom for file in inputs.baseline.artifacts):
        yield warning("sbom-missing", "The release has no SBOM, unlike the previous release")


def _examine(inputs: InspectionInput, file: LocalFile, sbom: Sbom) -> Iterator[Finding]:
    released = {artifact.sha256 for artifact in inputs.artifacts if not artifact.is_sbom}
    if others := sorted(sbom.about - released):
        message = "The SBOM describes a file or image that is not in this release"
        yield warning("sbom-other-artifact", message, [f"sha256:{digest} ({file.name})" for digest in others])

    if len(sbom.roots) <= 1 and sbom.components <= sbom.roots:
        message = "The SBOM lists no components. Its tool may not have unpacked the release"
        yield warning("sbom-empty", message, [file.name])


class SbomPair(NamedTuple):
    """An SBOM in the baseline and in the release. One side is None if the SBOM was added or dropped."""

    name: str
    old: LocalFile | None
    new: LocalFile | None


def pair_sboms(inputs: InspectionInput) -> list[SbomPair]:
    """Return pairs that include every SBOM of both releases.

    Pooling the components instead would hide one that is new to an image, if another image already had it.
    """
    earlier = inputs.baseline.artifacts if inputs.baseline else ()
    old = [file for file in earlier if file.is_sbom]
    new = [file for file in inputs.artifacts if file.is_sbom]
    if len(old) == len(new) == 1:
        return [SbomPair(new[0].name, old[0], new[0])]

    matches = match_artifacts(inputs)
    pairs = [SbomPair(file.name, matches.get(file.name), file) for file in new]
    succeeded = {pair.old for pair in pairs}
    return pairs + [SbomPair(file.name, file, None) for file in old if file not in succeeded]


def _compare(inputs: InspectionInput, sboms: dict[LocalFile, Sbom], until: float) -> Iterator[Finding]:
    pairs = pair_sboms(inputs)
    comparisons = []
    for pair in pairs:
        if pair.new and pair.new not in sboms:
            continue
        try:
            old = read_sbom(pair.old, until=until).components if pair.old else frozenset()
        except UnreadableEvidenceError as error:
            message = "A previous SBOM cannot be read, so the changes to its components are unknown"
            yield unchecked("sbom-not-compared", message, [f"{error} ({pair.name})"])
            continue

        new = sboms[pair.new].components if pair.new else frozenset()
        comparisons.append(Comparison(old=old, new=new, file_name=pair.name))

    source = f"according to {inputs.requester}'s SBOM"
    changes = list(describe_changes(comparisons, source))
    is_unchanged = len(comparisons) == len(pairs) and not changes
    yield _summarize(list(sboms.values()), source, is_unchanged=is_unchanged)
    yield from changes


def _summarize(sboms: list[Sbom], source: str, *, is_unchanged: bool) -> Finding:
    packages = group_by_package(component for sbom in sboms for component in sbom.components)
    count = count_text(len(packages), "component")
    if is_unchanged:
        count += " and no changes"

    roots = {f"describes {root.name} {root.version}" for sbom in sboms for root in sbom.roots}
    return claim_with_list("sbom", f"{count}, {source}", sorted(roots))
