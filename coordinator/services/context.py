# SPDX-License-Identifier: Apache-2.0
"""Gives background services access to the running coordinator.

Each service reads the log at its own pace, as in the transactional outbox pattern. The coordinator's log
writer therefore does no work for services, and a stuck service does not delay the others.
"""

import threading
from collections.abc import Callable, Collection, Iterator, Mapping, Sequence
from contextlib import contextmanager
from datetime import datetime, timedelta
from functools import partial
from pathlib import Path
from typing import Final

from coordinator.api.service_calls import JobAdmission, ReleaseKeyCalls
from coordinator.api.servicer import take_statement
from coordinator.log.tip import LogTip, load_tip
from coordinator.membership.addresses import read_addresses
from coordinator.membership.enrollments import check_usable
from coordinator.membership.members import MemberDirectory
from coordinator.membership.membership import take_enrollment
from coordinator.membership.store import load_membership
from coordinator.process.limits import Limits
from coordinator.publishing.bundle_writer import BundleWriter
from coordinator.publishing.export_progress import find_export
from coordinator.publishing.service_store import read_value
from coordinator.storage.transaction import Transaction
from coordinator.writer.writer import Writer
from quorumseal.errors import QuorumsealError, UserFacingError
from quorumseal.kernel.documents import MAX_DOCUMENT_BYTES
from quorumseal.kernel.entries import read_entry
from quorumseal.messages.holders import HoldersAwaitedError
from quorumseal.proofs.signatures.dsse import Envelope
from quorumseal.record.awaited_holders import AwaitedHolder
from quorumseal.replay.ceremony_state import CeremonyState
from quorumseal.replay.log_state import LogState
from quorumseal.replay.log_store import LogHistory, StoredEntry
from quorumseal.rpc.recipients import NotificationStatus
from quorumseal.rules.proposals import Proposal
from quorumseal.statements.attachments import Attachment

MAX_PAUSE_SECONDS: Final = 60.0
"""The longest delay between two attempts at a task that keeps failing."""
WAIT_SECONDS: Final = 1.0
"""How long a service waits for new entries before it checks whether it should stop."""
_ENTRIES_PER_READ: Final = 100


class ServiceContext:
    """The log, the published files, and a key-value store, for use by background services.

    All services share one instance, and each service calls it from its own thread.
    """

    def __init__(self, writer: Writer, bundle_writer: BundleWriter, settings_file: Path) -> None:
        self.settings_file = settings_file
        self._writer = writer
        self._store = bundle_writer.service_store
        self._grown = threading.Condition()
        self._local = threading.local()

        self.published = bundle_writer.get_published
        self.has_published = bundle_writer.has_published
        self.put_value = self._store.put_value
        self.publish_signatures = bundle_writer.publish_signatures

        self.release_keys: ReleaseKeyCalls | None = None
        """Answers the RPCs about release keys. The release key service sets it."""
        self.job_admission: JobAdmission | None = None
        """Authenticates callers of the ``RequestReleaseForJob`` RPC. The service for CI jobs sets it."""
        self.get_notification_status: Callable[[], NotificationStatus] = NotificationStatus
        """Reports who can be notified. The notification service replaces it if there are channels."""
        self.is_uploading: Callable[[CeremonyState], bool] = lambda _: False

        writer.watch(self._wake)

    @property
    def is_serving(self) -> bool:
        """Whether this coordinator is the active one, as opposed to a standby."""
        return self._writer.is_serving

    def now(self) -> datetime:
        """Return the current time according to the clock that timestamps log entries."""
        return self._writer.clock.now()

    @contextmanager
    def log(self) -> Iterator[tuple[LogState, LogHistory]]:
        """Open the current state and history of the log."""
        with self._writer.storage.reading() as transaction:
            tip = load_tip(transaction)
            if tip is None:
                raise QuorumsealError("coordinator.not_set_up")

            outer = getattr(self._local, "reading", None)
            self._local.reading = transaction
            try:
                yield tip.state, transaction
            finally:
                self._local.reading = outer

    @contextmanager
    def _reading(self) -> Iterator[Transaction]:
        """Open a transaction for reading, or reuse that of an enclosing ``log`` block.

        Otherwise, threads that each hold one connection and wait for a second could exhaust the pool.
        """
        enclosing = getattr(self._local, "reading", None)
        if enclosing is not None:
            yield enclosing
            return

        with self._writer.storage.reading() as transaction:
            yield transaction

    def attachments(self, digests: Collection[str]) -> Mapping[str, Attachment]:
        """Return stored attachments by digest."""
        with self._reading() as transaction:
            return transaction.attachments(digests)

    def get_value(self, service: str, name: str) -> bytes | None:
        """Return a value that a service has stored, or None if there is none."""
        with self._reading() as transaction:
            return read_value(transaction, service, name)

    def submit(self, envelope: Envelope, attachments: Sequence[Attachment]) -> None:
        """Submit a signed statement, and return when it is in the log."""
        by_digest = {attachment.digest: attachment for attachment in attachments}
        write = partial(take_statement, envelope, by_digest, Limits().attached_bytes_per_day)
        self._writer.run(write).result()

    def check_invitation(self, key_id: str) -> None:
        """Raise an error unless the invitation with this key ID can still be used to enroll a passkey."""
        with self._writer.storage.reading() as transaction:
            snapshot = load_membership(transaction)
            tip = self._writer.tip

        invitation = snapshot.credentials.get(key_id)
        if invitation is None or invitation.page is None:
            raise QuorumsealError("enrollment.unauthorized")

        state = None if tip is None else tip.state
        check_usable(invitation, MemberDirectory(snapshot, state), at=self.now())

    def enroll(self, envelope: Envelope) -> None:
        """Store a signed enrollment, which then waits for the policy administrators to add the passkey."""
        write = partial(take_enrollment, envelope, self._writer.storage.organization)
        self._writer.run(write).result()

    def entries(self, start: int, *, wait_seconds: float) -> Sequence[StoredEntry]:
        """Return a batch of entries from position ``start``, waiting up to ``wait_seconds`` for new ones.

        A standby returns no entries, so that only the active coordinator sends or publishes anything.
        """

        def has_entries() -> bool:
            return self._writer.is_serving and self._size() > start

        with self._grown:
            if not self._grown.wait_for(has_entries, wait_seconds):
                return ()

        with self._writer.storage.reading() as transaction:
            batch = transaction.read_entries(start, start + _ENTRIES_PER_READ, max_bytes=MAX_DOCUMENT_BYTES)
        return [StoredEntry.of(position, read_entry(data)) for position, data in enumerate(batch, start)]

    def renew_status(self, max_age: timedelta) -> None:
        """Append a status entry for witnesses to cosign, unless the latest is newer than ``max_age``."""
        self._writer.run(lambda batch: batch.state_machine.refresh_status(max_age)).result()

    def addresses(self) -> Mapping[str, str]:
        """Return the stored email addresses by name. They can change while the coordinator runs."""
        with self._reading() as transaction:
            return read_addresses(transaction)

    def proposals(self) -> Sequence[Proposal]:
        """Return the policy proposals that are waiting for signatures or waiting to become active."""
        with self._writer.storage.reading() as transaction:
            return [proposal.proposal for proposal in load_membership(transaction).proposals.values()]

    def find_waiting(self, release: str = "") -> dict[str, tuple[AwaitedHolder, ...]]:
        """Return the holders that one release, or else each reported key and release, is waiting for.

        Without a release, this reads only memory, and omits the old releases that holders have refused.
        """
        if release:
            record = find_export(self.get_value, release)
            if record and record.awaited:
                return {release: record.awaited}
            return {}

        errors = self._store.errors.copy().items()
        return {name: error.holders for (_, name), error in errors if isinstance(error, HoldersAwaitedError)}

    def report(self, service: str, about: str, error: UserFacingError | None) -> bool:
        """Record or clear a service's current error, as ``ErrorReporter`` describes."""
        before = self._store.errors.get((service, about))
        if error is None:
            self._store.errors.pop((service, about), None)
        else:
            self._store.errors[service, about] = error
        return str(before) != str(error)

    def _size(self) -> int:
        tip = self._writer.tip
        return 0 if tip is None else tip.state.size

    def _wake(self, _: LogTip) -> None:
        with self._grown:
            self._grown.notify_all()
