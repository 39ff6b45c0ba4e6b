# SPDX-License-Identifier: Apache-2.0
"""Finds and hashes the signer's local copies of the artifacts in a release request.

This module also detects files that a container registry would accept as an image manifest. Tools that check
only signatures cannot distinguish an approved file from an approved image, because both are identified by a
SHA-256 digest. An attacker could get a manifest approved as an ordinary file and then push it to a registry.
Users would then run image layers that no signer has reviewed.
"""

import hashlib
import os
from collections.abc import Iterable, Sequence
from json import JSONDecoder
from typing import Final
from unicodedata import normalize

from quorumseal.artifacts.digests import UnhashedFile, find_file, hash_files
from quorumseal.errors import QuorumsealError, UserFacingError
from quorumseal.frozen import Frozen
from quorumseal.kernel.artifact_files import ArtifactFile, match_files
from quorumseal.kernel.documents import Subject
from quorumseal.kernel.statements import Request
from quorumseal.system.files import check_usable_names, open_regular_file
from quorumseal.terminal.screen import Progress
from quorumseal.terminal.untrusted_text import quote_untrusted_name, shell_quote

MAX_MANIFEST_BYTES: Final = 8 << 20
"""Registries do not accept manifests larger than this, so larger files need no check."""
_MANIFEST_FIELDS: Final = frozenset({"layers", "manifests", "fslayers", "config"})
_DIGEST_FIELDS: Final = frozenset({"digest", "blobsum"})
_LENIENT_DECODER: Final = JSONDecoder(object_pairs_hook=tuple, parse_int=str, parse_float=str, strict=False)
"""Decodes a JSON object as a tuple of (name, value) pairs, so that duplicate names are preserved."""


class HashedFile(Frozen):
    """A local file with its SHA-256 hash, and the requested artifact that the file is expected to match."""

    artifact: Subject
    path: str
    sha256: bytes
    is_downloaded: bool = False
    """Whether the file is the requester's upload. If so, a matching hash is not independent evidence."""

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

    # Match each file that the signer specified to an artifact.
    copies = []
    for file, hashed in zip(files, hash_files(files, progress), strict=True):
        artifact = _artifact_of(request, file, hashed.sha256)
        copies.append(HashedFile(artifact=artifact, path=file.path, sha256=hashed.sha256))

    # Search the directories for the remaining artifacts.
    known = {copy.artifact for copy in copies}
    located = _locate_files(request, [*directories, *usual_directories], skipped=known)
    hashes = hash_files(list(located.values()), progress)
    for (artifact, file), hashed in zip(located.items(), hashes, strict=True):
        copies.append(HashedFile(artifact=artifact, path=file.path, sha256=hashed.sha256))

    return copies


def _locate_files(
    request: Request, directories: Sequence[str], *, skipped: set[Subject]
) -> dict[Subject, UnhashedFile]:
    """Search the directories, by name, for each artifact that is neither an image nor in ``skipped``."""
    search_path = []
    for directory in directories:
        release_directory = os.path.join(directory, f"{request.product}@{request.version}")
        search_path += [release_directory, directory]

    located = {}
    for artifact in request.artifacts:
        if artifact.uri is not None or artifact in skipped:
            continue
        if path := _search(search_path, artifact.name):
            located[artifact] = find_file(path)
    return located


def _artifact_of(request: Request, local_file: UnhashedFile, sha256: bytes) -> Subject:
    """Return the artifact that a file represents: by name, else by hash, else the request's only file."""
    path = local_file.path.replace(os.sep, "/")
    try:
        return match_files(request, [ArtifactFile(path=path, sha256=sha256)], renamed=True)[0]
    except QuorumsealError as error:
        files = [subject for subject in request.artifacts if subject.uri is None]
        by_name = [subject for subject in files if subject.digest.sha256.hex() == error.facts.get("approved")]
        if by_name:
            return by_name[0]
        if len(files) == 1:
            return files[0]

    reason = f"{shell_quote(local_file.path)} is not part of {request.product} {request.version}"
    raise UserFacingError("artifact.other", reason, "Specify the files of that release, or their directory.")


def _search(directories: Iterable[str], name: str) -> str | None:
    """Return the path of the first file with this name in the directories, or None.

    Both Unicode normalization forms are tried, because some macOS file systems store a letter such as ü as
    two code points.
    """
    check_usable_names([name])
    spellings = (name, normalize("NFC", name), normalize("NFD", name))

    for directory in directories:
        for spelling in spellings:
            path = os.path.join(directory, spelling)
            if os.path.isfile(path):
                return path
    return None


def check_not_manifest(path: str, sha256: bytes, name: str) -> None:
    """Raise ``UserFacingError`` if a file could be pushed to a registry as an image manifest.

    Args:
        path: The location of the file.
        sha256: The hash that was computed earlier. It ensures that this check reads the same content.
        name: The artifact name to show in the error.
    """
    with open_regular_file(path) as file:
        size = file.seek(0, os.SEEK_END)
        if size > MAX_MANIFEST_BYTES:
            return
        file.seek(0)
        data = file.read(MAX_MANIFEST_BYTES)

    if hashlib.sha256(data).digest() != sha256:
        reason = f"{shell_quote(path)} changed while it was being read"
        raise UserFacingError("artifact.other", reason, "Run the command again.")

    if is_manifest(data):
        reason = (
            f"{quote_untrusted_name(name)} is the manifest of an image, whose layers would not be reviewed"
        )
        raise UserFacingError("artifact.image_manifest", reason, "A manifest cannot be released as a file.")


def is_manifest(data: bytes) -> bool:
    """Return whether container tools written in Go could read these bytes as an image manifest.

    Go's JSON decoder ignores the case of field names, invalid UTF-8, and data after the object. It also
    merges the values of duplicate fields. This function must be at least as lenient.
    """
    text = data.lstrip()
    if not text.startswith(b"{"):
        return False

    try:
        pairs, _end = _LENIENT_DECODER.raw_decode(text.decode(errors="replace"))
    except RecursionError:  # Go accepts deeper nesting than Python, so assume the worst.
        return True
    except ValueError:
        return False

    for name, value in pairs:
        if name.casefold() not in _MANIFEST_FIELDS:
            continue
        descriptors = value if isinstance(value, list) else [value]
        if any(map(_has_digest_field, descriptors)):
            return True
    return False


def _has_digest_field(value: object) -> bool:
    """Return whether a value from ``_LENIENT_DECODER`` is a JSON object that has a field for a digest."""
    return isinstance(value, tuple) and any(name.casefold() in _DIGEST_FIELDS for name, _ in value)
