# SPDX-License-Identifier: Apache-2.0
"""The files that paths stand for, and their hashes (docs/specification.md, The command)."""

import hashlib
import os
import re
from collections.abc import Iterable, Iterator, Sequence
from typing import Final

from quorumseal.errors import UserFacingError
from quorumseal.frozen import Frozen
from quorumseal.kernel.artifact_files import ArtifactFile
from quorumseal.system.files import not_plain, open_plain_file, reading
from quorumseal.terminal.screen import Progress
from quorumseal.terminal.untrusted_text import shell_quote

_PIECE_BYTES: Final = 64 << 10  # stays in the processor's cache: with 1 MiB, hashing took a third longer
_SAME_DIRECTORY: Final = rf"([/{re.escape(os.sep)}]\.?)+\Z"
"""An end such as ``/`` or ``/.``, which would make the system follow a link."""


class UnhashedFile(Frozen):
    """A file that is not yet hashed."""

    path: str
    size: int
    name_in_directory: str | None = None


def find_files(paths: Iterable[str], *, excluded: Iterable[str] = ()) -> list[UnhashedFile]:
    """Return the files that these paths are or hold; a directory's are without the ``excluded`` ones."""
    # Not by inode, nor by where a link leads: a bundle that is also a script in the directory counts there.
    left_out = set(map(os.path.abspath, excluded))
    found: list[UnhashedFile] = []
    for path in paths:
        if not os.path.isdir(path):
            found.append(find_file(path))
            continue
        _refuse_link(path)
        inside = [
            unhashed_file
            for unhashed_file in _walk(path)
            if os.path.abspath(unhashed_file.path) not in left_out
        ]
        if not inside:
            raise UserFacingError(
                "usage.file", f"{shell_quote(path)} holds no files", "Name the files themselves."
            )
        found += sorted(inside, key=lambda file: os.fsencode(file.name_in_directory or ""))
    return found


def find_file(path: str) -> UnhashedFile:
    _refuse_link(path)
    with open_plain_file(path) as file:
        return UnhashedFile(path=path, size=os.fstat(file.fileno()).st_size)


def hash_files(found: Sequence[UnhashedFile], progress: Progress) -> tuple[ArtifactFile, ...]:
    total, done = sum(file.size for file in found), 0
    files, buffer = [], memoryview(bytearray(_PIECE_BYTES))
    try:
        for unhashed_file in found:
            in_directory, digest = unhashed_file.name_in_directory is not None, hashlib.sha256()
            with open_plain_file(unhashed_file.path, follow_link=False) as file:
                while count := file.readinto(buffer):
                    digest.update(buffer[:count])
                    done += count
                    progress(done, total)
            path = unhashed_file.name_in_directory or unhashed_file.path.replace(os.sep, "/")
            files.append(ArtifactFile(path=path, sha256=digest.digest(), in_directory=in_directory))
    finally:
        progress(total, total)
    return tuple(files)


def _refuse_link(path: str) -> None:
    """It may lead elsewhere for the program that uses it."""
    if os.path.islink(re.sub(_SAME_DIRECTORY, "", path)):
        raise UserFacingError(
            "usage.file", f"{shell_quote(path)} is a link", "Name the file or directory itself."
        )


def _walk(top: str) -> Iterator[UnhashedFile]:
    """Skip nothing: what is not hashed would still be installed.  A link could lead elsewhere tomorrow."""
    directories = [(top, "")]
    while directories:
        directory, prefix = directories.pop()
        with reading(directory), os.scandir(directory) as entries:
            for entry in entries:
                name = prefix + entry.name
                if entry.is_dir(follow_symlinks=False):
                    directories.append((entry.path, f"{name}/"))
                elif entry.is_file(follow_symlinks=False):
                    yield UnhashedFile(path=entry.path, size=entry.stat().st_size, name_in_directory=name)
                else:
                    raise not_plain(entry.path)
