# SPDX-License-Identifier: Apache-2.0
"""Recovers a whole log, or only its missing entries, from a log export or from another database.

The source is untrusted, because anyone who had it could have edited it. Every entry is therefore checked
against the rules, and every log must end with a checkpoint signed by its own log key. The import is a single
transaction, so it can run while a coordinator is running.
"""

from collections import deque
from collections.abc import Generator, Iterable, Iterator
from datetime import datetime
from typing import Final

from coordinator.log.tip import LogTip, load_tip, move_tip, open_log_checkpoint
from coordinator.storage.database_copy import read_rows
from coordinator.storage.restore_detection import forget_location, has_moved
from coordinator.storage.storage import Storage
from coordinator.storage.tables import attachments, papers
from coordinator.storage.transaction import IndexCache, Transaction
from quorumseal.errors import UserFacingError
from quorumseal.kernel.entries import Entry, read_entry
from quorumseal.replay.appending import append_entry, start_log
from quorumseal.replay.log_state import LogState
from quorumseal.replay.log_store import MemoryStore, StoredLog
from quorumseal.replay.seals import is_effective
from quorumseal.rpc.transfer_files import Item
from quorumseal.rpc.transport import LogPage, split_into_pages
from quorumseal.statements.attachments import Attachment
from quorumseal.terminal.untrusted_text import shell_quote

_ANOTHER_TRANSFER: Final = 'Ask a member to export the log again with "quorumseal fetch --log FILE".'
_ENTRIES_PER_WRITE: Final = 200
"""Entries are written in chunks, because PostgreSQL ends a transaction that is idle for a few seconds."""


def organization_in(items: Iterable[Item]) -> str:
    """Return the organization that a log export claims to belong to. The claim is not authenticated."""
    for item in items:
        if isinstance(item, LogPage) and item.entries and not item.start:
            entry = read_entry(item.entries[0])
            return start_log(entry, MemoryStore(), pinned=None, at=entry.at).root.organization
    raise _unusable("A log export does not contain the beginning of a log")


def read_database(storage: Storage) -> Generator[Item]:
    """Yield a database's unverified logs and attachments as a log export, ignoring its snapshot and index."""
    with storage.reading() as reader:
        finished = reader.read_finished_logs()
        checkpoint, _ = reader.read_tip()
        origin = checkpoint.split(b"\n")[0].decode(errors="replace")
        first = sum(log.size for log in finished)
        current = StoredLog(origin=origin, first=first, size=reader.size - first, checkpoint=checkpoint)

        logs = (*finished, current)
        for log in logs:
            if not 0 <= log.first <= log.first + log.size <= reader.size:
                raise _unusable("its list of logs does not match its entries")

        if reader.size:
            for log in logs:
                entries = read_entries(reader, log.first, log.first + log.size)
                yield from split_into_pages(log.origin, entries, log.checkpoint, is_last=log is current)

        for rows in read_rows(reader.connection, attachments):
            yield from (Attachment(data=row.data) for row in rows)
        deque(read_rows(reader.connection, papers), maxlen=0)  # This finds damage before they are copied.


def read_entries(reader: Transaction, start: int = 0, end: int | None = None) -> Iterator[bytes]:
    """Yield the stored entries in ``[start, end)``, or all of them, reading only a few at a time."""
    if end is None:
        end = reader.size
    while entries := reader.read_entries(start, min(end, start + _ENTRIES_PER_WRITE), max_bytes=1 << 20):
        yield from entries
        start += len(entries)


def import_log(storage: Storage, items: Iterable[Item], *, at: datetime) -> LogTip:
    """Import the entries and attachments that are missing from the database, and return the new tip.

    A database that was missing some entries may be missing more, so after an import that adds entries, the
    coordinator waits for the witnesses.
    """
    with storage.writing() as transaction:
        tip = load_tip(transaction)
        size_before = transaction.size
        transaction.cache = IndexCache()

        has_pages = False
        for item in items:
            if isinstance(item, LogPage) and item.origin:
                tip = _import_page(transaction, tip, item, at)
                has_pages = True
                if tip.state.root.organization != storage.organization:
                    other_organization = shell_quote(tip.state.root.organization)
                    raise _unusable(
                        f"it contains the log of {other_organization}, not of {storage.organization}"
                    )
            elif isinstance(item, Attachment):
                transaction.put_attachment(item)
                transaction.flush()

        if tip is None or not has_pages:
            raise _unusable("it does not contain a log")
        _check_signed(tip)

        if transaction.size > size_before and not has_moved(transaction.connection):
            forget_location(transaction.connection)
    return tip


def _import_page(transaction: Transaction, tip: LogTip | None, page: LogPage, at: datetime) -> LogTip:
    """Compare a page with the entries that are already stored, append the rest, and return the new tip."""
    log = None if tip is None else tip.find_log(page.origin)
    stored_size = 0 if log is None else log.size
    if not 0 <= page.start <= stored_size:
        raise _unusable("there is a gap between the entries in the database and the entries in the file")

    if tip is None or log is None:  # The page starts a log.
        if tip is not None:
            _check_signed(tip)
        return _append_entries(transaction, tip, page, page.entries, at)

    known = min(log.size - page.start, len(page.entries))
    _check_same(transaction, log.first + page.start, page.entries[:known])

    fresh = page.entries[known:]
    if log in tip.finished:
        # A finished log cannot grow, so it may only lack entries that its seal does not have to cover.
        if any(is_effective(read_entry(data)) for data in fresh):
            raise _conflict()
    elif fresh:
        return _append_entries(transaction, tip, page, fresh, at)

    # The page adds no entries, but it may have the checkpoint that the tip still lacks.
    ends_at_tip = page.start + known == tip.log.size
    if page.checkpoint and not tip.checkpoint and ends_at_tip:
        return move_tip(transaction, tip, tip.state, page.checkpoint)
    return tip


def _append_entries(
    transaction: Transaction, tip: LogTip | None, page: LogPage, fresh: tuple[bytes, ...], at: datetime
) -> LogTip:
    """Check and store ``fresh``, which is the part of the page that the database lacks."""
    for start in range(0, len(fresh), _ENTRIES_PER_WRITE):
        state = None if tip is None else tip.state
        for data in fresh[start : start + _ENTRIES_PER_WRITE]:
            state = _apply_entry(state, read_entry(data), transaction, at)
            if state.policy.log.origin != page.origin:
                raise _unusable("it mixes the entries of two logs")

        if state is not None:
            is_last = start + _ENTRIES_PER_WRITE >= len(fresh)
            tip = move_tip(transaction, tip, state, page.checkpoint if is_last else b"")

    if tip is None:
        raise _unusable("it does not contain a log")
    return tip


def _apply_entry(state: LogState | None, entry: Entry, transaction: Transaction, at: datetime) -> LogState:
    if state is None:
        return start_log(entry, transaction, pinned=None, at=at)
    return append_entry(state, entry, transaction, at=at)


def _check_same(transaction: Transaction, position: int, entries: tuple[bytes, ...]) -> None:
    stored = transaction.read_entries(position, position + len(entries), max_bytes=sum(map(len, entries)))
    if tuple(stored) != entries:
        raise _conflict()


def _conflict() -> UserFacingError:
    reason = "the file and the database have different entries at the same log position"
    return UserFacingError("log.fork", reason, "To see what differs, run the command again.")


def _check_signed(tip: LogTip) -> None:
    state = tip.state
    if not tip.checkpoint or open_log_checkpoint(tip.checkpoint, state.policy.log) != state.checkpoint:
        raise _unusable("its entries are not covered by a checkpoint signed with the log key")


def _unusable(reason: str) -> UserFacingError:
    return UserFacingError("backup.unusable", reason, _ANOTHER_TRANSFER)
