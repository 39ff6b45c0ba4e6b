# SPDX-License-Identifier: Apache-2.0
"""Which files on a signer's machine are the artifacts of a request."""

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
    """A file that was hashed here, and the artifact that it should be."""

    artifact: Subject
    path: str
    sha256: bytes
    is_downloaded: bool = False
    """The requester chose its source, so a match proves little."""

    @property
    def matches(self) -> bool:
        return self.sha256 == self.artifact.digest.sha256


def find_artifacts(
    request: Request, named: Sequence[str], usual_directories: Sequence[str], progress: Progress
) -> list[HashedFile]:
    """Hash the files that the signer names, and look for the others in the named, then the usual directories."""
    directories = [path for path in named if os.path.isdir(path)]
    files = [find_file(path) for path in named if path not in directories]
    hashed = [
        HashedFile(artifact=_artifact_of(request, found, file.sha256), path=found.path, sha256=file.sha256)
        for found, file in zip(files, hash_files(files, progress), strict=True)
    ]
    known = {file.artifact for file in hashed}
    places = [
        place
        for directory in (*directories, *usual_directories)
        for place in (os.path.join(directory, f"{request.product}@{request.version}"), directory)
    ]
    below = {
        artifact: find_file(path)
        for artifact in request.artifacts
        if artifact.uri is None and artifact not in known and (path := _find_below(places, artifact.name))
    }
    return hashed + [
        HashedFile(artifact=artifact, path=found.path, sha256=file.sha256)
        for (artifact, found), file in zip(
            below.items(), hash_files([*below.values()], progress), strict=True
        )
    ]


def _artifact_of(request: Request, found: UnhashedFile, sha256: bytes) -> Subject:
    """Return the artifact that a file is called, or else the one with its bytes, or else the only one."""
    path = found.path.replace(os.sep, "/")
    try:
        return match_files(request, [ArtifactFile(path=path, sha256=sha256)], renamed=True)[0]
    except QuorumsealError as error:
        files = [subject for subject in request.artifacts if subject.uri is None]
        called = [subject for subject in files if subject.digest.sha256.hex() == error.facts.get("approved")]
        if called or len(files) == 1:
            return (called or files)[0]
    reason = f"{shell_quote(found.path)} is not part of {request.product} {request.version}"
    raise UserFacingError("artifact.other", reason, "Name its files, or the directory that holds them.")


def _find_below(directories: Iterable[str], name: str) -> str | None:
    """No artifact's name leads out of a directory.  Some Macs write ü as two characters."""
    spellings = (name, normalize("NFC", name), normalize("NFD", name))
    paths = (os.path.join(directory, spelling) for directory in directories for spelling in spellings)
    return next(filter(os.path.isfile, paths), None)
