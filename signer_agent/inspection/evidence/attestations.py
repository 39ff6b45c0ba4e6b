# SPDX-License-Identifier: Apache-2.0
"""Parses in-toto statements, whether they are bare, in a DSSE envelope, or in a Sigstore bundle.

Signatures are verified by the ``provenance`` module, not by this module.
"""

from base64 import b64decode
from collections.abc import Iterable
from typing import Final

from quorumseal.frozen import replace
from signer_agent.inspection.evidence.json_reader import (
    JsonNode,
    UnreadableEvidenceError,
    read_digest,
    read_documents,
)
from signer_agent.inspection.evidence.report_model import OTHER_DIGEST, EvidenceKind, EvidenceReport
from signer_agent.inspection.evidence.vulnerability_scans import read_scan

_STATEMENT: Final = "https://in-toto.io/Statement/"
_STATEMENT_TYPE: Final = "application/vnd.in-toto+json"


def list_attestations(document: JsonNode) -> Iterable[JsonNode]:
    """Return the Sigstore bundles in a response from GitHub or npm, or else the document itself."""
    if "attestations" not in document:
        return [document]
    return [node.part("bundle") for node in document.parts("attestations")]


def read_attestation(document: JsonNode) -> EvidenceReport:
    """Return the report in a JSON document, which may or may not be an attestation.

    The subjects of an in-toto statement take precedence over any digests in the report that the statement
    wraps.
    """
    if "messageSignature" in document:
        return EvidenceReport(topic=EvidenceKind.PROVENANCE)

    envelope = document.part("dsseEnvelope") if "dsseEnvelope" in document else document
    if not envelope.begins("payloadType", _STATEMENT_TYPE):
        return read_statement(document, is_signed=False)

    try:
        payload = b64decode(envelope.text("payload"), validate=True)
        (statement,) = read_documents(payload)
    except ValueError:
        raise UnreadableEvidenceError("the signed payload is not one base64-encoded statement") from None
    return read_statement(JsonNode(statement), is_signed=True)


def read_statement(statement: JsonNode, *, is_signed: bool) -> EvidenceReport:
    """Return the report in a document that may be an in-toto statement. Unsigned provenance is not read."""
    if not statement.begins("_type", _STATEMENT):
        return read_scan(statement)

    kind = statement.text("predicateType")
    predicate = statement.part("predicate")
    if is_signed and kind.startswith("https://slsa.dev/provenance/"):
        report = EvidenceReport(topic=EvidenceKind.PROVENANCE)
    else:
        scanned = predicate.part("scanner")  # cosign wraps the scanner's report in a format of its own.
        report = read_scan(scanned.part("result") if "result" in scanned else predicate)

    subjects = [_read_subject(subject.part("digest")) for subject in statement.parts("subject")]
    subject_digests = frozenset[str]().union(*subjects)
    return replace(report, about=subject_digests or report.about)


def _read_subject(digests: JsonNode) -> frozenset[str]:
    known = (read_digest(algorithm, digests.text(algorithm)) for algorithm in digests.fields)
    return frozenset[str]().union(*known) or frozenset({OTHER_DIGEST})
