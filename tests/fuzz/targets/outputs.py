# SPDX-License-Identifier: Apache-2.0
"""Fuzzes the agent's parsing of reports from the subprocesses that inspect a release."""

from collections.abc import Iterator
from typing import Final
from unittest.mock import Mock, patch

from quorumseal.errors import UserFacingError
from quorumseal.kernel.documents import read_file, write_file
from quorumseal.oci.image_parser import Image, Platform
from quorumseal.oci.image_settings import read_configuration
from quorumseal.proofs.strict_json.parser_and_writer import canonical_json
from quorumseal.record.finding_types import arrange_findings, claim, read_findings, warning, write_findings
from quorumseal.record.severity import Severity
from signer_agent.inspection import inspector_runner
from signer_agent.inspection.evidence import evaluation
from signer_agent.inspection.findings import merge_findings, write_answer
from signer_agent.inspection.images import lookup, lookup_worker
from signer_agent.inspection.inspector_runner import INSPECTED_CHECKS
from tests.fuzz.target import Target, check_honest, check_shown
from tests.signer_agent.inspection.samples import sample

_PINNED: Final = b"registry.acme.example/widget:1.0@sha256:" + b"ab" * 32
_FINDINGS: Final = warning("a", "b", "cd"), claim("tests", "passed")


def _describe(_: str, question: bytes, **__: object) -> bytes:
    """Answer as the subprocess would if the registry contained every image."""

    def find(_: object, digest: str) -> Image:
        platform = Platform(
            name="linux/amd64",
            digest=digest,
            configuration=read_configuration(b"{}"),
            layers=(),
            annotations={},
        )
        return Image(digest=digest, platforms=(platform,), is_index=False)

    with patch.multiple(lookup_worker, Repository=Mock(), inspect_image=find):
        found = lookup_worker.describe_all(read_file(question, lookup.ImageQueries).images)
        return write_file(lookup.ImageDescriptions(images=tuple(found)))


def _read_descriptions(answer: bytes) -> bool:
    with patch.object(lookup, "run_worker", lambda *_, **__: answer):
        described = lookup.describe([lookup.ImageQuery(address=_PINNED.decode())])
    found = {artifact.digest.sha256.hex() for image in described for artifact in image.artifacts}
    check_honest(all(digest.encode() in answer for digest in found), found)
    return True


def _read_inspection(answer: bytes) -> bool:
    with patch.object(inspector_runner, "run_worker", lambda *_, **__: answer):
        found = inspector_runner.inspect(sample())
    check_honest(all(check.encode() in answer for check in found.checks), found)
    signed = arrange_findings(found.findings)
    assert not signed or read_findings(write_findings(signed)) == signed
    return all(finding.code != inspector_runner.INSPECTOR_FAILED for finding in signed)


def _read_claims(answer: bytes) -> bool:
    with patch.object(evaluation, "run_sandboxed", lambda *_, **__: answer):
        found = evaluation.evaluate_evidence(sample(checks=INSPECTED_CHECKS), until=0, has_sbom=False)
    is_proved = any(finding.severity is Severity.PROVED for finding in merge_findings(found.findings))
    check_honest(not is_proved and "provenance" not in found.checks, found)
    return bool(found.checks)


def read_output(data: bytes) -> bool:
    """Parse one report. The first byte selects the subprocess that sent it."""
    readers = _read_descriptions, _read_inspection, _read_claims
    try:
        return readers[sum(data[:1]) % len(readers)](data[1:])
    except UserFacingError as error:
        check_shown(str(error))
        return False


def outputs() -> Iterator[bytes]:
    wanted = lookup.ImageQueries(images=(lookup.ImageQuery(address=_PINNED.decode()),))
    yield b"\0" + _describe("", write_file(wanted))
    inspection = inspector_runner.InspectionResult(
        findings=_FINDINGS, checks=frozenset({"tests"}), failed=frozenset({"scan"})
    )
    yield b"\1" + canonical_json(inspection.to_json())
    yield b"\2" + write_answer([*_FINDINGS, claim("provenance", "a")], ["a"])


TARGETS: Final = {"outputs": Target(read_output, outputs)}
