# SPDX-License-Identifier: Apache-2.0
"""Database storage for add-ons: their private state, and the files that they publish next to bundles."""

from collections.abc import Mapping
from functools import partial

from coordinator.publishing.export_progress import find_delivered
from coordinator.storage.transaction import Transaction
from coordinator.writer.batch import Batch
from coordinator.writer.writer import Writer
from quorumseal.errors import UserFacingError
from quorumseal.proofs.strict_json.values import check_artifact_name
from quorumseal.replay.ceremony_state import CeremonyState
from quorumseal.rpc.transport import PendingDelivery


class AddOnStore:
    """A thread-safe store of add-on data, which also tracks the add-ons' current errors."""

    def __init__(self, writer: Writer) -> None:
        self._writer = writer
        self.expected: frozenset[str] = frozenset()
        """The names of the add-ons that are expected to deliver files for every release."""
        self.errors: dict[tuple[str, str], UserFacingError] = {}
        """Current errors, keyed by add-on and release. An empty release means the whole add-on is failing."""

    def get_value(self, add_on: str, name: str) -> bytes | None:
        """Return a value that an add-on has stored, or None if there is none."""
        with self._writer.storage.reading() as transaction:
            return _read_value(transaction, add_on, name)

    def put_value(self, add_on: str, name: str, data: bytes | None) -> None:
        """Store a value for an add-on, or delete it if ``data`` is None. Block until that is durable."""
        self._writer.run(lambda batch: batch.transaction.kv_put(f"add-on {add_on}", name, data)).result()

    def put_files(self, add_on: str, release: str, files: Mapping[str, bytes]) -> None:
        """Replace all files that an add-on publishes next to one release's bundle."""
        paths = {check_artifact_name(f"{add_on}/{name}"): data for name, data in files.items()}

        def put(batch: Batch) -> None:
            stored = batch.transaction.kv_items(_kind(release))
            stale = (path for path in stored if path.startswith(f"{add_on}/"))
            for path, data in {**dict.fromkeys(stale), **paths}.items():
                batch.transaction.kv_put(_kind(release), path, data)

        self._writer.run(put).result()

    def find_undelivered(self, ceremony: CeremonyState) -> tuple[PendingDelivery, ...]:
        """Return the expected add-ons that have not finished delivering this release, with their errors."""
        missing, release = [], ceremony.release
        for add_on in sorted(self.expected):
            delivered = find_delivered(self.get_value, add_on, release)
            if not (delivered and delivered.is_done and delivered.request == ceremony.request.digest):
                error = self.errors.get((add_on, release)) or self.errors.get((add_on, ""))
                missing.append(PendingDelivery(add_on=add_on, trouble=error.reason if error else ""))
        return tuple(missing)

    def find_files(self, ceremony: CeremonyState) -> dict[str, bytes]:
        """Return a release's add-on files, except leftovers from an earlier request for the same version."""
        with self._writer.storage.reading() as transaction:

            def is_current(path: str) -> bool:
                delivered = find_delivered(
                    partial(_read_value, transaction), path.partition("/")[0], ceremony.release
                )
                return delivered is None or delivered.request == ceremony.request.digest

            files = read_add_on_files(transaction, ceremony.release)
            return {path: data for path, data in files.items() if is_current(path)}


def _read_value(transaction: Transaction, add_on: str, name: str) -> bytes | None:
    return transaction.kv_get(f"add-on {add_on}", name)


def read_add_on_files(transaction: Transaction, release: str) -> Mapping[str, bytes]:
    """Return the files that add-ons publish next to a release's bundle, keyed by ``ADD_ON/NAME``."""
    return transaction.kv_items(_kind(release))


def _kind(release: str) -> str:
    return f"beside {release}"
