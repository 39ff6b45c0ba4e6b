# SPDX-License-Identifier: Apache-2.0
"""Parses in-toto statements, whether they are bare, in a DSSE envelope, or in a Sigstore bundle.

Signatures are verified by the ``provenance`` module, not by this module.
"""

from base64 import b64decode
from collections.abc import Iterable
from typing import Final

from quorumseal.errors import quoted
from quorumseal.frozen import replace
from quorumseal.terminal.formatting import count_text
from signer_agent.inspection.evidence.format_detection import parse_json_report
from signer_agent.inspection.evidence.json_reader import (
    JsonNode,
    UnreadableEvidenceError,
    read_digest,
    read_documents,
)
from signer_agent.inspection.evidence.report_model import OTHER_DIGEST, EvidenceKind, EvidenceReport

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
        return EvidenceReport(
            topic=EvidenceKind.PROVENANCE, text="an unverified signature of a file", is_signed=True
        )
    envelope = document.part("dsseEnvelope") if "dsseEnvelope" in document else document
    if envelope.begins("payloadType", _STATEMENT_TYPE):
        try:
            (statement,) = read_documents(b64decode(envelope.text("payload"), validate=True))
        except ValueError:
            raise UnreadableEvidenceError("the signed payload is not one base64-encoded statement") from None
        return replace(_read_statement(JsonNode(statement)), is_signed=True)
    return _read_statement(document) if document.begins("_type", _STATEMENT) else parse_json_report(document)


def _read_statement(statement: JsonNode) -> EvidenceReport:
    kind, predicate = statement.text("predicateType"), statement.part("predicate")
    if kind.startswith("https://slsa.dev/provenance/v0."):
        report = _read_old_provenance(predicate)
    elif kind.startswith("https://slsa.dev/provenance/"):
        report = _read_provenance(predicate)
    elif kind.startswith("https://in-toto.io/attestation/test-result/"):
        report = _read_test_result(predicate)
    elif kind.startswith("https://slsa.dev/verification_summary/"):
        report = _read_summary(predicate)
    else:
        scanned = predicate.part("scanner")  # cosign wraps the scanner's report in a format of its own.
        report = parse_json_report(scanned.part("result") if "result" in scanned else predicate)
    subjects = [_read_subject(subject.part("digest")) for subject in statement.parts("subject")]
    return replace(report, about=frozenset[str]().union(*subjects) or report.about)


def _read_subject(digests: JsonNode) -> frozenset[str]:
    known = (read_digest(algorithm, digests.text(algorithm)) for algorithm in digests.fields)
    return frozenset[str]().union(*known) or frozenset({OTHER_DIGEST})


def _read_provenance(predicate: JsonNode) -> EvidenceReport:
    build = predicate.part("buildDefinition")
    workflow = build.part("externalParameters").part("workflow")
    commits = [node.part("digest").text("gitCommit") for node in build.parts("resolvedDependencies")]
    return _report_provenance(
        workflow.text("repository"), workflow.text("ref"), next(filter(None, commits), "")
    )


def _read_old_provenance(predicate: JsonNode) -> EvidenceReport:
    source = predicate.part("invocation").part("configSource")
    repository, _, ref = source.text("uri").removeprefix("git+").partition("@")
    return _report_provenance(repository, ref, source.part("digest").text("sha1"))


def _report_provenance(repository: str, ref: str, commit: str) -> EvidenceReport:
    repository = repository.removeprefix("https://") or "an unnamed repository"
    text = f"claims a build from {repository} at {describe_ref(ref)}" + (f" ({commit[:8]})" if commit else "")
    return EvidenceReport(topic=EvidenceKind.PROVENANCE, text=text)


def describe_ref(ref: str) -> str:
    """Describe a Git ref as a tag or a branch, because a branch can be named like a release tag."""
    for beginning, kind in (("refs/tags/", "tag"), ("refs/heads/", "branch")):
        if ref.startswith(beginning):
            return f"{kind} {ref.removeprefix(beginning)}"
    return ref or "an unnamed version"


def _read_test_result(predicate: JsonNode) -> EvidenceReport:
    passed, warned, failed = (
        len(predicate.values(name)) for name in ("passedTests", "warnedTests", "failedTests")
    )
    result = predicate.text("result")
    text = f"{count_text(passed + warned + failed, 'test')} ran, {failed} failed" + (
        f", {warned} with a warning" if warned else ""
    )
    if result != "PASSED":
        text += f"; the overall result is {quoted(result) if result else 'missing'}"
    return EvidenceReport(
        topic=EvidenceKind.TESTS,
        text=text,
        passed=result == "PASSED" and not failed and passed > 0,
        count=passed + warned + failed,
        details=tuple(f"failed: {name}" for name in predicate.texts("failedTests")),
    )


def _read_summary(predicate: JsonNode) -> EvidenceReport:
    result, verifier = predicate.text("verificationResult"), predicate.part("verifier").text("id")
    text = f"{quoted(verifier) if verifier else 'an unnamed verifier'} reports {quoted(result)}"
    return EvidenceReport(topic=EvidenceKind.SUMMARY, text=text, passed=result == "PASSED")
