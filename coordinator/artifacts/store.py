# SPDX-License-Identifier: Apache-2.0
"""The interface for storing complete files by their SHA-256 hash, in a directory or in object storage.

Files are named only by their hashes, so a hostile artifact name never reaches a file system.

Partial uploads stay on the local disk. A file reaches the store only after its hash is verified, so the rules
for quotas and deletion are the same for both kinds of storage.
"""

import os
import re
from pathlib import Path
from typing import Protocol

from coordinator.storage.bucket import Bucket
from quorumseal.rpc.transport import ArtifactChunk


class ArtifactStore(Protocol):
    """Thread-safe storage for complete files. Each method raises ``OSError`` if the storage fails."""

    def put(self, digest: bytes, path: Path) -> None:
        """Move a verified local file into the store atomically, replacing any file with the same digest."""

    def read(self, digest: bytes, offset: int, length: int) -> ArtifactChunk | None:
        """Return up to ``length`` bytes of a file and its total size, or None if the file is not stored."""

    def delete(self, digest: bytes) -> None:
        """Delete a file if it is stored."""

    def list(self) -> dict[bytes, int]:
        """Return the size of every stored file by its digest."""


class DirectoryStore:
    """An ``ArtifactStore`` in a directory. The files given to ``put`` must be on the same file system."""

    def __init__(self, directory: Path) -> None:
        self._directory = directory

    def put(self, digest: bytes, path: Path) -> None:
        self._directory.mkdir(mode=0o700, exist_ok=True)
        # There is no fsync. If a power failure damages the file, readers notice, and an upload repairs it.
        path.replace(self._directory / digest.hex())

    def read(self, digest: bytes, offset: int, length: int) -> ArtifactChunk | None:
        try:
            with (self._directory / digest.hex()).open("rb") as file:
                size = os.fstat(file.fileno()).st_size
                file.seek(min(offset, size))
                return ArtifactChunk(size=size, data=file.read(length))
        except FileNotFoundError:
            return None

    def delete(self, digest: bytes) -> None:
        (self._directory / digest.hex()).unlink(missing_ok=True)

    def list(self) -> dict[bytes, int]:
        files = self._directory.glob("[0-9a-f]" * 64)
        return {bytes.fromhex(path.name): path.stat().st_size for path in files}


class BucketStore:
    """An ``ArtifactStore`` in object storage, which standby coordinators share."""

    def __init__(self, bucket: Bucket) -> None:
        self._bucket = bucket

    def put(self, digest: bytes, path: Path) -> None:
        self._bucket.put(f"sha256/{digest.hex()}", path)
        path.unlink(missing_ok=True)

    def read(self, digest: bytes, offset: int, length: int) -> ArtifactChunk | None:
        stored = self._bucket.read(f"sha256/{digest.hex()}", offset, length)
        if stored is None:
            return None
        size, data = stored
        return ArtifactChunk(size=size, data=data)

    def delete(self, digest: bytes) -> None:
        self._bucket.delete(f"sha256/{digest.hex()}")

    def list(self) -> dict[bytes, int]:
        sizes = {}
        for name, size in self._bucket.list("sha256").items():
            if match := re.fullmatch("sha256/([0-9a-f]{64})", name):
                sizes[bytes.fromhex(match[1])] = size
        return sizes
