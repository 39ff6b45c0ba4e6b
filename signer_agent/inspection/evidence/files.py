# SPDX-License-Identifier: Apache-2.0
"""Detects the format of an evidence file and parses it into reports."""

from collections.abc import Mapping
from itertools import islice
from typing import Final

from quorumseal.frozen import replace
from signer_agent.inspection.evidence.attestations import list_attestations, read_attestation
from signer_agent.inspection.evidence.checks import Artifacts, find_claims
from signer_agent.inspection.evidence.json_reader import JsonNode, UnreadableEvidenceError, read_documents
from signer_agent.inspection.evidence.junit import read_junit
from signer_agent.inspection.evidence.report_model import Evidence, EvidenceKind, EvidenceReport
from signer_agent.inspection.findings import write_answer
from signer_agent.inspection.inspector_runner import InspectionInput

MAX_REPORTS: Final = 64
"""The most reports that one file of attestations may contain."""
MAX_NAMES: Final = 1000
MAX_DETAILS: Final = 20
_MAX_SPACE_CHARS: Final = 100


def write_claims(
    inputs: InspectionInput,
    files: Mapping[str, bytes | None],
    earlier: Mapping[str, bytes | None],
    artifacts: Artifacts,
    *,
    has_sbom: bool,
) -> bytes:
    """Parse the evidence of a release and its baseline, and return the output of the sandboxed process."""
    evidence = replace(read_evidence(files), has_released_sbom=has_sbom)
    signed = {report.file for report in evidence.of_kind(EvidenceKind.PROVENANCE)}
    findings = find_claims(inputs, evidence, read_evidence(earlier), artifacts)
    return write_answer(findings, signed)


def read_evidence(files: Mapping[str, bytes | None]) -> Evidence:
    """Parse evidence files, given by name, and record their errors in the result. A missing file is None."""
    reports = list[EvidenceReport]()
    unread = list[str]()
    for name, data in files.items():
        try:
            if data is None:
                raise UnreadableEvidenceError("the file was erased or withheld")
            reports += [replace(report, file=name) for report in read_file(data)]
        except UnreadableEvidenceError as error:
            unread.append(f"{name}: {error}")
        except MemoryError:
            unread.append(f"{name}: reading the file takes too much memory")
        except Exception as error:  # A parser that crashes on one malicious file must not hide the others.
            unread.append(f"{name}: the file is malformed ({type(error).__name__})")

    return Evidence(reports=tuple(reports), unread=tuple(unread))


def read_file(data: bytes) -> list[EvidenceReport]:
    """Parse an evidence file in the format that its contents indicate. The file name is never used.

    Raises:
        UnreadableEvidenceError: The file is malformed, ambiguous, or exceeds a limit.
    """
    beginning = data[:_MAX_SPACE_CHARS].removeprefix(b"\xef\xbb\xbf").lstrip()
    is_html = beginning.lower().startswith(b"<!doctype html")  # In lowercase, this would be malformed XML.
    is_xml = beginning.startswith((b"<", b"\xfe\xff", b"\xff\xfe"))  # The last two are byte order marks.
    if is_xml and not is_html:
        return [_limit(read_junit(data))]
    if not beginning.startswith(b"{"):
        return [EvidenceReport(topic=EvidenceKind.OTHER)]

    documents = map(JsonNode, read_documents(data))
    attestations = (node for document in documents for node in list_attestations(document))
    reports = [_limit(read_attestation(node)) for node in islice(attestations, MAX_REPORTS)]

    if next(attestations, None) is not None:
        raise UnreadableEvidenceError(f"the file contains more than {MAX_REPORTS} reports")
    if not reports:
        raise UnreadableEvidenceError("the file contains no reports")
    return reports


def _limit(report: EvidenceReport) -> EvidenceReport:
    """Truncate the details, which are only displayed, and reject a report that names too many files."""
    if len(report.about) > MAX_NAMES:
        raise UnreadableEvidenceError(f"the report names more than {MAX_NAMES} files")
    return replace(report, details=report.details[:MAX_DETAILS])
