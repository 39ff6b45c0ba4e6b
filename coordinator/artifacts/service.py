# SPDX-License-Identifier: Apache-2.0
"""Accepts uploads, serves downloads, and deletes the files that are no longer needed.

The main threat is a full disk, which would stop vetoes and revocations. Three rules prevent it:

* Quotas are computed from what is stored, so a restart does not reset them.
* Files that are no longer needed are deleted before another chunk is accepted, so a requester gains nothing
  by canceling requests.
* No chunk is accepted if the rest of its file would leave too little free space.

The files of an expired request are kept for a week, but never cause an upload to be refused. They are deleted
as soon as the disk is short, and at the next sweep if the requester's other files need the quota.

A partial upload is the file ``partial/UPLOADER/REQUEST.HASH``, which no other uploader can corrupt. It moves
to the store only after its hash has been verified.

The store also keeps each ``shipped.txt`` that the active policy or a proposal names. These files need no
quota, because they are small, and each administrator can have only a few proposals.
"""

import hashlib
import logging
import shutil
import threading
from collections import defaultdict
from collections.abc import Iterable, Iterator
from contextlib import contextmanager, suppress
from datetime import datetime, timedelta
from pathlib import Path
from typing import Final

from coordinator.artifacts.retention import (
    ApprovedFiles,
    ExpiredFiles,
    find_shipped_lists,
    find_unapproved,
    hashes_of,
    shipped_hashes,
)
from coordinator.artifacts.store import ArtifactStore, BucketStore, DirectoryStore
from coordinator.membership.members import Caller
from coordinator.process.limits import MIB
from coordinator.process.threads import Worker
from coordinator.storage.bucket import Bucket, BucketError, BucketSettings
from coordinator.writer.writer import Writer
from quorumseal.errors import QuorumsealError, UserFacingError, require
from quorumseal.frozen import Frozen
from quorumseal.replay.ceremony_state import CeremonyState
from quorumseal.replay.log_state import LogState
from quorumseal.rpc.artifact_transfer import CHUNK_BYTES, MAX_FILE_BYTES
from quorumseal.rpc.transport import ArtifactChunk
from quorumseal.statements.shipped_list import MAX_SHIPPED_BYTES

MAX_PARTIAL_AGE: Final = timedelta(days=1)
MAX_UPLOAD_PAUSE: Final = timedelta(minutes=1)
"""After this long without a chunk, notifications no longer wait for the upload."""
MAX_NOTIFICATION_DELAY: Final = timedelta(minutes=30)
_SWEEP_SECONDS: Final = 10.0
_log = logging.getLogger(__name__)

# Freeing one large block raises glibc's dynamic trim threshold (see mallopt(3)). Otherwise, the buffers of
# every chunk are returned to the kernel and faulted in again, which dominates the cost of serving a download.
bytes(4 * CHUNK_BYTES)


class ArtifactSettings(Frozen):
    """The ``[artifacts]`` table of ``coordinator.toml``."""

    directory: Path
    max_release_mib: int = 16 << 10
    max_unapproved_mib: int = 16 << 10
    """The quota of each requester. All CI jobs that share a machine signer are one requester."""
    min_free_mib: int = 2 << 10
    keep_days: int = 90
    bucket: BucketSettings | None = None
    """The setting ``artifacts`` under ``[s3]``. With it, ``directory`` holds only partial uploads."""

    def open_store(self) -> ArtifactStore:
        """Return the store for complete files."""
        if self.bucket:
            return BucketStore(Bucket(self.bucket))
        return DirectoryStore(self.directory / "sha256")


class ArtifactService:
    """The coordinator's thread-safe artifact storage. The caller starts ``sweeper`` and ``prober``."""

    def __init__(self, writer: Writer, settings: ArtifactSettings) -> None:
        self._writer = writer
        self._settings = settings
        self._store = settings.open_store()
        self._partials = settings.directory / "partial"
        self._approved_files = ApprovedFiles(timedelta(days=settings.keep_days))
        self._expired_files = ExpiredFiles()

        self._lock = threading.Lock()
        """Protects the results of the last sweep, which are the next five attributes."""
        self._swept: object = None
        self._sizes: dict[bytes, int] = {}
        self._approved: set[bytes] = set()
        self._unapproved: dict[str, list[bytes]] = {}
        self._expendable: list[bytes] = []
        """The files that only expired requests list, newest first."""

        self._uploader_locks = defaultdict[str, threading.Lock](threading.Lock)
        self._last_chunk_at: dict[str, datetime] = {}
        self.sweeper = Worker("artifact cleanup", self.sweep)
        self.prober = Worker("bucket probe", self.probe)
        self.warnings: dict[str, UserFacingError] = {}
        """The failures of the latest probe and the latest upload. A nearly full bucket fails only uploads."""

    def probe(self) -> float:
        """Test the bucket if there is one, and return the seconds until the next test."""
        if self._settings.bucket:
            with suppress(OSError), self._recording("probe"):
                Bucket(self._settings.bucket).probe()
                self._store.list()
        return 60.0

    @contextmanager
    def _recording(self, name: str) -> Iterator[None]:
        """Keep a warning from the time that an operation fails until the same operation succeeds."""
        try:
            yield
        except OSError as error:
            self.warnings[name] = explain_storage_failure(error)
            raise
        self.warnings.pop(name, None)

    def read(self, caller: Caller, state: LogState, digest: bytes, offset: int) -> ArtifactChunk:
        """Return one chunk of a file.

        The operator alone can invite auditors, so they get only the active policy's ``shipped.txt``. A
        proposal is not enough, because one administrator could name an unreleased artifact in it.
        """
        require(caller.is_listed or digest in shipped_hashes([state.policy]), "storage.not_allowed")

        with _reporting_failures():
            chunk = self._store.read(digest, offset, CHUNK_BYTES)
        if chunk is None:
            raise QuorumsealError("storage.missing")
        return chunk

    def write(
        self, caller: Caller, ceremony: CeremonyState, digest: bytes, offset: int, chunk: ArtifactChunk
    ) -> int:
        """Append a chunk to an upload, and return how many bytes of the file the coordinator now has.

        A chunk with the wrong offset is ignored, which makes the call idempotent. If the file is already
        stored, its hash is verified, so that uploading it again repairs a damaged copy.
        """
        request = ceremony.request
        uploader = _identify_uploader(caller, ceremony)
        require(digest in hashes_of(request), "storage.refused", cause="unlisted")
        chunk_end = offset + len(chunk.data)
        require(chunk_end <= chunk.size <= MAX_FILE_BYTES, "storage.no_room", cause="file_size")

        partial = self._partials / uploader / f"{request.digest.removeprefix('sha256:')}.{digest.hex()}"
        self._last_chunk_at[request.digest] = self._writer.clock.now()
        return self._append(partial, digest, offset, chunk, ceremony)

    def write_shipped(
        self, caller: Caller, state: LogState, digest: bytes, offset: int, chunk: ArtifactChunk
    ) -> int:
        """Like ``write``, but for an administrator's upload of a ``shipped.txt``, which no request names."""
        require(caller.is_in_root, "storage.not_allowed")
        shipped_lists = find_shipped_lists(self._writer.storage, state)
        require(digest in shipped_lists, "storage.refused", cause="unlisted")
        require(offset + len(chunk.data) <= chunk.size <= MAX_SHIPPED_BYTES, "limit.size")

        partial = self._partials / caller.name / f"shipped.{digest.hex()}"
        self._swept = None  # Delete the lists of evicted proposals first, so that they cannot pile up.
        return self._append(partial, digest, offset, chunk, None)

    def _append(
        self, partial: Path, digest: bytes, offset: int, chunk: ArtifactChunk, ceremony: CeremonyState | None
    ) -> int:
        """Append an authorized chunk. The quotas apply only to the files of a request's ``ceremony``."""
        with self._uploader_locks[partial.parent.name], _reporting_failures():
            self.sweep()
            if digest in self._sizes and self._is_intact(digest):
                return chunk.size

            received = partial.stat().st_size if partial.exists() else 0
            if received > chunk.size:
                partial.unlink()
                return 0

            for directory in (self._settings.directory, self._partials, partial.parent):
                directory.mkdir(mode=0o700, parents=True, exist_ok=True)

            rest = chunk.size - received
            if ceremony is not None:
                self._check_quotas(ceremony, digest, partial, chunk.size, rest)
            with self._lock:
                self._delete_expendable(rest)
            require(self._has_room(rest), "storage.no_room", cause="disk", limit=self._settings.min_free_mib)

            with partial.open("ab") as file:
                if offset == received:
                    received += file.write(chunk.data)
            if received == chunk.size:
                self._complete(partial, digest, chunk.size)
            return received

    def is_uploading(self, ceremony: CeremonyState) -> bool:
        """Return whether an open request lacks files whose upload is in progress or may be about to start."""
        now = self._writer.clock.now()
        requested_at = ceremony.chain[0].entry.at
        active_at = self._last_chunk_at.get(ceremony.request.digest, requested_at)
        is_active = now < min(active_at + MAX_UPLOAD_PAUSE, requested_at + MAX_NOTIFICATION_DELAY)
        return is_active and not all(digest in self._sizes for digest in hashes_of(ceremony.request))

    def sweep(self) -> float:
        """Delete the files that are no longer needed, and return the seconds until the next sweep.

        A coordinator that may not sign deletes nothing. Its database may have been restored, and then lacks
        the requests that need the newest files.
        """
        with self._lock, _reporting_failures():
            may_delete = self._writer.find_reason_not_to_sign() is None
            tip = self._writer.tip
            now = self._writer.clock.now()
            if tip is None or not self._writer.is_serving:
                return _SWEEP_SECONDS

            state = tip.state
            version = (*state.open_ceremonies, state.witness_state.head, state.policy.digest, f"{now:%F %R}")
            if version == self._swept:
                return _SWEEP_SECONDS

            sizes = self._store.list()
            # The log's time is used, so that a wrong system clock cannot delete approved files.
            with self._writer.storage.reading(state.size) as history:
                self._approved = self._approved_files.find(state, history, at=state.witness_state.at)
                self._unapproved = find_unapproved(state, history, at=state.witness_state.at)
                expired = self._expired_files.find(state, history, sizes)
            needed = self._find_needed(state, sizes)
            spared = self._spare_expired(expired, sizes) - needed

            if may_delete:
                for digest in sizes.keys() - needed - spared:
                    self._store.delete(digest)
                    del sizes[digest]
                self._delete_stale_partials(needed, at=now)

            for request in self._last_chunk_at.keys() - state.open_ceremonies.keys():
                del self._last_chunk_at[request]

            self._sizes = sizes
            if may_delete:
                self._swept = version
                self._expendable = [digest for _, digest in expired if digest in spared]
                self._delete_expendable(0)
            else:
                self._swept = None
                self._expendable = []
        return _SWEEP_SECONDS

    def _find_needed(self, state: LogState, sizes: dict[bytes, int]) -> set[bytes]:
        """Return the approved files, and the shipped lists and unapproved files that fit their limits."""
        needed = set(self._approved)
        for digest in find_shipped_lists(self._writer.storage, state):
            if sizes.get(digest, 0) <= MAX_SHIPPED_BYTES:
                needed.add(digest)
        for files in self._unapproved.values():
            needed.update(self._within_quota(files, sizes))
        return needed

    def _delete_stale_partials(self, needed: set[bytes], *, at: datetime) -> None:
        """Delete the partial uploads that were abandoned, or whose files are no longer needed."""
        needed_suffixes = {f".{digest.hex()}" for digest in needed}
        oldest = (at - MAX_PARTIAL_AGE).timestamp()
        for partial in self._partials.glob("*/*"):
            with suppress(FileNotFoundError):  # Its upload has just been completed.
                if partial.suffix not in needed_suffixes or partial.stat().st_mtime < oldest:
                    partial.unlink()

    def _spare_expired(self, expired: Iterable[tuple[str, bytes]], sizes: dict[bytes, int]) -> set[bytes]:
        """Return the expired files that fit in what their requesters' other files leave of the quota."""
        by_requester: dict[str, list[bytes]] = {}
        for requester, digest in expired:
            if requester not in by_requester:
                by_requester[requester] = list(self._unapproved.get(requester, ()))
            by_requester[requester].append(digest)

        return {digest for files in by_requester.values() for digest in self._within_quota(files, sizes)}

    def _delete_expendable(self, size: int) -> None:
        """Delete the oldest files of expired requests until the disk has room for ``size`` more bytes.

        The caller must hold the lock. Files in a bucket are kept, because they do not use the disk.
        """
        if self._settings.bucket:
            return

        while self._expendable and not self._has_room(size):
            digest = self._expendable.pop()
            self._store.delete(digest)
            self._sizes.pop(digest, None)

    def _has_room(self, size: int) -> bool:
        return shutil.disk_usage(self._settings.directory).free - size >= self._settings.min_free_mib * MIB

    def _within_quota(self, digests: Iterable[bytes], sizes: dict[bytes, int]) -> Iterator[bytes]:
        """Yield as many of a requester's unapproved files as fit in the quota, starting with the oldest.

        Otherwise, an accomplice could keep any amount of data stored by naming it in their own requests.
        """
        room = self._settings.max_unapproved_mib * MIB
        for digest in dict.fromkeys(digests):
            if digest not in self._approved:
                room -= sizes.get(digest, 0)
            if room >= 0:
                yield digest

    def _check_quotas(
        self, ceremony: CeremonyState, digest: bytes, partial: Path, size: int, rest: int
    ) -> None:
        uploader = partial.parent.name
        with self._lock:
            if ceremony.is_committed:
                require(digest in self._approved, "storage.refused", cause="expired")
            in_release = size + self._total(hashes_of(ceremony.request))

            unapproved_files = set(self._unapproved.get(uploader, ())) - self._approved
            in_partials = sum(path.stat().st_size for path in partial.parent.iterdir())
            unapproved = self._total(unapproved_files) + in_partials + rest

        release_mib = self._settings.max_release_mib
        quota_mib = self._settings.max_unapproved_mib
        require(in_release <= release_mib * MIB, "storage.no_room", cause="release_size", limit=release_mib)
        require(unapproved <= quota_mib * MIB, "storage.no_room", cause="quota", limit=quota_mib)

    def _total(self, digests: Iterable[bytes]) -> int:
        return sum(self._sizes.get(digest, 0) for digest in set(digests))

    def _complete(self, partial: Path, digest: bytes, size: int) -> None:
        with partial.open("rb") as file:
            if hashlib.file_digest(file, "sha256").digest() != digest:
                partial.unlink()
                raise QuorumsealError("storage.wrong_upload")

        with self._recording("upload"):
            self._store.put(digest, partial)
        with self._lock:
            self._sizes[digest] = size

    def _is_intact(self, digest: bytes) -> bool:
        """Return whether the stored copy of a file has the right hash, and delete the copy if it does not."""
        hashed = hashlib.sha256()
        offset = 0
        while chunk := self._store.read(digest, offset, CHUNK_BYTES):
            if not chunk.data:
                break
            hashed.update(chunk.data)
            offset += len(chunk.data)

        if chunk is not None and hashed.digest() == digest:
            return True

        with self._lock:
            self._store.delete(digest)
            self._sizes.pop(digest, None)
        return False


def _identify_uploader(caller: Caller, ceremony: CeremonyState) -> str:
    """Return the signer whose quota an upload uses, or raise an error if the caller may not upload."""
    request = ceremony.request
    has_ticket = caller.ticket_for == request.digest
    may_upload = caller.is_listed and (ceremony.is_committed or caller.name == request.signer)
    require(has_ticket or may_upload, "storage.not_allowed")
    require(ceremony.ending is None or ceremony.is_committed, "storage.refused", cause="ended")
    return request.signer if has_ticket else caller.name


def explain_storage_failure(error: OSError) -> UserFacingError:
    """Return the warning for a failure of the disk or the bucket that stores uploads."""
    if isinstance(error, BucketError):
        reason = error.reason
        next_step = error.next_step
    else:
        reason = error.strerror or str(error)
        next_step = "Check the disk."
    return UserFacingError("health.artifact_storage", f"Uploads fail: {reason}", next_step)


@contextmanager
def _reporting_failures() -> Iterator[None]:
    try:
        yield
    except OSError as error:
        _log.warning("The artifact storage failed: %s", error)
        raise QuorumsealError("storage.failed") from None
