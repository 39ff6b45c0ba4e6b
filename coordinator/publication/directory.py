# SPDX-License-Identifier: Apache-2.0
"""Writes published files to a directory atomically and durably."""

import os
import secrets
import stat
from collections.abc import Iterator
from contextlib import contextmanager, suppress
from hashlib import sha256
from pathlib import Path
from typing import Final

from quorumseal.errors import UserFacingError
from quorumseal.frozen import Frozen

_NEW: Final = os.O_WRONLY | os.O_CREAT | os.O_EXCL | os.O_NOFOLLOW | os.O_CLOEXEC
_READ: Final = os.O_RDONLY | os.O_NOFOLLOW | os.O_NONBLOCK | os.O_CLOEXEC


class PublishDirectory(Frozen, kw_only=False):
    """A directory that receives bundles and the status file.

    To prevent symlink attacks, files are opened relative to a descriptor for the directory, and symbolic
    links inside it are never followed.
    """

    path: Path

    def has(self, name: str, data: bytes) -> bool:
        """Return whether the named file exists and has exactly these contents."""
        return self.find(name, len(data)) == data

    def find(self, name: str, max_bytes: int) -> bytes | None:
        """Read up to ``max_bytes + 1`` bytes of a file. Return None if it is missing or not a plain file."""
        with self._working(name) as directory:
            return _read(directory, name, max_bytes)

    def add(self, name: str, data: bytes) -> None:
        """Write a file. If a different file has this name, keep that file as ``replaced-HASH``."""
        with self._working(name) as directory:
            found = _read(directory, name, len(data))
            if found is not None and found != data:
                backup_name = f"replaced-{sha256(found).hexdigest()[:16]}"
                with suppress(FileExistsError):
                    os.link(
                        name, backup_name, src_dir_fd=directory, dst_dir_fd=directory, follow_symlinks=False
                    )
            if found != data:
                _write(directory, name, data)

    def replace(self, name: str, data: bytes) -> None:
        """Write a file, and overwrite any existing file that has this name."""
        with self._working(name) as directory:
            _write(directory, name, data)

    @contextmanager
    def _working(self, name: str) -> Iterator[int]:
        if Path(name).name != name or name in ("", ".."):
            raise ValueError(f"{name!r} is not a plain file name")
        try:
            self.path.mkdir(parents=True, exist_ok=True)
            directory = os.open(self.path, os.O_RDONLY | os.O_DIRECTORY | os.O_CLOEXEC)
            try:
                yield directory
            finally:
                os.close(directory)
        except OSError as error:
            raise UserFacingError(
                "publication.directory",
                f"cannot publish {name} in {self.path}: {error.strerror}",
                "Check that the directory has free space and is writable by the coordinator.",
            ) from None


def _write(directory: int, name: str, data: bytes) -> None:
    draft = f".{secrets.token_hex(16)}.draft"  # A name derived from the target's name could be too long.
    file = os.open(draft, _NEW, 0o644, dir_fd=directory)
    try:
        with os.fdopen(file, "wb") as stream:
            os.fchmod(file, 0o644)  # Published files must be world-readable despite the service's umask.
            stream.write(data)
            stream.flush()
            os.fsync(file)
        os.replace(draft, name, src_dir_fd=directory, dst_dir_fd=directory)
    finally:
        with suppress(FileNotFoundError):
            os.unlink(draft, dir_fd=directory)
    os.fsync(directory)


def _read(directory: int, name: str, max_bytes: int) -> bytes | None:
    try:
        found = os.stat(name, dir_fd=directory, follow_symlinks=False)
    except FileNotFoundError:
        return None
    if not stat.S_ISREG(found.st_mode):
        return None
    with os.fdopen(os.open(name, _READ, dir_fd=directory), "rb") as stream:
        return stream.read(min(found.st_size, max_bytes) + 1)
