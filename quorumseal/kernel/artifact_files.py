# SPDX-License-Identifier: Apache-2.0
"""Matches a consumer's files to the artifacts of a request (specification rule A).

File names are checked as well as hashes. Otherwise, an attacker could rename one approved file to pass it off
as another, or pass off an old release as a new release.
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
    """The path and SHA-256 hash of a file that a consumer wants to verify."""

    path: str
    """The path with ``/`` separators. It is relative to the directory if ``in_directory``, else as typed."""
    sha256: bytes
    in_directory: bool = False
    """Whether the file was found in a directory that the consumer named, instead of being named itself."""


def match_files(request: Request, files: Sequence[ArtifactFile], *, renamed: bool) -> tuple[Subject, ...]:
    """Return the request's artifact for each file, in the order of ``files``.

    Args:
        request: The approved request.
        files: The consumer's files. If any come from a directory, every file of the release must be present.
        renamed: Whether to accept a file that has an artifact's hash but does not have any artifact's name.

    Raises:
        QuorumsealError: A file is missing, was not approved, or was renamed without permission.
    """
    release = f"{request.product} {request.version}"
    artifacts = {subject.name: subject for subject in request.artifacts if subject.uri is None}
    require(bool(files), "artifact.missing", release=release, names=tuple(artifacts))

    matched = tuple(_match(file, artifacts, release, renamed=renamed) for file in files)
    if any(file.in_directory for file in files):
        missing = tuple(sorted(artifacts.keys() - {subject.name for subject in matched}))
        require(not missing, "artifact.missing", release=release, names=missing)
    return matched


def without_browser_marks(path: str) -> str:
    """Remove what a browser adds to a download's name, as in ``widget (1).tar.gz`` or ``widget.zip.part``."""
    return _BROWSER_MARKS.sub("", path)


def _match(file: ArtifactFile, artifacts: Mapping[str, Subject], release: str, *, renamed: bool) -> Subject:
    by_name = _find_by_name(file, artifacts)
    if by_name is not None:
        approved = by_name.digest.sha256
        hashes = {"approved": approved.hex(), "found": file.sha256.hex()}
        require(approved == file.sha256, "artifact.other", release=release, path=file.path, **hashes)
        return by_name

    by_hash = next((subject for subject in artifacts.values() if subject.digest.sha256 == file.sha256), None)
    if by_hash is None:
        raise QuorumsealError("artifact.other", release=release, path=file.path, found=file.sha256.hex())
    require(renamed, "artifact.renamed", release=release, path=file.path, name=by_hash.name)
    return by_hash


def _find_by_name(file: ArtifactFile, artifacts: Mapping[str, Subject]) -> Subject | None:
    """Return the artifact that a file is named after. A file in a directory must have the exact name."""
    if file.in_directory:
        return artifacts.get(file.path)
    if subject := _find_by_path(file.path, artifacts):
        return subject
    return _find_by_path(without_browser_marks(file.path), artifacts)


def _find_by_path(path: str, artifacts: Mapping[str, Subject]) -> Subject | None:
    """Return the artifact whose name is the longest suffix of the path, comparing whole components.

    If there is no such artifact, fall back to the only artifact with the same base name, if there is just
    one.
    """
    parts = path.split("/")
    for start in range(len(parts)):
        suffix = "/".join(parts[start:])
        if suffix in artifacts:
            return artifacts[suffix]

    same_base_name = [subject for name, subject in artifacts.items() if name.rpartition("/")[2] == parts[-1]]
    return same_base_name[0] if len(same_base_name) == 1 else None
