# SPDX-License-Identifier: Apache-2.0
"""Finds and hashes the signer's local copies of the artifacts in a release request."""

import os
from collections.abc import Iterable, Sequence
from unicodedata import normalize

from quorumseal.artifacts.digests import UnhashedFile, find_file, hash_files
from quorumseal.errors import QuorumsealError, UserFacingError
from quorumseal.frozen import Frozen
from quorumseal.kernel.artifact_files import ArtifactFile, match_files
from quorumseal.kernel.documents import Subject
from quorumseal.kernel.statements import Request
from quorumseal.terminal.screen import Progress
from quorumseal.terminal.untrusted_text import shell_quote


class HashedFile(Frozen):
    """A local file with its SHA-256 hash, and the requested artifact that the file is expected to match."""

    artifact: Subject
    path: str
    sha256: bytes
    is_downloaded: bool = False
    """Whether the file came from the requester's URL. If so, a matching hash is not independent evidence."""

    @property
    def matches(self) -> bool:
        """Whether the file has the hash that the request lists for the artifact."""
        return self.sha256 == self.artifact.digest.sha256


def find_artifacts(
    request: Request, named: Sequence[str], usual_directories: Sequence[str], progress: Progress
) -> list[HashedFile]:
    """Hash the local copies of a request's artifacts. Artifacts that cannot be found are omitted.

    Args:
        request: The release request that lists the artifacts.
        named: The files and directories that the signer specified on the command line.
        usual_directories: The default directories, which are searched after the directories in ``named``.
            In every directory, the subdirectory ``PRODUCT@VERSION`` is searched first.
        progress: Receives the number of bytes hashed and the total.

    Raises:
        UserFacingError: If a file in ``named`` is unreadable or does not belong to the release.
    """
    directories = [path for path in named if os.path.isdir(path)]
    files = [find_file(path) for path in named if path not in directories]
    hashed = [
        HashedFile(artifact=_artifact_of(request, found, file.sha256), path=found.path, sha256=file.sha256)
        for found, file in zip(files, hash_files(files, progress), strict=True)
    ]
    known = {file.artifact for file in hashed}
    search_path = [
        candidate
        for directory in (*directories, *usual_directories)
        for candidate in (os.path.join(directory, f"{request.product}@{request.version}"), directory)
    ]
    located = {
        artifact: find_file(path)
        for artifact in request.artifacts
        if artifact.uri is None and artifact not in known and (path := _search(search_path, artifact.name))
    }
    digests = hash_files([*located.values()], progress)
    return hashed + [
        HashedFile(artifact=artifact, path=found.path, sha256=file.sha256)
        for (artifact, found), file in zip(located.items(), digests, strict=True)
    ]


def _artifact_of(request: Request, found: UnhashedFile, sha256: bytes) -> Subject:
    """Return the artifact that a file represents: by name, else by hash, else the request's only file."""
    path = found.path.replace(os.sep, "/")
    try:
        return match_files(request, [ArtifactFile(path=path, sha256=sha256)], renamed=True)[0]
    except QuorumsealError as error:
        files = [subject for subject in request.artifacts if subject.uri is None]
        by_name = [subject for subject in files if subject.digest.sha256.hex() == error.facts.get("approved")]
        if by_name or len(files) == 1:
            return (by_name or files)[0]
    reason = f"{shell_quote(found.path)} is not part of {request.product} {request.version}"
    raise UserFacingError("artifact.other", reason, "Specify the files of that release, or their directory.")


def _search(directories: Iterable[str], name: str) -> str | None:
    """Return the path of the first file with this name in the directories, or None.

    Artifact names have already been validated, so they cannot escape a directory. Both Unicode normalization
    forms are tried, because some macOS file systems store a letter such as ü as two code points.
    """
    spellings = (name, normalize("NFC", name), normalize("NFD", name))
    paths = (os.path.join(directory, spelling) for directory in directories for spelling in spellings)
    return next(filter(os.path.isfile, paths), None)
