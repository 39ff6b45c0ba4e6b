# SPDX-License-Identifier: Apache-2.0
"""A small client for S3-compatible object storage, built on the optional library ``obstore``.

Every request has a time limit, and only background and transfer threads make requests. Storage that is down
or slow therefore cannot hold up a veto or a revocation. Callers must not trust the bytes that they read.

The time limit covers a whole request, so a server that sends bytes slowly cannot hold a thread. Errors never
quote the server, whose response can contain a session token.
"""

import os
import re
from collections.abc import Iterator
from contextlib import contextmanager, suppress
from datetime import timedelta
from pathlib import Path
from typing import Any, Final

from quorumseal.frozen import Frozen
from quorumseal.system.libraries import missing_library_error

REQUEST_TIMEOUT = timedelta(seconds=20)
_REFUSALS: Final = {
    "Quota|StorageFull|Insufficient Storage": ("it is full", "Free up space, or raise the bucket's quota."),
    "NoSuchBucket": ("the bucket does not exist", "Create it, or correct its name under [s3]."),
    r"Forbidden|Unauthorized|169\.254\.169\.254": (
        "access was denied",
        "Check AWS_ACCESS_KEY_ID, AWS_SECRET_ACCESS_KEY, and the bucket's policy.",
    ),
}
"""The cause and fix by a pattern in the library's error, whose own text can quote a session token."""


class BucketError(OSError):
    """A failed request to object storage, with what went wrong and how to fix it."""

    def __init__(self, reason: str, next_step: str, *, is_unreachable: bool = False) -> None:
        super().__init__(f"{reason}. {next_step}")
        self.reason = reason
        self.next_step = next_step
        self.is_unreachable = is_unreachable


class BucketSettings(Frozen):
    """One location from the ``[s3]`` table of ``coordinator.toml``, as ``BUCKET`` or ``BUCKET/PREFIX``."""

    location: str
    endpoint: str = ""
    region: str = ""


class Bucket:
    """The objects at one location. Methods are thread-safe, and raise ``BucketError``."""

    def __init__(self, settings: BucketSettings) -> None:
        try:
            from obstore.store import S3Store
        except ImportError:
            raise missing_library_error("Object storage", "obstore") from None

        config: Any = {}
        if settings.endpoint:
            config["endpoint"] = settings.endpoint
        if settings.region:
            config["region"] = settings.region

        self.url = f"s3://{settings.location}"
        bucket, _, prefix = settings.location.partition("/")
        self._store = S3Store(
            bucket,
            prefix=prefix or None,
            config=config,
            client_options={"timeout": REQUEST_TIMEOUT, "allow_http": settings.endpoint.startswith("http:")},
            retry_config={"max_retries": 2, "retry_timeout": REQUEST_TIMEOUT},
        )

    def put(self, name: str, content: bytes | Path) -> None:
        """Write an object atomically. Caches must revalidate it, or they could hide a revocation."""
        with self._explaining_failures():
            self._store.put(name, content, attributes={"Cache-Control": "no-cache"}, max_concurrency=4)

    def read(self, name: str, offset: int, length: int) -> tuple[int, bytes] | None:
        """Return an object's size and up to ``length`` of its bytes, or None if it does not exist."""
        with self._explaining_failures(), suppress(FileNotFoundError):
            size = self._store.head(name)["size"]
            end = min(size, offset + length)
            if offset >= end:
                return size, b""
            content = self._store.get_range(name, start=offset, end=end)
            return size, bytes(content)
        return None

    def delete(self, name: str) -> None:
        with self._explaining_failures(), suppress(FileNotFoundError):
            self._store.delete(name)

    def list(self, directory: str) -> dict[str, int]:
        """Return the size of every object below ``directory/`` by its full name."""
        with self._explaining_failures():
            listing = self._store.list(directory).collect()
            return {metadata["path"]: metadata["size"] for metadata in listing}

    def probe(self) -> None:
        """Write, read, and delete a small object, to detect a bucket that is full, read-only, or faulty."""
        name = f"probe/{os.urandom(8).hex()}"
        content = os.urandom(16)

        self.put(name, content)
        read_back = self.read(name, 0, len(content))
        self.delete(name)

        if read_back != (len(content), content):
            raise BucketError(f"{self.url} returned wrong bytes", "Check the service and its users.")

    @contextmanager
    def _explaining_failures(self) -> Iterator[None]:
        try:
            yield
        except Exception as error:  # The library raises both its own and built-in exceptions.
            for pattern, (cause, next_step) in _REFUSALS.items():
                if re.search(pattern, str(error)):
                    raise BucketError(f"{self.url} failed, because {cause}", next_step) from None
            raise BucketError(
                f"{self.url} failed, because it is unreachable, slow, or faulty",
                "Check the service, and endpoint and region under [s3].",
                is_unreachable=True,
            ) from None
