# SPDX-License-Identifier: Apache-2.0
"""An ``InMemoryOrg`` that also performs its operations through a real log writer on a real database."""

from collections.abc import Iterator
from contextlib import contextmanager
from datetime import timedelta
from pathlib import Path
from typing import Any

import pytest

from coordinator.log.tip import LogTip
from coordinator.process.clock import LogClock
from coordinator.storage.storage import Storage
from coordinator.writer.writer import Writer
from quorumseal.errors import QuorumsealError
from quorumseal.kernel.statements import Statement
from quorumseal.proofs.signatures.dsse import Envelope
from quorumseal.rpc.transport import LogPage
from quorumseal.rules.proposals import Proposal
from tests.harness.in_memory_org import InMemoryOrg, first_proposal
from tests.harness.keys import secret
from tests.harness.waiting import MAX_WAIT_SECONDS, eventually


@contextmanager
def refuses(code: str, match: str | None = None) -> Iterator[None]:
    """Assert that the ``with`` block raises a ``QuorumsealError`` with this code."""
    with pytest.raises(QuorumsealError, match=match) as refused:
        yield
    assert refused.value.code_and_cause == code


class DatabaseOrg(InMemoryOrg):
    """An organization that writes its log to both memory and a database, so that tests can compare them."""

    def __init__(self, database: str, directory: Path, **changes: Any) -> None:
        super().__init__(**changes)
        self.database = database
        self.mark = directory / "mark"
        self.keys = ["log"]
        self.clock_error = timedelta(0)
        self._started: list[Writer] = []
        self._writers: list[Writer] = []
        self.writer = self.start()
        if error := self.writer.run(
            lambda batch: batch.state_machine.adopt_policy(first_proposal(**changes))
        ).exception(MAX_WAIT_SECONDS):
            self.stop()
            raise error

    def start(self, *, agreed: bool = True, has_mark: bool = True) -> Writer:
        """Start an additional log writer on the same database, as a second coordinator would.

        ``agreed`` marks the writer's clock as already confirmed, and ``has_mark`` gives the writer a
        high-water mark file.
        """
        clock = _SimulatedClock(lambda: self.now + self.clock_error, lambda: self.now.timestamp())
        clock.db_org = self
        if agreed:
            clock.record_agreement()
        storage = Storage(self.database, "acme", create=True)
        writer = Writer(
            storage,
            lambda: [*map(secret, self.keys)],
            clock=clock,
            high_water_mark=self.mark if has_mark else None,
        )
        self._writers.append(writer)
        self._started.append(writer)
        writer.start()
        return writer

    def stop(self) -> None:
        while self._writers:
            writer = self._writers.pop()
            writer.close()
            writer.storage.close()

    def restart(self, **how: bool) -> None:
        """Stop all writers, start a new writer with these options for ``start``, and wait until it serves."""
        self.stop()
        self.writer = self.start(**how)
        eventually(lambda: self.writer.is_serving)

    @property
    def head(self) -> LogTip:
        assert self.writer.tip is not None
        return self.writer.tip

    def submit(self, envelope: Envelope) -> Statement:
        self.writer.run(lambda batch: batch.state_machine.submit(envelope)).result(MAX_WAIT_SECONDS)
        return super().submit(envelope)

    def wait(self, time: timedelta) -> None:
        super().wait(time)
        self.writer.run(lambda _: None).result(MAX_WAIT_SECONDS)

    def cosign_checkpoint(self, witnesses: str = "alice") -> None:
        for witness in witnesses.split():
            self.writer.cosign(self.cosignature(witness)).result(MAX_WAIT_SECONDS)
            super().cosign_checkpoint(witness)

    def adopt(self, proposal: Proposal) -> None:
        self.writer.run(lambda batch: batch.state_machine.adopt_policy(proposal)).result(MAX_WAIT_SECONDS)
        super().adopt(proposal)

    def pages(self) -> list[LogPage]:
        """Read the entire log page by page, as a new agent does."""
        pages = [self.writer.reader.read_page(None, 0)]
        while not (last := pages[-1]).is_last:
            pages.append(self.writer.reader.read_page(last.origin, last.start + len(last.entries)))
        return pages

    def check_stored(self) -> None:
        """Assert that the database has the same log as the in-memory store, and that no writer failed."""
        stored = [entry for page in self.pages() for entry in page.entries]
        assert stored == [stored.entry.data for stored in self.store.entries]
        assert self.head.checkpoint == self.checkpoint()
        assert not any(writer.failure for writer in self._started)


class _SimulatedClock(LogClock):
    """A log clock that treats the organization's simulated time as the time of the database server."""

    db_org: DatabaseOrg

    def compare_with_database(self, _: object) -> None:
        super().compare_with_database(lambda: self.db_org.now)
