# SPDX-License-Identifier: Apache-2.0
"""What the coordinator offers to the services of add-ons."""

import threading
from collections.abc import Collection, Iterator, Mapping, Sequence
from contextlib import contextmanager
from functools import partial
from pathlib import Path

from coordinator.grpc_api.statements import take_statement
from coordinator.log.head import Head, load_head
from coordinator.process.limits import Limits
from coordinator.writer.writer import Writer
from quorumseal.proofs.signatures.dsse import Envelope
from quorumseal.refusal import Refusal
from quorumseal.rules.attachments import Attachment
from quorumseal.rules.history import History
from quorumseal.rules.state import LogState


class CoordinatorHost:
    """A ``Host`` for several services, each in a thread of its own."""

    def __init__(self, writer: Writer, settings_file: Path) -> None:
        self.settings_file, self._writer = settings_file, writer
        self._grown, self._seen = threading.Condition(), threading.local()
        writer.watch(self._wake)

    @contextmanager
    def log(self, *, wait_seconds: float = 0) -> Iterator[tuple[LogState, History]]:
        seen: int = getattr(self._seen, "size", 0)
        with self._grown:
            self._grown.wait_for(lambda: self._size() > seen, wait_seconds)
        with self._writer.storage.reading() as transaction:
            if (head := load_head(transaction)) is None:
                raise Refusal("coordinator.not_founded")
            self._seen.size = head.state.size
            yield head.state, transaction

    def attachments(self, digests: Collection[str]) -> Mapping[str, Attachment]:
        with self._writer.storage.reading() as transaction:
            return transaction.attachments(digests)

    def submit(self, envelope: Envelope, attachments: Sequence[Attachment]) -> None:
        by_digest = {each.digest: each for each in attachments}
        self._writer.run(
            partial(take_statement, envelope, by_digest, Limits().attached_bytes_per_day)
        ).result()

    def _size(self) -> int:
        head = self._writer.head
        return 0 if head is None else head.state.size

    def _wake(self, _: Head) -> None:
        with self._grown:
            self._grown.notify_all()
