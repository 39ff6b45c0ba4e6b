# SPDX-License-Identifier: Apache-2.0
"""Bundles and the status file, as bytes."""

import threading
from collections.abc import Sequence
from datetime import datetime, timedelta
from functools import partial
from typing import Final

from coordinator.log.head import LogHead
from coordinator.log.tree import prove
from coordinator.storage.transaction import Transaction
from coordinator.writer.writer import Writer
from quorumseal.kernel.documents import write_file, write_payload
from quorumseal.kernel.status import StatusFile
from quorumseal.proofs.signatures.dsse import sign_payload
from quorumseal.rules import index_keys
from quorumseal.rules.ceremony_state import CeremonyState
from quorumseal.rules.log_store import StoredEntry
from quorumseal.rules.publication import make_bundle, make_status

STATUS_NAME: Final = "status.json"
SIGNED_ANEW_AFTER: Final = timedelta(hours=1)
_PLAUSIBLE_SILENCE: Final = (timedelta(days=1), timedelta(days=30))
"""A status is fresh for longer than the first, and is of no use after the second without a witness."""


def write_bundle(ceremony_state: CeremonyState, transaction: Transaction) -> bytes:
    return write_file(make_bundle(ceremony_state, transaction, partial(prove, transaction)))


class StatusSigner:
    """Signs a status once for all who ask at the same time.  Any thread may."""

    def __init__(self, writer: Writer) -> None:
        self._writer = writer
        self._turn = threading.Lock()
        self._signed: tuple[object, datetime, bytes | None] | None = None
        self._history = _RememberedCommits()

    def find_status(self) -> tuple[LogHead | None, bytes | None]:
        """Return the head and its status file; there is none before witnesses have seen a status entry."""
        with self._turn:
            self._writer.require_serving()
            head = self._writer.head
            if head is None:
                return None, None
            # A fresh date on a log that was set back would hide the revocations that it has lost.
            if error := self._writer.find_reason_not_to_sign():
                raise error
            at, state = self._date_for(head), head.state
            news = state.policy.digest, state.witness_state.head, state.cosignatures.proving
            if self._signed is not None:
                signed_news, signed_at, status = self._signed
                if signed_news == news and abs(at - signed_at) < SIGNED_ANEW_AFTER:
                    return head, status
            self._signed = news, at, self._sign(head, at)
            return head, self._signed[2]

    def _date_for(self, head: LogHead) -> datetime:
        """Consumers refuse a date in the future.  So trust an unconfirmed clock only where it is needed."""
        now, newest = self._writer.clock.now(), head.state.witness_state.at
        shortest, longest = _PLAUSIBLE_SILENCE
        return now if self._writer.clock.has_agreed or shortest < now - newest <= longest else newest

    def _sign(self, head: LogHead, at: datetime) -> bytes | None:
        with self._writer.storage.reading(head.state.size) as transaction:
            self._history.move_to(transaction, head.state.first)
            found = make_status(head.state, self._history, partial(prove, transaction), at=at)
        if found is None:
            return None
        signed, status = found
        key = self._writer.keys.key_for(head.state.policy.log)
        return write_file(StatusFile(signed=signed, status=sign_payload(write_payload(status), key)))


class _RememberedCommits:
    """A history that reads each commit once: a status lists those of all years."""

    def __init__(self) -> None:
        self._commits: list[StoredEntry] = []
        self._first = self._size = 0

    def move_to(self, transaction: Transaction, first: int) -> None:
        if first != self._first or transaction.size < self._size:
            self._commits, self._first, self._size = [], first, 0
        found = transaction.find(index_keys.COMMITS, newest=transaction.size - self._size)
        self._commits += (stored for stored in found if stored.position >= self._size)
        self._transaction, self._size = transaction, transaction.size

    def find(
        self, label: str, *, newest: int | None = None, before: int | None = None
    ) -> Sequence[StoredEntry]:
        if label != index_keys.COMMITS or newest is not None:
            return self._transaction.find(label, newest=newest, before=before)
        return [stored for stored in self._commits if before is None or stored.position < before]
