# SPDX-License-Identifier: Apache-2.0
"""Brings a log back from a transfer file: its lost end, or all of it.

Whoever made the transfer file is not trusted: each entry passes the rules, and each log ends in a checkpoint that
its own key signed.  It is one transaction, so it may run beside a coordinator.
"""

from collections.abc import Callable, Iterable
from datetime import datetime
from typing import Final

from coordinator.log.head import LogHead, load_head, move_head, open_log_checkpoint
from coordinator.log.rollback_detector import find_rewind as find_rewind
from coordinator.storage.label_cache import LabelCache
from coordinator.storage.location import forget_location, has_moved
from coordinator.storage.storage import Storage
from coordinator.storage.transaction import Transaction
from quorumseal.errors import UserFacingError
from quorumseal.kernel.entries import Entry, read_entry
from quorumseal.rules.attachments import Attachment
from quorumseal.rules.log_store import MemoryStore
from quorumseal.rules.state import LogState, append_entry, start_log
from quorumseal.terminal.untrusted_text import shell_quote
from quorumseal.wire.transfer_files import Item
from quorumseal.wire.transport import LogPage

_ANOTHER_TRANSFER: Final = "Have a member make another: quorumseal fetch --log FILE"
_ENTRIES_PER_WRITE: Final = 200
"""PostgreSQL ends a transaction that is silent for a few seconds."""


def organization_in(items: Iterable[Item]) -> str:
    """Return whose log a transfer file holds, by its own word."""
    for item in items:
        if isinstance(item, LogPage) and item.entries and not item.start:
            entry = read_entry(item.entries[0])
            return start_log(entry, MemoryStore(), pinned=None, at=entry.at).root.organisation
    raise _unusable("it does not hold a log from its beginning")


def import_log(
    storage: Storage,
    items: Iterable[Item],
    *,
    at: datetime,
    check: Callable[[LogHead], None] = lambda _: None,
) -> LogHead:
    """Add the entries and attachments that a database lacks; none if ``check`` refuses the result.

    A database that lacked some entries may lack more, so it waits for its witnesses afterward.
    """
    with storage.writing() as transaction:
        head, has_pages = load_head(transaction), False
        transaction.cache, size_before = LabelCache(), transaction.size
        for item in items:
            if isinstance(item, LogPage) and item.origin:
                head, has_pages = _import_page(transaction, head, item, at), True
                if head.state.root.organisation != storage.organisation:
                    theirs = shell_quote(head.state.root.organisation)
                    raise _unusable(f"it holds the log of {theirs}, not of {storage.organisation}")
            elif isinstance(item, Attachment):
                transaction.put_attachment(item)
                transaction.write_papers_and_attachments()
        if head is None or not has_pages:
            raise _unusable("it holds no log")
        _check_signed(head)
        check(head)
        if transaction.size > size_before and not has_moved(transaction.connection):
            forget_location(transaction.connection)
    return head


def _import_page(transaction: Transaction, head: LogHead | None, page: LogPage, at: datetime) -> LogHead:
    log = None if head is None else head.find_log(page.origin)
    if not 0 <= page.start <= (0 if log is None else log.size):
        raise _unusable("entries are missing before those that it holds")
    fresh = page.entries
    if head is not None and log is not None:
        known = min(log.size - page.start, len(page.entries))
        _check_same(transaction, log.first + page.start, page.entries[:known])
        fresh = page.entries[known:]
        if log in head.finished or not fresh:  # what a finished log has lost, the root has given up
            has_end = page.checkpoint and not head.checkpoint and page.start + known == head.log.size
            return move_head(transaction, head, head.state, page.checkpoint) if has_end else head
    elif head is not None:
        _check_signed(head)
    for start in range(0, len(fresh), _ENTRIES_PER_WRITE):
        state = None if head is None else head.state
        for data in fresh[start : start + _ENTRIES_PER_WRITE]:
            state = _take_entry(state, read_entry(data), transaction, at)
            if state.policy.log.origin != page.origin:
                raise _unusable("it mixes the entries of two logs")
        if state is not None:
            is_last = start + _ENTRIES_PER_WRITE >= len(fresh)
            head = move_head(transaction, head, state, page.checkpoint if is_last else b"")
    if head is None:
        raise _unusable("it holds no log")
    return head


def _take_entry(state: LogState | None, entry: Entry, transaction: Transaction, at: datetime) -> LogState:
    if state is None:
        return start_log(entry, transaction, pinned=None, at=at)
    return append_entry(state, entry, transaction, at=at)


def _check_same(transaction: Transaction, position: int, entries: tuple[bytes, ...]) -> None:
    stored = transaction.read_entries(position, position + len(entries), max_bytes=sum(map(len, entries)))
    if tuple(stored) != entries:
        raise UserFacingError(
            "log.fork",
            "the file and the database have different entries in the same place of the log",
            "Keep both, and call your auditor.",
        )


def _check_signed(head: LogHead) -> None:
    state = head.state
    if not head.checkpoint or open_log_checkpoint(head.checkpoint, state.policy.log) != state.checkpoint:
        raise _unusable("the log's key has not signed the entries in it")


def _unusable(reason: str) -> UserFacingError:
    return UserFacingError("backup.unusable", f"this file cannot be restored: {reason}", _ANOTHER_TRANSFER)
