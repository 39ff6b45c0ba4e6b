# SPDX-License-Identifier: Apache-2.0
"""Detects the format of a JSON report from its contents, because file names can be misleading."""

from collections.abc import Callable
from typing import Final

from signer_agent.inspection.evidence.json_reader import JsonNode, UnreadableEvidenceError
from signer_agent.inspection.evidence.report_model import EvidenceKind, EvidenceReport
from signer_agent.inspection.evidence.sbom import read_cyclonedx, read_npm_lock, read_spdx
from signer_agent.inspection.evidence.vulnerability_scans import (
    read_grype,
    read_openvex,
    read_sarif,
    read_trivy,
)

UNSUPPORTED_REPORT: Final = EvidenceReport(topic=EvidenceKind.OTHER, text="unsupported format")


_FORMATS: Final[tuple[tuple[Callable[[JsonNode], bool], Callable[[JsonNode], EvidenceReport]], ...]] = (
    (lambda document: document.begins("bomFormat", "CycloneDX"), read_cyclonedx),
    (lambda document: document.begins("spdxVersion", "SPDX-2"), read_spdx),
    (lambda document: document.begins("@context", "https://openvex.dev/"), read_openvex),
    (lambda document: "runs" in document and document.begins("version", "2.1"), read_sarif),
    (lambda document: "matches" in document and "source" in document, read_grype),
    (lambda document: "SchemaVersion" in document and "ArtifactType" in document, read_trivy),
    (lambda document: "lockfileVersion" in document, read_npm_lock),
)


def parse_json_report(document: JsonNode) -> EvidenceReport:
    """Parse a report with the matching parser. A document that matches several formats is rejected."""
    readers = [read for is_form, read in _FORMATS if is_form(document)]
    if len(readers) > 1:
        raise UnreadableEvidenceError("the file matches more than one report format")
    return readers[0](document) if readers else UNSUPPORTED_REPORT
