# SPDX-License-Identifier: Apache-2.0
"""Asks the inspector without a review around it."""

from hashlib import sha256
from pathlib import Path
from typing import Any

from signer_agent.inspection.inspector import examine
from signer_agent.inspection.inspector_runner import InspectionInput, LocalFile
from tests.harness.documents import START


def local(directory: Path, name: str, content: bytes) -> LocalFile:
    digest = sha256(content).hexdigest()
    (directory / digest).write_bytes(content)
    return LocalFile(name=name, sha256=digest, path=str(directory / digest))


def sample(*artifacts: LocalFile, **changes: Any) -> InspectionInput:
    usual = {"product": "widget", "version": "1.1", "requester": "rita", "at": START}
    return InspectionInput(artifacts=artifacts, **{**usual, **changes})


def codes_of(asked: InspectionInput) -> set[str]:
    """Return the codes of the warnings and critical findings."""
    return {finding.code for finding in examine(asked).findings if finding.is_warning}
