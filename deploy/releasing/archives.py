# SPDX-License-Identifier: Apache-2.0
"""Reproducible tar archives, which record no details of the computer that created them."""

import hashlib
import tarfile
from pathlib import Path


def pack(directory: Path, archive: Path, at: int) -> None:
    """Archive a directory's contents, with every modification time set to ``at``.

    The archive is not compressed, because different versions of zlib can produce different bytes.
    """

    def normalize(entry: tarfile.TarInfo) -> tarfile.TarInfo:
        mode = 0o755 if entry.mode & 0o100 else 0o644
        entry.mtime = at
        entry.mode = mode
        entry.uid = 0
        entry.gid = 0
        entry.uname = ""
        entry.gname = ""
        return entry

    with tarfile.open(archive, "w", format=tarfile.USTAR_FORMAT) as packed:
        for path in sorted(directory.rglob("*")):
            packed.add(path, path.relative_to(directory).as_posix(), recursive=False, filter=normalize)


def sha256_of(file: Path) -> str:
    with file.open("rb") as opened:
        return hashlib.file_digest(opened, "sha256").hexdigest()
