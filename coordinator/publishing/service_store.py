# SPDX-License-Identifier: Apache-2.0
"""Database storage for services: their private state, and the signature files of releases."""

from collections.abc import Mapping
from functools import partial

from coordinator.publishing.export_progress import find_export
from coordinator.storage.transaction import Transaction
from coordinator.writer.writer import Writer
from quorumseal.errors import UserFacingError
from quorumseal.messages.holders import HoldersAwaitedError
from quorumseal.proofs.strict_json.values import check_artifact_name
from quorumseal.release_key import DIRECTORY
from quorumseal.release_key.signatures import RAW_SIGNATURES
from quorumseal.replay.ceremony_state import CeremonyState


class ServiceStore:
    """A thread-safe store of service data, which also tracks the services' current errors."""

    def __init__(self, writer: Writer) -> None:
        self._writer = writer
        self.errors: dict[tuple[str, str], UserFacingError] = {}
        """Current errors, keyed by service and release. An empty release stands for the whole service."""

    def get_value(self, service: str, name: str) -> bytes | None:
        """Return a value that a service has stored, or None if there is none."""
        with self._writer.storage.reading() as transaction:
            return read_value(transaction, service, name)

    def put_value(self, service: str, name: str, data: bytes | None) -> None:
        """Store a value for a service, or delete it if ``data`` is None. Block until that is durable."""
        self._writer.run(lambda batch: write_value(batch.transaction, service, name, data)).result()

    def put_signature_files(self, release: str, files: Mapping[str, bytes]) -> None:
        """Replace all signature files of one release."""
        checked = {check_artifact_name(name): data for name, data in files.items()}
        self._writer.run(lambda batch: store_signature_files(batch.transaction, release, checked)).result()

    def find_signing_delay(self, ceremony: CeremonyState) -> str | None:
        """Return None if a release is signed. Otherwise, return why not, or "" if nothing has failed."""
        export = find_export(self.get_value, ceremony.release)
        if export and export.is_done and export.request == ceremony.request.digest:
            return None
        if export and export.awaited:
            return HoldersAwaitedError(export.awaited).reason

        error = self.errors.get((DIRECTORY, ceremony.release)) or self.errors.get((DIRECTORY, ""))
        return error.reason if error else ""

    def read_raw_signatures(self, ceremony: CeremonyState) -> bytes:
        """Return a release's raw signatures, except leftovers from an earlier request for its version."""
        with self._writer.storage.reading() as transaction:
            export = find_export(partial(read_value, transaction), ceremony.release)
            if export is not None and export.request != ceremony.request.digest:
                return b""
            return transaction.kv_get(_kind(ceremony.release), RAW_SIGNATURES) or b""


def read_value(transaction: Transaction, service: str, name: str) -> bytes | None:
    """Return a value that a service has stored, or None if there is none."""
    return transaction.kv_get(f"service {service}", name)


def write_value(transaction: Transaction, service: str, name: str, data: bytes | None) -> None:
    """Store a value for a service, or delete it if ``data`` is None."""
    transaction.kv_put(f"service {service}", name, data)


def store_signature_files(transaction: Transaction, release: str, files: Mapping[str, bytes]) -> None:
    """Replace all signature files of one release."""
    for name in read_signature_files(transaction, release).keys() | files.keys():
        transaction.kv_put(_kind(release), name, files.get(name))


def read_signature_files(transaction: Transaction, release: str) -> Mapping[str, bytes]:
    """Return the signature files that are published next to a release's bundle, by name."""
    return transaction.kv_items(_kind(release))


def _kind(release: str) -> str:
    return f"signatures {release}"
