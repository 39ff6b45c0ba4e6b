# SPDX-License-Identifier: Apache-2.0
"""Reads a backlog of several pages in steps, so that an interrupted command keeps its progress.

Each page is verified and stored beyond the end of the replica's state, where no query looks. These entries
and the state after them are called the draft. The draft becomes the replica's state only after the last page,
once a signed checkpoint covers it and it contains the pinned root of trust. A malicious coordinator that
stops halfway therefore cannot make an agent act on a partial state, such as one that ends just before a key
is blocked, or make it cosign entries that no checkpoint covers.

A signed checkpoint for each page would not be enough, because every command would then have to check that the
log is complete. The limits on size and disk space apply to the whole draft, however many commands built it.
"""

import sys
import time
from collections.abc import Callable
from typing import Final

from quorumseal.errors import QuorumsealError
from quorumseal.record.severity import Severity
from quorumseal.replay.policy_lookup import find_first_position
from quorumseal.rpc.transport import LogPage, LogSource
from quorumseal.terminal.screen import Screen, progress_meter
from signer_agent.replica.download_buffer import MIN_BYTES_PER_SECOND, DownloadBuffer, check_size
from signer_agent.replica.replica import Replica, end_of

_DISK_BYTES_PER_BYTE: Final = 1.25
"""The size of a replica, with its index, relative to the size of its entries."""
_MAX_SILENT_BYTES: Final = 50_000_000


def catch_up(
    replica: Replica,
    transport: LogSource,
    buffer: DownloadBuffer,
    page: LogPage | None,
    store_page: Callable[[Replica, LogPage], None],
) -> LogPage | None:
    """Verify one page after another into the draft, so that an interruption loses at most one page.

    Args:
        replica: The replica, whose state changes only after the last page.
        transport: The connection to the coordinator.
        buffer: An empty buffer, which enforces the limits.
        page: The page that follows the replica, if it was already downloaded and there is no draft.
        store_page: Verifies a page and adds it to the draft.

    Returns:
        None if the replica is now up to date. If the coordinator's log does not continue the draft, the draft
        is discarded, and the result is the page that follows the replica, for the caller to compare with it.
    """
    base, started_at = replica.state.size if replica.state else 0, time.monotonic()
    with replica.database.reading():
        state = replica.state if page else _open_draft(replica).state
    query = "SELECT count(*), total(length(data)) FROM entries WHERE position >= ?"
    # Earlier commands count toward the size limits, or a coordinator could fill the disk in installments.
    ((count, size),) = replica.database.run(query, base)
    started_at -= size / MIN_BYTES_PER_SECOND
    progress = _Progress(replica, buffer, int(size))
    try:
        while True:
            page = page or transport.read_log(*end_of(state))
            progress.show(page)
            count, size = count + len(page.entries), size + sum(map(len, page.entries))
            buffer.check_speed(size, time.monotonic() - started_at)
            buffer.check_disk_space(size)  # Discarding the draft can temporarily take this much space.
            if base:  # Only its disk limits a new agent, or bloat would keep new people out forever.
                check_size(
                    size, count, len(replica.database.run("SELECT 1 FROM logs WHERE first >= ?", base))
                )
            with replica.write_transaction():
                draft = _open_draft(replica)
                if end_of(draft.state) == end_of(state):  # Otherwise, another process was faster.
                    if replica.has_split_view or not _is_continued_by(draft, page):
                        replica.discard_draft()
                        break
                    store_page(draft, page)
                    if page.is_last:
                        replica.refresh()
                        return None
            state, page = draft.state, None
        return page if end_of(state) == end_of(replica.state) else transport.read_log(*end_of(replica.state))
    except QuorumsealError as error:
        # If a forged draft that fills the disk were kept, it would block the real log in every later command.
        if error.code.startswith(("log.", "root.", "home.cannot_write")):
            with replica.write_transaction():
                replica.discard_draft()
        else:  # If time ran out, report that and the saved progress instead.
            buffer.check_time_budget(state if state and state.size > base else None)
        raise
    finally:
        progress.close()


class _Progress:
    """Says how much disk space a long download needs before it is stored, and then shows a meter."""

    def __init__(self, replica: Replica, buffer: DownloadBuffer, draft_bytes: int) -> None:
        self._database, self._buffer, self._draft_bytes = replica.database, buffer, draft_bytes
        self._show, self._is_announced = progress_meter("Checking the log"), False

    def show(self, page: LogPage) -> None:
        query = "SELECT page_count * page_size FROM pragma_page_count, pragma_page_size"
        ((stored,),) = self._database.run(query)
        remaining = int((page.history_bytes or 0) * _DISK_BYTES_PER_BYTE) - stored
        if remaining > _MAX_SILENT_BYTES and not self._is_announced:
            self._is_announced, needed = True, 2 * remaining + self._draft_bytes
            Screen(sys.stderr).say(
                Severity.FACT,
                f"Downloading the log needs {needed / 1e6:,.0f} MB of free disk space, and keeps about "
                f"{remaining / 1e6:,.0f} MB. If you interrupt it, run the command again to continue.",
            )
            self._buffer.check_disk_space(needed)
        self._show(stored, stored + max(remaining, sum(map(len, page.entries))))

    def close(self) -> None:
        self._show(0, 0)


def _open_draft(replica: Replica) -> Replica:
    """Return a private view that includes the draft. Its state is not authenticated by a checkpoint."""
    draft = Replica(replica.database)
    if draft.refresh("draft") is None:
        draft.refresh()
    return draft


def _is_continued_by(draft: Replica, page: LogPage) -> bool:
    """Return whether a page claims to extend the draft's log, or starts a new log after a checkpoint."""
    origin, size = end_of(draft.state)
    if draft.state and page.origin == origin:
        is_under_way = bool(draft.database.run("SELECT 1 FROM draft"))
        # A transfer file states the frontier only on the first page that is read.
        fits = page.frontier == draft.state.witness_state.tree.nodes or (is_under_way and not page.frontier)
        return fits and page.start == size and (bool(page.entries) or (page.is_last and is_under_way))
    query = "SELECT 1 FROM checkpoints WHERE origin = ? AND size = ?"
    is_covered = origin is None or bool(draft.database.run(query, origin, size))
    is_new = page.start == 0 and find_first_position(draft, page.origin) is None
    return is_covered and is_new and bool(page.entries)
