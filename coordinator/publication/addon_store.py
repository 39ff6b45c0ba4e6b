# SPDX-License-Identifier: Apache-2.0
"""What add-ons keep in the database: their own papers, and the files that they publish beside bundles."""

from collections.abc import Mapping
from functools import partial

from coordinator.storage.transaction import Transaction
from coordinator.writer.batch import Batch
from coordinator.writer.writer import Writer
from quorumseal.addon_api.delivery_state import find_delivered
from quorumseal.errors import UserFacingError
from quorumseal.proofs.strict_json.values import check_artifact_name
from quorumseal.rules.ceremony_state import CeremonyState
from quorumseal.wire.transport import PendingDelivery


class AddOnStore:
    """Any thread may use it."""

    def __init__(self, writer: Writer) -> None:
        self._writer = writer
        self.expected: frozenset[str] = frozenset()
        """The add-ons that deliver something for each release."""
        self.troubles: dict[tuple[str, str], UserFacingError] = {}
        """By add-on and release; the release is empty if the whole add-on fails."""

    def get_value(self, add_on: str, name: str) -> bytes | None:
        with self._writer.storage.reading() as transaction:
            return _recall(transaction, add_on, name)

    def put_value(self, add_on: str, name: str, data: bytes | None) -> None:
        self._writer.run(lambda batch: batch.transaction.kv_put(f"add-on {add_on}", name, data)).result()

    def put_files(self, add_on: str, release: str, files: Mapping[str, bytes]) -> None:
        """Replace all that an add-on has beside one bundle."""
        paths = {check_artifact_name(f"{add_on}/{name}"): data for name, data in files.items()}

        def put(batch: Batch) -> None:
            stale = (
                paper
                for paper in batch.transaction.kv_items(_kind(release))
                if paper.startswith(f"{add_on}/")
            )
            for path, data in {**dict.fromkeys(stale), **paths}.items():
                batch.transaction.kv_put(_kind(release), path, data)

        self._writer.run(put).result()

    def find_undelivered(self, ceremony_state: CeremonyState) -> tuple[PendingDelivery, ...]:
        missing = []
        for add_on in sorted(self.expected):
            had = find_delivered(self.recall, add_on, ceremony_state.release)
            if had is None or not had.is_done or had.request != ceremony_state.request.digest:
                trouble = self.troubles.get((add_on, ceremony_state.release)) or self.troubles.get(
                    (add_on, "")
                )
                missing.append(PendingDelivery(add_on=add_on, trouble=trouble.reason if trouble else ""))
        return tuple(missing)

    def find_files(self, ceremony_state: CeremonyState) -> dict[str, bytes]:
        """Leave out what is still to be withdrawn of an earlier release of its version."""
        with self._writer.storage.reading() as transaction:

            def is_own(path: str) -> bool:
                had = find_delivered(
                    partial(_recall, transaction), path.partition("/")[0], ceremony_state.release
                )
                return had is None or had.request == ceremony_state.request.digest

            files = files_beside(transaction, ceremony_state.release)
            return {path: data for path, data in files.items() if is_own(path)}


def _recall(transaction: Transaction, add_on: str, name: str) -> bytes | None:
    return transaction.find_paper(f"add-on {add_on}", name)


def files_beside(transaction: Transaction, release: str) -> Mapping[str, bytes]:
    """Return them by ``ADD_ON/NAME``."""
    return transaction.kv_items(_kind(release))


def _kind(release: str) -> str:
    return f"beside {release}"
