# SPDX-License-Identifier: Apache-2.0
"""Refuses malformed SBOMs, and names an SBOM after its format. The files are parsed in a child process.

This module's tests are in ``tests/signer_agent/releases/test_sbom_requests.py``.
"""

import json
import os
from collections.abc import Sequence
from typing import Final

from quorumseal.artifacts.local_copies import HashedFile
from quorumseal.errors import QuorumsealError, UserFacingError
from quorumseal.frozen import replace
from quorumseal.statements.sbom_files import is_sbom
from quorumseal.terminal.untrusted_text import quote_untrusted_name, visible
from signer_agent.inspection.child_process import run_worker
from signer_agent.inspection.inspector_runner import LocalFile

PUBLIC_NOTICE: Final = "The SBOM is a release file, so it will be as public as the release."
_WORKER: Final = "signer_agent.inspection.sbom.worker"
_MAX_ANSWER_BYTES: Final = 1 << 20
_MAX_SECONDS: Final = 300


def check_sboms(files: Sequence[HashedFile], reject_command: str | None) -> None:
    """Raise an error unless every file that is named like an SBOM is an SBOM in that format."""
    if sboms := [file for file in files if is_sbom(file.artifact.name)]:
        _detect_suffixes(sboms, reject_command)


def name_as_sbom(file: HashedFile) -> HashedFile:
    """Return the file under a name that marks it as an SBOM, such as ``sbom.cdx.json`` for ``sbom.json``."""
    if is_sbom(file.artifact.name):
        return file

    (suffix,) = _detect_suffixes([file], None)
    name = file.artifact.name.removesuffix(".json") + suffix
    return replace(file, artifact=replace(file.artifact, name=name))


def _detect_suffixes(files: Sequence[HashedFile], reject_command: str | None) -> list[str]:
    """Return the suffix for each file's format, or raise an error if a file is not an SBOM."""
    listed = [
        LocalFile(name=file.artifact.name, sha256=file.sha256.hex(), path=os.path.abspath(file.path))
        for file in files
    ]
    request = json.dumps([file.to_json() for file in listed]).encode()
    try:
        response = run_worker(_WORKER, request, max_bytes=_MAX_ANSWER_BYTES, max_seconds=_MAX_SECONDS)
    except QuorumsealError:
        reason = "Nothing was signed, because the process that reads SBOMs failed or timed out"
        raise UserFacingError("artifact.sbom", reason, "Run the command again.") from None

    answers = json.loads(response)
    for file, answer in zip(listed, answers, strict=True):
        if "problem" in answer:
            raise _invalid_error(file.name, answer["problem"], reject_command)
    return [answer["suffix"] for answer in answers]


def _invalid_error(name: str, problem: str, reject_command: str | None) -> UserFacingError:
    reason = (
        f"Nothing was signed, because {quote_untrusted_name(name)} is not a usable SBOM: {visible(problem)}"
    )
    if reject_command:
        return UserFacingError("artifact.sbom", reason, "To reject the request, run:", command=reject_command)
    return UserFacingError(
        "artifact.sbom", reason, "Create the SBOM again, as CycloneDX JSON or SPDX 2 JSON."
    )
