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

import time
from collections.abc import Callable

from quorumseal.errors import QuorumsealError
from quorumseal.replay.policy_lookup import find_first_position
from quorumseal.rpc.transport import LogPage, LogSource
from quorumseal.terminal.screen import open_ended_meter
from signer_agent.replica.download_buffer import MAX_LOGS, MIN_BYTES_PER_SECOND, DownloadBuffer
from signer_agent.replica.errors import unverifiable_response_error
from signer_agent.replica.replica import Replica, end_of


def catch_up(
    replica: Replica,
    transport: LogSource,
    buffer: DownloadBuffer,
    page: LogPage | None,
    store_page: Callable[[Replica, LogPage], None],
    *,
    limits_each_log: bool,
) -> LogPage | None:
    """Verify one page after another into the draft, so that an interruption loses at most one page.

    Args:
        replica: The replica, whose state changes only after the last page.
        transport: The connection to the coordinator.
        buffer: An empty buffer, which enforces the limits.
        page: The page that follows the replica, if it was already downloaded and there is no draft.
        store_page: Verifies a page and adds it to the draft.
        limits_each_log: Whether the size limits start again with each log.

    Returns:
        None if the replica is now up to date. If the coordinator's log does not continue the draft, the draft
        is discarded, and the result is the page that follows the replica, for the caller to compare with it.
    """
    base, started_at = replica.state.size if replica.state else 0, time.monotonic()
    with replica.database.reading():
        state = replica.state if page else _open_draft(replica).state
    query = "SELECT count(*), total(length(data)) FROM entries WHERE position >= ?"
    # Earlier commands count toward the size limits, or a coordinator could fill the disk in installments.
    ((count, size),) = replica.database.run(
        query, max(base, state.first) if state and limits_each_log else base
    )
    started_at -= size / MIN_BYTES_PER_SECOND
    show_progress = open_ended_meter("Catching up, now at log entry")
    try:
        while True:
            page = page or transport.read_log(*end_of(state))
            if limits_each_log and page.start == 0:
                count, size, started_at = 0, 0, time.monotonic()
            count, size = count + len(page.entries), size + sum(map(len, page.entries))
            buffer.check_limits(size, count, time.monotonic() - started_at)
            if len(replica.database.run("SELECT 1 FROM logs WHERE first >= ?", base)) > MAX_LOGS:
                raise unverifiable_response_error("sent more logs than the download limit allows")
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
            show_progress(state.size if state else 0)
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
        show_progress(None)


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
