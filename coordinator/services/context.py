# SPDX-License-Identifier: Apache-2.0
"""The interface through which add-on services access the running coordinator."""

import threading
from collections.abc import Callable, Collection, Iterator, Mapping, Sequence
from contextlib import contextmanager
from datetime import datetime, timedelta
from functools import partial
from pathlib import Path
from typing import Final

from coordinator.api.service_calls import CallHandler, JobAdmission
from coordinator.api.servicer import take_statement
from coordinator.log.head import LogHead, load_head
from coordinator.membership.enrollments import check_usable
from coordinator.membership.members import MemberDirectory
from coordinator.membership.membership import take_enrollment
from coordinator.membership.store import load_membership
from coordinator.process.limits import Limits
from coordinator.publishing.bundle_writer import BundleWriter
from coordinator.writer.writer import Writer
from quorumseal.errors import QuorumsealError, UserFacingError
from quorumseal.kernel.documents import MAX_DOCUMENT_BYTES
from quorumseal.kernel.entries import read_entry
from quorumseal.proofs.signatures.dsse import Envelope
from quorumseal.replay.ceremony_state import CeremonyState
from quorumseal.replay.log_state import LogState
from quorumseal.replay.log_store import LogHistory, StoredEntry
from quorumseal.rules.proposals import Proposal
from quorumseal.statements.attachments import Attachment

_ENTRIES_PER_READ: Final = 100


class CoordinatorHost:
    """Implements the host protocols of ``quorumseal.addon_api``, where the methods are documented.

    All add-on services share one instance, and each service calls it from its own thread.
    """

    def __init__(self, writer: Writer, bundle_writer: BundleWriter, settings_file: Path) -> None:
        self.settings_file, self._writer, self._addon_store = settings_file, writer, bundle_writer.addon_store
        self._grown, self._seen = threading.Condition(), threading.local()
        self.published, self.has_published = bundle_writer.get_published, bundle_writer.has_published
        self.get_value, self.put_value = self._addon_store.get_value, self._addon_store.put_value
        self.put_beside = bundle_writer.put_beside
        self.handlers: dict[str, CallHandler] = {}
        self.job_admission: JobAdmission | None = None
        self.is_uploading: Callable[[CeremonyState], bool] = lambda _: False
        writer.watch(self._wake)

    @property
    def is_serving(self) -> bool:
        return self._writer.is_serving

    def now(self) -> datetime:
        return self._writer.clock.now()

    @contextmanager
    def log(self, *, wait_seconds: float = 0) -> Iterator[tuple[LogState, LogHistory]]:
        seen: int = getattr(self._seen, "size", 0)
        with self._grown:
            self._grown.wait_for(lambda: self._size() > seen, wait_seconds)
        with self._writer.storage.reading() as transaction:
            if (head := load_head(transaction)) is None:
                raise QuorumsealError("coordinator.not_founded")
            self._seen.size = head.state.size
            outer, self._seen.reading = getattr(self._seen, "reading", None), transaction
            try:
                yield head.state, transaction
            finally:
                self._seen.reading = outer

    def attachments(self, digests: Collection[str]) -> Mapping[str, Attachment]:
        """Return stored attachments by digest.

        Inside a ``log`` block, this reuses that block's connection. Otherwise, threads that each hold one
        connection and wait for a second could exhaust the pool and deadlock.
        """
        if (reading := getattr(self._seen, "reading", None)) is not None:
            return dict(reading.attachments(digests))
        with self._writer.storage.reading() as transaction:
            return transaction.attachments(digests)

    def submit(self, envelope: Envelope, attachments: Sequence[Attachment]) -> None:
        by_digest = {attachment.digest: attachment for attachment in attachments}
        self._writer.run(
            partial(take_statement, envelope, by_digest, Limits().attached_bytes_per_day)
        ).result()

    def check_invitation(self, key_id: str) -> None:
        with self._writer.storage.reading() as transaction:
            snapshot, head = load_membership(transaction), self._writer.head
        invitation = snapshot.credentials.get(key_id)
        if invitation is None or invitation.page is None:
            raise QuorumsealError("enrollment.voucher")
        check_usable(
            invitation, MemberDirectory(snapshot, None if head is None else head.state), at=self.now()
        )

    def enroll(self, envelope: Envelope) -> None:
        self._writer.run(partial(take_enrollment, envelope, self._writer.storage.organisation)).result()

    def entries(self, start: int, *, wait_seconds: float) -> Sequence[StoredEntry]:
        with self._grown:
            if not self._grown.wait_for(
                lambda: self._writer.is_serving and self._size() > start, wait_seconds
            ):
                return ()
        with self._writer.storage.reading() as transaction:
            found = transaction.read_entries(start, start + _ENTRIES_PER_READ, max_bytes=MAX_DOCUMENT_BYTES)
        entries = map(read_entry, found)
        return [StoredEntry.of(start + index, entry) for index, entry in enumerate(entries)]

    def renew_status(self, max_age: timedelta) -> None:
        self._writer.run(lambda batch: batch.state_machine.refresh_status(max_age)).result()

    def proposals(self) -> Sequence[Proposal]:
        with self._writer.storage.reading() as transaction:
            return [proposal.proposal for proposal in load_membership(transaction).proposals.values()]

    def answer_calls(self, add_on: str, handler: CallHandler) -> None:
        self.handlers[add_on] = handler

    def admit_jobs(self, admit: JobAdmission) -> None:
        self.job_admission = admit

    def expect(self, add_on: str) -> None:
        with self._grown:
            self._addon_store.expected |= {add_on}

    def report(self, add_on: str, about: str, trouble: UserFacingError | None) -> bool:
        before = self._addon_store.errors.get((add_on, about))
        if trouble is None:
            self._addon_store.errors.pop((add_on, about), None)
        else:
            self._addon_store.errors[add_on, about] = trouble
        return str(before) != str(trouble)

    def _size(self) -> int:
        head = self._writer.head
        return 0 if head is None else head.state.size

    def _wake(self, _: LogHead) -> None:
        with self._grown:
            self._grown.notify_all()
