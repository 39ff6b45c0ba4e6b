# SPDX-License-Identifier: Apache-2.0
"""Downloads unverified log entries into a temporary file, so that no database lock waits for the network.

The size and speed limits prevent a malicious coordinator from filling the disk or stalling the agent with
an endless response.
"""

import shutil
import time
from collections.abc import Iterator
from contextlib import contextmanager
from tempfile import SpooledTemporaryFile
from typing import IO, Final

from quorumseal.errors import QuorumsealError, UserFacingError
from quorumseal.frozen import Frozen
from quorumseal.replay.log_state import LogState
from quorumseal.rpc.transport import CoordinatorTimeBudget, LogPage, LogSource
from quorumseal.terminal.screen import megabyte_meter
from quorumseal.terminal.untrusted_text import shell_quote
from signer_agent.home.home import AgentHome
from signer_agent.replica.errors import timeout_error, unverifiable_response_error

MAX_BUFFERED_BYTES: Final = 4 << 30
"""The maximum size of one download, which is enough for about 130,000 releases with hybrid signatures."""
MAX_BUFFERED_ENTRIES: Final = 2_000_000
MAX_LOGS: Final = 100
MIN_BYTES_PER_SECOND: Final = 100_000
MAX_SLOW_SECONDS: Final = 60.0
"""How far a download may fall behind ``MIN_BYTES_PER_SECOND`` before the agent gives up."""
_MAX_BYTES_IN_MEMORY: Final = 1 << 20
_MIN_FREE_BYTES: Final = 64 << 20
_LENGTH_BYTES: Final = 4


class LogSegment(Frozen):
    """An unverified range of entries from one log, with the checkpoint that is claimed to cover them."""

    origin: str
    start: int
    end: int
    frontier: tuple[bytes, ...]
    checkpoint: bytes
    offset: int
    """The byte offset of the segment's first entry in the temporary file."""


class DownloadBuffer:
    """A temporary file of downloaded entries, divided into one segment for each consecutive log."""

    def __init__(self, file: IO[bytes], home: AgentHome, time_budget: CoordinatorTimeBudget) -> None:
        self.segments: list[LogSegment] = []
        self.count = 0
        """The total number of entries in all segments."""
        self._file, self._home, self._time_budget = file, home, time_budget

    def fill(self, transport: LogSource, page: LogPage) -> None:
        """Store ``page``, and download all entries that follow it, including those of later logs."""
        started_at, first, offset = time.monotonic(), page, 0
        show_progress = megabyte_meter("Fetching the log")
        try:
            while page.origin:
                self._write(page)
                end = page.start + len(page.entries)
                if page.checkpoint:
                    self._end_segment(first, end, page.checkpoint, offset)
                elif page.is_last or not page.entries:
                    raise unverifiable_response_error("sent its log without a checkpoint")
                if page.is_last:
                    return
                self.check_speed(self._file.tell(), time.monotonic() - started_at)
                check_size(self._file.tell(), self.count, len(self.segments))
                self.check_disk_space(2 * self._file.tell())  # Storing the entries takes twice their size.
                show_progress(self._file.tell(), MAX_BUFFERED_BYTES)
                before, page = page, transport.read_log(page.origin, end)
                if before.checkpoint:
                    first, offset = page, self._file.tell()
                elif (page.origin, page.start) != (before.origin, end):
                    raise unverifiable_response_error("sent log pages that are not consecutive")
        except QuorumsealError:
            self.check_time_budget()  # If the RPC failed because time ran out, report that instead.
            raise
        finally:
            show_progress(MAX_BUFFERED_BYTES, MAX_BUFFERED_BYTES)

    def entries(self, segment: LogSegment) -> Iterator[bytes]:
        """Yield a segment's unverified entries, raising an error if the time budget runs out."""
        self._file.seek(segment.offset)
        for _ in range(segment.start, segment.end):
            self.check_time_budget()  # An attacker can send entries that are small but slow to verify.
            yield self._file.read(int.from_bytes(self._file.read(_LENGTH_BYTES)))

    def _write(self, page: LogPage) -> None:
        self.count += len(page.entries)
        try:
            self._file.write(b"".join(len(data).to_bytes(_LENGTH_BYTES) + data for data in page.entries))
            self._file.flush()
        except OSError:
            raise self._disk_full_error() from None

    def _end_segment(self, first: LogPage, end: int, checkpoint: bytes, offset: int) -> None:
        if any(segment.origin == first.origin for segment in self.segments):
            raise unverifiable_response_error("repeated a log")
        self.segments.append(
            LogSegment(
                origin=first.origin,
                start=first.start,
                end=end,
                frontier=first.frontier,
                checkpoint=checkpoint,
                offset=offset,
            )
        )

    def check_time_budget(self, draft: LogState | None = None) -> None:
        """Raise an error if the command has used up its time for the coordinator."""
        if self._time_budget.seconds_left <= 0:
            raise timeout_error(self._home, draft)

    def check_speed(self, size: int, seconds: float) -> None:
        """Raise an error if a download of ``size`` bytes took too long."""
        self.check_time_budget()
        if seconds > MAX_SLOW_SECONDS + size / MIN_BYTES_PER_SECOND:
            next_step = "Try again on a faster connection. If the problem persists, notify the operator."
            raise UserFacingError("coordinator.unreachable", "The log download is too slow", next_step)

    def check_disk_space(self, size: int) -> None:
        """Raise an error unless ``size`` bytes can be written, and the outbox still has space afterward."""
        if shutil.disk_usage(self._home.directory).free < size + _MIN_FREE_BYTES:
            raise self._disk_full_error()

    def _disk_full_error(self) -> UserFacingError:
        reason = f"There is not enough disk space for the log in {shell_quote(str(self._home.directory))}"
        return UserFacingError("home.cannot_write", reason, "Free up space, and run the command again.")


def check_size(size: int, count: int, logs: int) -> None:
    """Raise an error if a download has too many bytes, entries, or logs."""
    if size > MAX_BUFFERED_BYTES or count > MAX_BUFFERED_ENTRIES or logs > MAX_LOGS:
        raise unverifiable_response_error("sent more log data than the download limit allows")


@contextmanager
def open_download_buffer(home: AgentHome, time_budget: CoordinatorTimeBudget) -> Iterator[DownloadBuffer]:
    """Open a download buffer that leaves no file behind, even if the process is killed."""
    with SpooledTemporaryFile(_MAX_BYTES_IN_MEMORY, dir=str(home.directory)) as file:
        yield DownloadBuffer(file, home, time_budget)
