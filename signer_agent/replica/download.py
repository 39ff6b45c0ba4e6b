# SPDX-License-Identifier: Apache-2.0
"""Fetches unverified pages of the log, enforces the limits on one download, and shows its progress.

The size and speed limits prevent a malicious coordinator from filling the disk or stalling the agent with
an endless response. They include the draft that earlier commands have stored, because the coordinator could
otherwise fill the disk in installments.
"""

import shutil
import sys
import time
from typing import Final

from quorumseal.errors import QuorumsealError, UserFacingError
from quorumseal.proofs.log.signed_note import Checkpoint
from quorumseal.record.severity import Severity
from quorumseal.rpc.transport import MIN_BYTES_PER_SECOND, CoordinatorTimeBudget, LogPage, LogSource
from quorumseal.terminal.screen import Screen, progress_meter
from quorumseal.terminal.untrusted_text import shell_quote
from signer_agent.replica.errors import timeout_error, unverifiable_response_error
from signer_agent.replica.replica import Replica

MAX_DOWNLOAD_BYTES: Final = 4 << 30
"""The maximum size of one download, which is enough for about 130,000 releases with hybrid signatures."""
MAX_DOWNLOAD_ENTRIES: Final = 2_000_000
MAX_LOGS: Final = 100
MAX_SLOW_SECONDS: Final = 60.0
"""How far a download may fall behind ``MIN_BYTES_PER_SECOND`` before the agent gives up."""
_MIN_FREE_BYTES: Final = 64 << 20
_DISK_BYTES_PER_BYTE: Final = 1.25
"""The size of a replica, with its index, relative to the size of its entries."""
_MAX_SILENT_BYTES: Final = 50_000_000


class LogDownload:
    """The pages that one update of a replica fetches.

    Args:
        replica: The replica that is being updated.
        transport: The connection to the coordinator, or a transfer file.
        wait_seconds: How long the coordinator may wait for a new entry before it sends the first page.
        time_budget: The time limit for downloading and verifying the entries.
        seen: The newest checkpoint that the agent knows, which every read reports to the coordinator.
    """

    def __init__(
        self,
        replica: Replica,
        transport: LogSource,
        wait_seconds: float,
        time_budget: CoordinatorTimeBudget,
        seen: Checkpoint | None,
    ) -> None:
        self._replica = replica
        self._transport = transport
        self._time_budget = time_budget
        self._seen = seen

        self._base = replica.state.size if replica.state else 0
        self._count, self._size = replica.measure_draft()
        self._wait_seconds = 0 if self._count else wait_seconds
        self._started_at = time.monotonic() + self._wait_seconds - self._size / MIN_BYTES_PER_SECOND

        self._show_progress = progress_meter("Checking the log")
        self._is_announced = False

    def fetch(self, origin: str | None, start: int) -> LogPage:
        """Return the page that follows the first ``start`` entries of a log, unless it exceeds a limit."""
        try:
            page = self._transport.read_log(origin, start, wait_seconds=self._wait_seconds, seen=self._seen)
        except QuorumsealError:
            if self._count:  # If the RPC failed because time ran out, report that and the saved progress.
                self.check_time_budget()
            raise
        self._wait_seconds = 0

        # A single page is exempt, so that an agent whose disk is almost full can still reject a release.
        if self._count or not page.is_last:
            self._report_progress(page)
            self._count += len(page.entries)
            self._size += sum(map(len, page.entries))
            self._check_limits()
        return page

    def close(self) -> None:
        self._show_progress(0, 0)

    def check_time_budget(self) -> None:
        """Raise an error if the command has used up its time for the coordinator."""
        if self._time_budget.seconds_left <= 0:
            rows = self._replica.database.run("SELECT size FROM draft")
            saved_entries = rows[0][0] if rows else None
            raise timeout_error(self._replica.database.home, saved_entries)

    def _check_limits(self) -> None:
        self.check_time_budget()
        allowed_seconds = MAX_SLOW_SECONDS + self._size / MIN_BYTES_PER_SECOND
        if time.monotonic() - self._started_at > allowed_seconds:
            next_step = "Try again on a faster connection. If the problem persists, notify the operator."
            raise UserFacingError("coordinator.unreachable", "The log download is too slow", next_step)

        self._check_disk_space(self._size)  # Discarding the draft can temporarily take this much space.

        logs = len(self._replica.database.run("SELECT 1 FROM logs WHERE first >= ?", self._base))
        is_too_large = (
            self._size > MAX_DOWNLOAD_BYTES or self._count > MAX_DOWNLOAD_ENTRIES or logs > MAX_LOGS
        )
        if is_too_large and self._base:  # Only its disk limits a new agent, or bloat would keep people out.
            raise unverifiable_response_error("sent more log data than the download limit allows")

    def _check_disk_space(self, size: int) -> None:
        """Raise an error unless ``size`` bytes can be written, and the outbox still has space afterward."""
        directory = self._replica.database.home.directory
        if shutil.disk_usage(directory).free < size + _MIN_FREE_BYTES:
            reason = f"There is not enough disk space for the log in {shell_quote(str(directory))}"
            raise UserFacingError("home.cannot_write", reason, "Free up space, and run the command again.")

    def _report_progress(self, page: LogPage) -> None:
        """Say how much disk space a long download needs before it is stored, and then show a meter."""
        query = "SELECT page_count * page_size FROM pragma_page_count, pragma_page_size"
        ((stored,),) = self._replica.database.run(query)
        remaining = int((page.history_bytes or 0) * _DISK_BYTES_PER_BYTE) - stored

        if remaining > _MAX_SILENT_BYTES and not self._is_announced:
            self._is_announced = True
            needed = 2 * remaining + self._size
            Screen(sys.stderr).say(
                Severity.FACT,
                f"Downloading the log needs {needed / 1e6:,.0f} MB of free disk space, and keeps up to "
                f"{remaining / 1e6:,.0f} MB. If you interrupt it, run the command again.",
            )
            self._check_disk_space(needed)

        page_bytes = sum(map(len, page.entries))
        self._show_progress(stored, stored + max(remaining, page_bytes))
