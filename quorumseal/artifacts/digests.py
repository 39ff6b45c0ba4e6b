# SPDX-License-Identifier: Apache-2.0
"""Expands paths to the files that they contain, and hashes those files.

The section "The command" in docs/reference/specification.md defines which files a path includes.
"""

import hashlib
import os
import re
from collections.abc import Iterable, Iterator, Sequence
from typing import Final

from quorumseal.errors import UserFacingError
from quorumseal.frozen import Frozen
from quorumseal.kernel.artifact_files import ArtifactFile
from quorumseal.platforms.files import is_link
from quorumseal.system.files import not_regular_file_error, open_regular_file, reading
from quorumseal.terminal.screen import Progress
from quorumseal.terminal.untrusted_text import shell_quote

_CHUNK_BYTES: Final = 64 << 10  # This size fits in the CPU cache. With 1 MiB, hashing took a third longer.
_TRAILING_SEPARATORS: Final = rf"([/{re.escape(os.sep)}]\.?)+\Z"
"""Matches a suffix such as ``/`` or ``/.``, which would make the operating system follow a symbolic link."""


class UnhashedFile(Frozen):
    """A file that has been found but not yet hashed."""

    path: str
    size: int
    name_in_directory: str | None = None
    """The path within the directory that the user specified, or None if they specified the file itself."""


def find_files(
    paths: Iterable[str], *, excluded: Iterable[str] = (), ignored_names: Sequence[str] = ()
) -> list[UnhashedFile]:
    """Return the files at the given paths, searching directories recursively.

    Args:
        paths: Files and directories. Symbolic links, special files, and empty directories are errors.
        excluded: Files to skip when they are found inside a directory, such as the bundle being verified.
        ignored_names: Base names to skip inside directories. Verification must never use this, because an
            attacker could give such a name to a file that nobody approved.
    """
    # Exclusions are compared by path, not by inode or link target. Otherwise, an attacker could link the
    # bundle to a script in the directory, and that script would never be hashed.
    excluded_paths = set(map(os.path.abspath, excluded))

    files: list[UnhashedFile] = []
    for path in paths:
        if not os.path.isdir(path):
            files.append(find_file(path))
            continue

        _refuse_link(path)
        inside = [file for file in _walk(path) if os.path.abspath(file.path) not in excluded_paths]
        inside = [file for file in inside if os.path.basename(file.path) not in ignored_names]
        if not inside:
            reason = f"The directory {shell_quote(path)} contains no files"
            raise UserFacingError("usage.file", reason, "Specify the release files, or their directory.")
        files += sorted(inside, key=lambda file: os.fsencode(file.name_in_directory or ""))

    return files


def find_file(path: str) -> UnhashedFile:
    """Return the file at a path. Raise an error if the path is a symbolic link or not a regular file."""
    _refuse_link(path)
    with open_regular_file(path) as file:
        return UnhashedFile(path=path, size=os.fstat(file.fileno()).st_size)


def hash_files(found: Sequence[UnhashedFile], progress: Progress) -> tuple[ArtifactFile, ...]:
    """Compute the SHA-256 hash of every file, reporting the bytes read and the total to ``progress``."""
    total = sum(file.size for file in found)
    done = 0
    files = []
    buffer = memoryview(bytearray(_CHUNK_BYTES))

    try:
        for unhashed_file in found:
            digest = hashlib.sha256()
            with open_regular_file(unhashed_file.path, follow_link=False) as file:
                while count := file.readinto(buffer):
                    digest.update(buffer[:count])
                    done += count
                    progress(done, total)

            in_directory = unhashed_file.name_in_directory is not None
            path = unhashed_file.name_in_directory or unhashed_file.path.replace(os.sep, "/")
            files.append(ArtifactFile(path=path, sha256=digest.digest(), in_directory=in_directory))
    finally:
        progress(total, total)

    return tuple(files)


def find_sha256(text: str) -> bytes | None:
    """Parse 64 hexadecimal digits, with or without the prefix ``sha256:``. Return None for any other text."""
    match = re.fullmatch(r"(?:sha256:)?([0-9a-f]{64})", text.lower())
    return bytes.fromhex(match[1]) if match else None


def _refuse_link(path: str) -> None:
    """Reject a symbolic link, because it could point to another file by the time a program uses it."""
    if is_link(re.sub(_TRAILING_SEPARATORS, "", path)):
        reason = f"{shell_quote(path)} is a symbolic link"
        raise UserFacingError("usage.file", reason, "Specify the file or directory that it points to.")


def _walk(top: str) -> Iterator[UnhashedFile]:
    """Yield every file below a directory, and raise an error for any symbolic link or special file.

    Skipping a link or special file would be unsafe, because it would be installed without having been hashed.
    """
    directories = [(top, "")]
    while directories:
        directory, prefix = directories.pop()
        with reading(directory), os.scandir(directory) as entries:
            for entry in entries:
                name = prefix + entry.name
                if entry.is_dir(follow_symlinks=False) and not is_link(entry.path):
                    directories.append((entry.path, f"{name}/"))
                elif entry.is_file(follow_symlinks=False):
                    yield UnhashedFile(path=entry.path, size=entry.stat().st_size, name_in_directory=name)
                else:
                    raise not_regular_file_error(entry.path)
