# SPDX-License-Identifier: Apache-2.0
"""A consumer's files, and the artifacts that they are (A).

Names count, too: otherwise one approved file could pass for another, or an old release for a new one.
"""

import re
from collections.abc import Mapping, Sequence
from typing import Final

from quorumseal.errors import QuorumsealError, require
from quorumseal.frozen import Frozen
from quorumseal.kernel.documents import Subject
from quorumseal.kernel.statements import Request

_BROWSER_MARKS: Final = re.compile(r" ?\([0-9]{1,3}\)(?=\.|\Z)|\.(?:crdownload|download|part|partial|tmp)\Z")


class ArtifactFile(Frozen):
    """A file that a consumer has hashed."""

    path: str
    """With ``/`` between its parts: in the directory that the consumer names, or else as they typed it."""
    sha256: bytes
    in_directory: bool = False


def match_files(request: Request, files: Sequence[ArtifactFile], *, renamed: bool) -> tuple[Subject, ...]:
    """Return the artifact that each file is; refuse a directory that is not the whole release."""
    release = f"{request.product} {request.version}"
    artifacts = {subject.name: subject for subject in request.artifacts if subject.uri is None}
    require(bool(files), "artifact.missing", release=release, names=tuple(artifacts))
    matched = tuple(_match(file, artifacts, release, renamed=renamed) for file in files)
    if any(file.in_directory for file in files):
        missing = tuple(sorted(artifacts.keys() - {subject.name for subject in matched}))
        require(not missing, "artifact.missing", release=release, names=missing)
    return matched


def without_browser_marks(path: str) -> str:
    """Return a path as it was before a browser saved it as ``widget (1).tar.gz`` or ``widget.zip.part``."""
    return _BROWSER_MARKS.sub("", path)


def _match(file: ArtifactFile, artifacts: Mapping[str, Subject], release: str, *, renamed: bool) -> Subject:
    if file.in_directory:
        called = artifacts.get(file.path)
    else:
        called = _find_by_path(file.path, artifacts) or _find_by_path(
            without_browser_marks(file.path), artifacts
        )
    if called is not None:
        hashes = {"approved": called.digest.sha256.hex(), "found": file.sha256.hex()}
        require(
            called.digest.sha256 == file.sha256, "artifact.other", release=release, path=file.path, **hashes
        )
        return called
    same = next((subject for subject in artifacts.values() if subject.digest.sha256 == file.sha256), None)
    if same is None:
        raise QuorumsealError("artifact.other", release=release, path=file.path, found=file.sha256.hex())
    require(renamed, "artifact.renamed", release=release, path=file.path, name=same.name)
    return same


def _find_by_path(path: str, artifacts: Mapping[str, Subject]) -> Subject | None:
    """Return the artifact that the longest end of a path names, or the only one with its last part."""
    parts = path.split("/")
    for start in range(len(parts)):
        if (end := "/".join(parts[start:])) in artifacts:
            return artifacts[end]
    alike = [subject for name, subject in artifacts.items() if name.rpartition("/")[2] == parts[-1]]
    return alike[0] if len(alike) == 1 else None
