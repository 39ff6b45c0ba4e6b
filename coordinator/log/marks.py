# SPDX-License-Identifier: Apache-2.0
"""Remembers what a restore has discarded, until the first policy of a new log accounts for it.

After a split view, an operator may have to discard one of two histories. A *mark* records in the restored
database what only that history had. Otherwise, an operator who repeats the command, for example with one more
export, would drop those losses unnoticed. If the discarded history has a veto of app 1.2 and a block of
Carol's key, there are three marks:

* ``app@1.2``, a version that the new log's policy must list as discarded.
* The ID of Carol's key, which that policy must keep blocked.
* ``*``, which only says that something was lost.

Each mark is the name of a key-value item, whose value is the origin of the log that was kept. The rollback
detector lets nobody append to a log that such a value names, so any mark *halts* that log.

Marks are never deleted. A mark is *pending* until the first policy of a log after the halted one lists it.
"""

from collections.abc import Sequence
from typing import Final

from coordinator.log.restore_sources import DATABASE, NEW_DATABASE, Source
from coordinator.log.rollback_detector import DISCARDED_KIND
from coordinator.log.tip import LogTip
from coordinator.storage.storage import Storage
from coordinator.storage.transaction import Transaction
from quorumseal.errors import UserFacingError
from quorumseal.replay.discards import Loss
from quorumseal.replay.key_blocks import listed_keys
from quorumseal.replay.log_state import LogState
from quorumseal.replay.policy_lookup import all_logs, find_first_position
from quorumseal.statements.policy_settings import blocks_of, discarded_of

_ANY_LOSS: Final = "*"
"""The mark for every loss. Without it, a loss with no version and no key, such as a policy, would leave no
mark, and the rollback detector would let the kept log continue."""


def read_marks(transaction: Transaction, state: LogState) -> tuple[frozenset[str], frozenset[str]]:
    """Return what the next log's first policy must list: the pending versions, and the pending key IDs."""
    pending = _read_pending(transaction)

    # Marks have no type. A version has the form PRODUCT@VERSION, and a key matters only while it is listed.
    versions = frozenset(mark for mark in pending if "@" in mark)
    blocks = listed_keys(state.policy, state.root) & pending
    return versions, blocks


def _read_pending(transaction: Transaction) -> set[str]:
    # For each version or key that a log's first policy lists, this is where the newest such log starts.
    listed_at: dict[str, int] = {}
    for log in sorted(all_logs(transaction), key=lambda log: log.position):
        for mark in discarded_of(log.policy) | blocks_of(log.policy):
            listed_at[mark] = log.position

    pending = set[str]()
    for mark, origin in transaction.kv_items(DISCARDED_KIND).items():
        halted_at = find_first_position(transaction, origin.decode(errors="replace"))
        # A list in the halted log itself, or in an older one, belongs to an earlier recovery.
        if halted_at is None or mark not in listed_at or listed_at[mark] <= halted_at:
            pending.add(mark)
    return pending


def store_marks(target: Storage, tip: LogTip, losses: Sequence[Loss], sources: Sequence[Source]) -> None:
    """Store the marks for ``losses``, and those that a database has from an earlier attempt.

    ``tip`` is the restored log, which the marks halt.

    A backup's marks are not taken, because its editor could plant them. They must not vanish unnoticed
    either, so the restore fails if only a backup has a mark.
    """
    origin = tip.state.policy.log.origin.encode()
    marks = {name for loss in losses for name in (_ANY_LOSS, loss.release, *loss.keys) if name}

    in_backups = set[str]()
    for source in sources:
        if source.storage is None:
            continue
        with source.storage.reading() as reader:
            versions, blocks = read_marks(reader, tip.state)
            in_source = set(versions | blocks)
            # No policy lists this mark, so it is pending for as long as the log that it halted is the newest.
            if reader.kv_items(DISCARDED_KIND).get(_ANY_LOSS) == origin:
                in_source.add(_ANY_LOSS)

        if source.name in (DATABASE, NEW_DATABASE):
            marks |= in_source
        else:
            in_backups |= in_source

    if in_backups - marks:
        reason = "Nothing was changed, because a backup was made while a recovery was discarding a history"
        next_step = "Name that history's files with --new-log and --discard again, or use an earlier backup."
        raise UserFacingError("backup.unusable", reason, next_step)

    with target.writing() as writer:
        for name in marks:
            writer.kv_put(DISCARDED_KIND, name, origin)
