# SPDX-License-Identifier: Apache-2.0
"""What the coordinator sent, before it is checked.  It waits here, so that no lock waits for the network."""

import shutil
import time
from collections.abc import Iterator
from contextlib import contextmanager
from tempfile import SpooledTemporaryFile
from typing import IO, Final

from quorumseal.errors import QuorumsealError, UserFacingError
from quorumseal.frozen import Frozen
from quorumseal.terminal.screen import megabyte_meter
from quorumseal.terminal.untrusted_text import shell_quote
from quorumseal.wire.time_budget import CoordinatorTimeBudget
from quorumseal.wire.transport import LogPage, Transport
from signer_agent.home.home import AgentHome
from signer_agent.replica.errors import too_long, unproved

MAX_SPOOLED_BYTES: Final = 1 << 30
"""Some 100,000 releases."""
MAX_SPOOLED_ENTRIES: Final = 2_000_000
MAX_LOGS: Final = 100
MIN_BYTES_PER_SECOND: Final = 100_000
MAX_SLOW_SECONDS: Final = 60.0
"""How far the coordinator may fall behind that speed."""
_MAX_BYTES_IN_MEMORY: Final = 1 << 20
_MIN_FREE_BYTES: Final = 64 << 20
_LENGTH_BYTES: Final = 4


class LogSegment(Frozen):
    """The pages of one log; unverified."""

    origin: str
    start: int
    end: int
    frontier: tuple[bytes, ...]
    checkpoint: bytes
    offset: int
    """Where the spool has its first entry."""


class DownloadBuffer:
    """Stretches of consecutive logs."""

    def __init__(self, file: IO[bytes], home: AgentHome, time_budget: CoordinatorTimeBudget) -> None:
        self.stretches: list[LogSegment] = []
        self.count = 0
        """Of all their entries."""
        self._file, self._home, self._allowance = file, home, time_budget

    def fill(self, transport: Transport, origin: str | None, start: int, wait_seconds: float) -> None:
        page = transport.read_log(origin, start, wait_seconds=wait_seconds)
        began, first, offset = time.monotonic(), page, 0
        show = megabyte_meter("Fetching the log")
        try:
            while page.origin:
                self._write(page)
                end = page.start + len(page.entries)
                if page.checkpoint:
                    self._end_stretch(first, end, page.checkpoint, offset)
                elif page.is_last or not page.entries:
                    raise unproved("sent its log without a checkpoint")
                if page.is_last:
                    return
                self._check_limits(time.monotonic() - began)
                show(self._file.tell(), MAX_SPOOLED_BYTES)
                before, page = page, transport.read_log(page.origin, end)
                if before.checkpoint:
                    first, offset = page, self._file.tell()
                elif (page.origin, page.start) != (before.origin, end):
                    raise unproved("sent pages that do not follow each other")
        except QuorumsealError:
            self._check_allowance()  # its end may have cut a call short
            raise
        finally:
            show(MAX_SPOOLED_BYTES, MAX_SPOOLED_BYTES)

    def entries(self, segment: LogSegment) -> Iterator[bytes]:
        self._file.seek(segment.offset)
        for _ in range(segment.start, segment.end):
            self._check_allowance()  # entries may be quick to send, and slow to check
            yield self._file.read(int.from_bytes(self._file.read(_LENGTH_BYTES)))

    def _write(self, page: LogPage) -> None:
        self.count += len(page.entries)
        try:
            self._file.write(b"".join(len(data).to_bytes(_LENGTH_BYTES) + data for data in page.entries))
            self._file.flush()
        except OSError:
            raise self._no_room() from None

    def _end_stretch(self, first: LogPage, end: int, checkpoint: bytes, offset: int) -> None:
        if len(self.stretches) >= MAX_LOGS or any(
            segment.origin == first.origin for segment in self.stretches
        ):
            raise unproved("sent logs without end")
        self.stretches.append(
            LogSegment(
                origin=first.origin,
                start=first.start,
                end=end,
                frontier=first.frontier,
                checkpoint=checkpoint,
                offset=offset,
            )
        )

    def _check_allowance(self) -> None:
        if self._allowance.seconds_left <= 0:
            raise too_long(self._home)

    def _check_limits(self, seconds: float) -> None:
        self._check_allowance()
        size = self._file.tell()
        if size > MAX_SPOOLED_BYTES or self.count > MAX_SPOOLED_ENTRIES:
            raise unproved("sent more than any log has")
        if seconds > MAX_SLOW_SECONDS + size / MIN_BYTES_PER_SECOND:
            next_step = "Try again on a faster line; if it stays so, tell its operator."
            raise UserFacingError("coordinator.unreachable", "The coordinator sends too slowly", next_step)
        # Entries stand twice while they are kept, and the journal must still have room.
        if shutil.disk_usage(self._home.directory).free < 2 * size + _MIN_FREE_BYTES:
            raise self._no_room()

    def _no_room(self) -> UserFacingError:
        reason = f"The log does not fit on the disk of {shell_quote(str(self._home.directory))}"
        return UserFacingError("home.cannot_write", reason, "Make room there, and run the command again.")


@contextmanager
def open_spool(home: AgentHome, time_budget: CoordinatorTimeBudget) -> Iterator[DownloadBuffer]:
    """Return a spool that leaves no file behind, even after a kill."""
    with SpooledTemporaryFile(_MAX_BYTES_IN_MEMORY, dir=str(home.directory)) as file:
        yield DownloadBuffer(file, home, time_budget)
