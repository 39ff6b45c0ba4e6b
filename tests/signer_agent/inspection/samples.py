# SPDX-License-Identifier: Apache-2.0
"""Helpers that inspect, read, and compare artifacts directly, outside of a review."""

import shutil
import time
from hashlib import sha256
from pathlib import Path
from tempfile import TemporaryFile
from typing import Any
from unittest.mock import patch

import pytest

from quorumseal.record.finding_types import Finding
from quorumseal.terminal.layout import OutputStyle
from signer_agent.inspection.contents import sandboxed_reader
from signer_agent.inspection.contents.changed_files import ReleaseComparer
from signer_agent.inspection.diff.model import ReleaseDiff
from signer_agent.inspection.diff.packages import read_files
from signer_agent.inspection.diff.screen import draw_terminal_diff
from signer_agent.inspection.formats.artifact import read_artifact
from signer_agent.inspection.inspector import examine
from signer_agent.inspection.inspector_runner import InspectionInput, LocalFile
from signer_agent.inspection.inventory import Inventory, Versions
from signer_agent.inspection.observations import (
    Observation,
)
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


def comparer(versions: Versions | None = None) -> ReleaseComparer:
    return ReleaseComparer(versions or Versions(), until=time.monotonic() + 600)


def findings_of(old: Inventory | None, new: Inventory, versions: Versions | None = None) -> list[Finding]:
    return [observation.to_finding() for observation in observations_of(old, new, versions)]


def observations_of(
    old: Inventory | None, new: Inventory, versions: Versions | None = None
) -> list[Observation]:
    """Compare two inventories as a review does, but without a sandboxed process, which is slow to start."""
    with patch.object(sandboxed_reader, "run_sandboxed", lambda work, **_: work()):
        return comparer(versions).compare(old, new)[0]


def write_versions(directory: Path, old: bytes, new: bytes, suffix: str = ".tgz") -> list[str]:
    (directory / f"old{suffix}").write_bytes(old)
    (directory / f"new{suffix}").write_bytes(new)
    return [str(directory / f"{name}{suffix}") for name in ("old", "new")]


def change_of(directory: Path, old: bytes, new: bytes, suffix: str = ".tgz") -> ReleaseDiff:
    return read_files(write_versions(directory, old, new, suffix), comparer())


def rows_of(change: ReleaseDiff) -> list[str]:
    return [" ".join(row.split()) for row in draw_terminal_diff(change, OutputStyle()).splitlines()]


def needs(program: str) -> pytest.MarkDecorator:
    return pytest.mark.skipif(
        shutil.which(program) is None, reason=f"a real installer, for lack of {program}"
    )


def read(data: bytes, name: str = "widget.crate", seconds: float = 30) -> Inventory:
    """Read without a process of its own, which takes longer than most rows."""
    with TemporaryFile() as file:
        file.write(data)
        file.flush()
        return read_artifact(file.fileno(), name, seconds)
