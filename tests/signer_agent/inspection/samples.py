# SPDX-License-Identifier: Apache-2.0
"""Helpers that inspect, read, and compare artifacts directly, outside of a review."""

import shutil
import time
from hashlib import sha256
from pathlib import Path
from tempfile import TemporaryFile
from typing import Any

import pytest

from signer_agent.inspection.diff.model import ReleaseDiff
from signer_agent.inspection.diff.packages import read_files
from signer_agent.inspection.formats.artifact import read_artifact
from signer_agent.inspection.inspector import examine
from signer_agent.inspection.inspector_runner import InspectionInput, LocalFile
from signer_agent.inspection.inventory import Inventory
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


def write_versions(directory: Path, old: bytes, new: bytes, suffix: str = ".tgz") -> list[str]:
    (directory / f"old{suffix}").write_bytes(old)
    (directory / f"new{suffix}").write_bytes(new)
    return [str(directory / f"{name}{suffix}") for name in ("old", "new")]


def change_of(directory: Path, old: bytes, new: bytes, suffix: str = ".tgz") -> ReleaseDiff:
    return read_files(write_versions(directory, old, new, suffix), None, until=time.monotonic() + 300)


def needs(program: str) -> pytest.MarkDecorator:
    return pytest.mark.skipif(
        shutil.which(program) is None, reason=f"a real installer, for lack of {program}"
    )


def read(
    data: bytes, name: str = "widget.archive", seconds: float = 30, *, with_git_digests: bool = False
) -> Inventory:
    """Read without a process of its own, which takes longer than most rows."""
    with TemporaryFile() as file:
        file.write(data)
        file.flush()
        return read_artifact(file.fileno(), name, seconds, with_git_digests=with_git_digests)
