# SPDX-License-Identifier: Apache-2.0
"""Writes published files to object storage, under the same names as in a publish directory."""

from collections.abc import Iterator, Mapping
from contextlib import contextmanager
from hashlib import sha256

from coordinator.storage.bucket import Bucket, BucketError, BucketSettings
from quorumseal.errors import UserFacingError
from quorumseal.kernel.documents import MAX_DOCUMENT_BYTES
from quorumseal.proofs.strict_json.values import check_artifact_name
from quorumseal.release_key import DIRECTORY


class BucketUnreachableError(UserFacingError):
    """The bucket gave no usable answer, so another request would probably wait for its timeout."""


class PublishBucket:
    """A bucket that receives bundles and the status file. Its methods are those of ``PublishDirectory``."""

    def __init__(self, settings: BucketSettings) -> None:
        self._bucket = Bucket(settings)
        self.path = self._bucket.url

    def has(self, name: str, data: bytes) -> bool:
        return self.find(name, len(data)) == data

    def find(self, name: str, max_bytes: int) -> bytes | None:
        with _reporting_failures():
            stored = self._bucket.read(name, 0, max_bytes + 1)
        if stored is None:
            return None
        _, data = stored
        return data

    def add(self, name: str, data: bytes) -> None:
        existing = self.find(name, MAX_DOCUMENT_BYTES)
        if existing == data:
            return

        if existing is not None:
            self.replace(f"replaced-{sha256(existing).hexdigest()[:16]}", existing)
        self.replace(name, data)

    def replace(self, name: str, data: bytes) -> None:
        """Write a file and read it back, so that storage that drops or alters a revocation is reported."""
        with _reporting_failures():
            self._bucket.put(name, data)
            if not self.has(name, data):
                raise BucketError(
                    f"{self.path} returned wrong bytes for {name}", "Check the service and its users."
                )

    def replace_signature_files(self, release: str, files: Mapping[str, bytes]) -> None:
        directory = f"{release}.{DIRECTORY}"
        # A name may come from a database that was tampered with, so check it to prevent path traversal.
        wanted = {f"{directory}/{check_artifact_name(name)}": data for name, data in files.items()}

        with _reporting_failures():
            for name in self._bucket.list(directory).keys() - wanted.keys():
                self._bucket.delete(name)
        for name, data in wanted.items():
            self.replace(name, data)


@contextmanager
def _reporting_failures() -> Iterator[None]:
    try:
        yield
    except BucketError as error:
        error_type = BucketUnreachableError if error.is_unreachable else UserFacingError
        reason = f"cannot publish: {error.reason}"
        raise error_type("publication.failed", reason, error.next_step, cause="bucket") from None
