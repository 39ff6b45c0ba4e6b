# SPDX-License-Identifier: Apache-2.0
"""Builds and serializes bundles and the signed status file."""

import threading
from collections.abc import Sequence
from datetime import datetime, timedelta
from functools import partial
from typing import Final

from coordinator.log.tip import LogTip, prove
from coordinator.storage.transaction import Transaction
from coordinator.writer.writer import Writer
from quorumseal.errors import FormatError, QuorumsealError, UserFacingError
from quorumseal.kernel.documents import MAX_DOCUMENT_BYTES, write_file, write_payload
from quorumseal.kernel.status_file import StatusFile
from quorumseal.messages.errors import explain_to_member
from quorumseal.proofs.signatures.dsse import sign_payload
from quorumseal.proofs.strict_json.parser_and_writer import check_json_limits
from quorumseal.replay import index_keys
from quorumseal.replay.ceremony_state import CeremonyState
from quorumseal.replay.log_store import StoredEntry
from quorumseal.rules.bundle_builder import make_bundle, make_status, recent_ceremonies

STATUS_NAME: Final = "status.json"
STATUS_REFRESH_INTERVAL: Final = timedelta(hours=1)
_PLAUSIBLE_SILENCE: Final = (timedelta(days=1), timedelta(days=30))
"""The range of log inactivity in which a status file is dated by a clock that no caller has confirmed.

Below this range, the newest entry's time is recent enough. Above it, the status file is of no use until a
witness cosigns the log again.
"""


def write_bundle(ceremony: CeremonyState, transaction: Transaction) -> bytes:
    """Return the serialized bundle for an approved request, including its inclusion proofs."""
    return write_file(make_bundle(ceremony, transaction, partial(prove, transaction)))


class StatusSigner:
    """Signs the status file and caches it, so that concurrent callers share one signature. Thread-safe."""

    def __init__(self, writer: Writer) -> None:
        self._writer = writer
        self._lock = threading.Lock()
        self._signed: tuple[object, datetime, bytes | None] | None = None
        self._history = _CommitCache()
        self.omission: UserFacingError | None = None
        """An error if the latest status file had no room for a revocation that no witness has cosigned."""

    def find_status(self) -> tuple[LogTip | None, bytes | None]:
        """Return the log tip and its status file, which is None until witnesses cosign a status entry."""
        with self._lock:
            self._writer.require_serving()
            tip = self._writer.tip
            if tip is None:
                return None, None

            # Signing a rolled-back log with a fresh date would hide any revocations that the log has lost.
            if error := self._writer.find_reason_not_to_sign():
                raise error

            at = self._date_for(tip)
            state = tip.state
            inputs = state.policy.digest, state.witness_state.head, state.cosignatures.proving
            if self._signed is not None:
                signed_inputs, signed_at, status = self._signed
                if signed_inputs == inputs and abs(at - signed_at) < STATUS_REFRESH_INTERVAL:
                    return tip, status

            status = self._sign(tip, at)
            self._signed = inputs, at, status
            return tip, status

    def _date_for(self, tip: LogTip) -> datetime:
        """Choose the status file's date. Verifiers reject future dates, so avoid an unconfirmed clock."""
        now = self._writer.clock.now()
        if self._writer.clock.is_confirmed:
            return now

        newest = tip.state.witness_state.at
        shortest, longest = _PLAUSIBLE_SILENCE
        return now if shortest < now - newest <= longest else newest

    def _sign(self, tip: LogTip, at: datetime) -> bytes | None:
        with self._writer.storage.reading(tip.state.size) as transaction:
            self._history.move_to(transaction, tip.state.first)
            contents = make_status(tip.state, self._history, partial(prove, transaction), at=at)
            recent_count = len(list(recent_ceremonies(tip.state, transaction, at=at)))
        if contents is None:
            self.omission = None
            return None

        signed, status = contents
        self.omission = _omission_error() if len(status.recent) < recent_count else None

        key = self._writer.keys.key_for(tip.state.policy.log)
        payload = write_payload(status)
        envelope = sign_payload(payload, key)
        file = write_file(StatusFile(signed=signed, status=envelope))

        # The size limits should prevent this failure. If one of their estimates is wrong, the last
        # readable status file must stay in place, because it still has the earlier revocations.
        try:
            for data in (file, payload):
                check_json_limits(data, max_bytes=MAX_DOCUMENT_BYTES)
        except FormatError:
            raise explain_to_member(QuorumsealError("status.too_large")) from None
        return file


def _omission_error() -> UserFacingError:
    return UserFacingError(
        "status.incomplete",
        "The status file has no room for the newest revocations until witnesses cosign the log",
        "Ask the witnesses to run:",
        command="quorumseal agent run --once",
    )


class _CommitCache:
    """A view of the log that caches commit entries, because every status file needs all of them."""

    def __init__(self) -> None:
        self._commits: list[StoredEntry] = []
        self._first = 0
        self._size = 0

    def move_to(self, transaction: Transaction, first: int) -> None:
        if first != self._first or transaction.size < self._size:
            self._commits = []
            self._first = first
            self._size = 0

        newest = transaction.find(index_keys.COMMITS, newest=transaction.size - self._size)
        self._commits += (stored for stored in newest if stored.position >= self._size)
        self._transaction = transaction
        self._size = transaction.size

    def find(
        self, index_key: str, *, newest: int | None = None, before: int | None = None
    ) -> Sequence[StoredEntry]:
        if index_key != index_keys.COMMITS or newest is not None:
            return self._transaction.find(index_key, newest=newest, before=before)
        return [stored for stored in self._commits if before is None or stored.position < before]
