# SPDX-License-Identifier: Apache-2.0
"""Finds out that the database was set back: it lacks entries that this log had.

New entries would then begin a second history, so none is written until the lost end is recovered.  Three
things give it away: the high-water mark; a checkpoint that the log's key signed, shown by a member; and a
database that finds itself in another place, which waits until witnesses have said how far they had read.

A failover to a synchronous replica also changes the location, and so does a point-in-time recovery.  Only a
process that was running before the change can tell them apart, because it remembers in memory how far the log
had reached.  It ends the wait by itself if all of the following are true:

1. It served or followed the log at the previous location, and commits there waited for a replica.
2. Only PostgreSQL's timeline has changed.
3. The database contains every checkpoint that the process knows.

The file with the high-water mark cannot replace that memory, because it may have been restored too.
"""

from collections.abc import Mapping
from pathlib import Path
from typing import Final

from coordinator.log.head import LogHead, has_checkpoint, load_head, open_log_checkpoint
from coordinator.log.high_water_mark import HighWaterMark
from coordinator.storage.errors import RESTORE
from coordinator.storage.location import (
    ANSWERED,
    EXCUSED,
    has_moved,
    read_location,
    remember_location,
    remember_promotion,
)
from coordinator.storage.replication import is_synchronous
from coordinator.storage.storage import Storage
from coordinator.storage.transaction import Transaction
from quorumseal.errors import UserFacingError
from quorumseal.proofs.log.signed_note import Checkpoint
from quorumseal.terminal.formatting import names_text

LACKED_STATUS: Final = "published status file that the log lacked"
"""The kind of the papers with which ``restore`` stops all coordinators after a failed comparison."""
_SHOWN: Final = "checkpoint that the log lacked"
_WATCHED: Final = "checkpoint that a coordinator had seen"


class RollbackDetector:
    """Only ``hear`` and ``error`` are for other threads than the writer's."""

    def __init__(self, mark: HighWaterMark) -> None:
        self.mark = mark
        self._lost: UserFacingError | None = None
        self._behind_status: UserFacingError | None = None
        self._waiting: UserFacingError | None = None
        self._has_moved = False
        self._location = ""
        self._watched_checkpoint: Checkpoint | None = None
        """The newest checkpoint that this process has seen in a database that lacked nothing."""
        self._watched_location: str | None = None
        """Where it last saw the log, if that database lacked nothing and was replicated synchronously."""
        self._examined_proofs: Mapping[str, bytes] = {}
        """The checkpoints that coordinators had stored as proofs of a loss at the last examination."""
        self._heard: dict[str, tuple[str | None, int]] = {}
        """Answers of witnesses that are not yet stored in the database, by key ID."""
        self._unsaved: dict[str, bytes] = {}

    @property
    def error(self) -> UserFacingError | None:
        return self.loss or self._waiting

    @property
    def loss(self) -> UserFacingError | None:
        """The proof that entries are missing, without the mere wait for witnesses."""
        return self._lost or self._behind_status

    def examine(self, transaction: Transaction, head: LogHead | None) -> None:
        """Judge a head that was loaded from the database.  This writes nothing."""
        reached = self.mark.reached
        shown = {**transaction.kv_items(_SHOWN), **self._unsaved}.values()
        evidence = [(_read_shown(each), "a member") for each in shown]
        if reached is not None:
            evidence.append((reached, "the high-water mark"))
        if self._watched_checkpoint is not None:
            evidence.append((self._watched_checkpoint, "this coordinator"))
        self._examined_proofs = transaction.kv_items(_WATCHED)
        evidence += [(_read_shown(data), "a coordinator") for data in self._examined_proofs.values()]
        found = (_find_loss(transaction, head, checkpoint, whose) for checkpoint, whose in evidence)
        self._lost = next(filter(None, found), None)
        self._behind_status = _find_lacked_status(transaction)
        location = read_location(transaction.connection)
        if self._waiting is None or location != self._location:
            self._heard.clear()  # These answers belong to an earlier wait.
        self._location = location
        self._has_moved = has_moved(transaction.connection)
        self._waiting = _find_wait(transaction, head)

    def judge_failover(self, transaction: Transaction, head: LogHead | None) -> None:
        """After ``examine``, tell all coordinators what this process knows about a change of the database."""
        if self._lost is None and self._has_moved and self._watched_location is not None:
            remember_promotion(transaction.connection, self._watched_location)
            self._has_moved = has_moved(transaction.connection)
            self._waiting = _find_wait(transaction, head)
        else:
            self.share_loss(transaction, head)

    def share_loss(self, transaction: Transaction, head: LogHead | None) -> None:
        """After ``examine``, store any proof of a loss, so that a standby that has seen less stops too."""
        if self._lost is not None and head is not None:
            for known in filter(None, (self.mark.reached, self._watched_checkpoint)):
                if known.origin == head.log.origin and not has_checkpoint(transaction, head, known):
                    transaction.kv_put(_WATCHED, known.root.hex(), _write_shown(known))

    def watch(self, head: LogHead | None, *, is_synchronous: bool) -> None:
        """Remember the examined database for the next failover.  The head must already be replicated."""
        is_complete = self.error is None and not self._has_moved
        self._watched_location = self._location if is_complete and is_synchronous else None
        if is_complete and head is not None:
            self._watched_checkpoint = head.state.checkpoint

    def settle(self, transaction: Transaction, head: LogHead | None) -> None:
        """Before each batch, heed a standby's new proof of a loss, and end a wait that is complete."""
        if transaction.kv_items(_WATCHED) != self._examined_proofs:
            self.examine(transaction, head)
        self._behind_status = _find_lacked_status(transaction)
        if self._has_moved:
            self._store_answers(transaction, head)
            self._waiting = _find_wait(transaction, head)
            if self.error is None:
                remember_location(transaction.connection)
                self._has_moved = False
        self.watch(head, is_synchronous=is_synchronous(transaction.connection))

    def save_shown(self, transaction: Transaction) -> None:
        """A restart must not forget what a member has shown, nor a standby."""
        for name, data in self._unsaved.items():
            transaction.kv_put(_SHOWN, name, data)

    def confirm_saved(self) -> None:
        self._unsaved.clear()

    def find_reason_not_to_begin(self, origin: str) -> UserFacingError | None:
        """The root may begin a next log whatever the last one lacks, but not one that has begun before.

        The loss of something published is the exception: the operator must accept that first.
        """
        if self._behind_status is not None:
            return self._behind_status
        known = filter(None, (self.mark.reached, self._watched_checkpoint))
        return self._lost if any(checkpoint.origin == origin for checkpoint in known) else None

    def forget_last_log(self) -> None:
        self._lost, self._waiting, self._has_moved = None, None, False

    def hear(self, key_id: str, origin: str | None, size: int) -> None:
        """Take a witness's word for how far it has read.

        The answer belongs to the key and not to its owner, because the lost entries may have revoked the key.
        """
        if self._waiting is not None:
            self._heard[key_id] = origin, size

    def check_checkpoint(self, transaction: Transaction, head: LogHead, note: bytes) -> None:
        """Refuse a note unless this log had its tree.  Only the log's present key can prove a loss."""
        checkpoint = open_log_checkpoint(note, head.state.policy.log)
        if loss := _find_loss(transaction, head, checkpoint, "a member"):
            self._unsaved[checkpoint.root.hex()] = _write_shown(checkpoint)
            self._lost = loss
            raise loss

    def _store_answers(self, transaction: Transaction, head: LogHead | None) -> None:
        """Store the answers, so that a standby continues the same wait and ``restore`` can report on it."""
        while self._heard and head is not None:
            key_id, (origin, size) = self._heard.popitem()
            log = head.find_log(origin or head.log.origin)
            knows_no_more = log is not None and (size <= log.size or log in head.finished)
            transaction.kv_put(ANSWERED, key_id, self._location.encode() if knows_no_more else None)
        transaction.write_papers_and_attachments()


def list_awaited(transaction: Transaction, head: LogHead | None) -> list[str]:
    """Return the names of the witnesses that a restored or moved database still waits for.

    It waits for every witness that is not blocked, because a single one may know of a veto.  The high-water
    mark is no substitute, because it may have been restored together with the database.
    """
    if head is None or not has_moved(transaction.connection):
        return []
    # An answer counts only at the location where it was given, so a second restore starts a new wait.
    location = read_location(transaction.connection).encode()
    answered, excused = transaction.kv_items(ANSWERED), transaction.kv_items(EXCUSED)
    silent = {
        witness.name.rpartition("/")[2]
        for witness in head.state.policy.log.witnesses
        if witness.key.id not in head.state.blocked and answered.get(witness.key.id) != location
    }
    return sorted(name for name in silent if excused.get(name) != location)


def excuse_witness(transaction: Transaction, name: str) -> None:
    """Stop waiting for this witness, for the current wait only."""
    transaction.kv_put(EXCUSED, name, read_location(transaction.connection).encode())


def _find_wait(transaction: Transaction, head: LogHead | None) -> UserFacingError | None:
    if not (awaited := list_awaited(transaction, head)):
        return None
    return UserFacingError(
        "log.restored",
        f"the database was restored or moved, and these witnesses have not answered: {names_text(awaited)}",
        "Each of them must run any command, such as quorumseal list. If one cannot, see your options:",
        command="quorumseal coordinator restore",
        facts={"awaited": tuple(awaited)},
    )


def _find_lacked_status(transaction: Transaction) -> UserFacingError | None:
    if not transaction.kv_items(LACKED_STATUS):
        return None
    return UserFacingError(
        "log.rewound",
        "a published status file contains a policy or an outcome that the database lacks",
        "See what is missing, and how to continue:",
        command="quorumseal coordinator restore",
    )


def find_rewind(storage: Storage, high_water_mark: Path | None) -> UserFacingError | None:
    """Return why a coordinator would write nothing to a database, for a program beside it."""
    detector = RollbackDetector(HighWaterMark(high_water_mark))
    detector.mark.load()  # first, for a running coordinator raises it after the database
    with storage.reading() as transaction:
        detector.examine(transaction, load_head(transaction))
    return detector.error


def share_loss_at_start(storage: Storage, high_water_mark: Path) -> None:
    """Store what the high-water mark proves, for a coordinator that is about to refuse to start."""
    detector = RollbackDetector(HighWaterMark(high_water_mark))
    detector.mark.load()
    with storage.writing() as transaction:
        head = load_head(transaction)
        detector.examine(transaction, head)
        detector.share_loss(transaction, head)


def _find_loss(
    transaction: Transaction, head: LogHead | None, known: Checkpoint, whose: str
) -> UserFacingError | None:
    log = None if head is None else head.find_log(known.origin)
    if head is not None and (log in head.finished or has_checkpoint(transaction, head, known)):
        return None  # what a finished log has lost, the root has given up
    if log is None:
        reason = f"the database lacks the log {known.origin}, which {whose} knows"
    elif log.size < known.size:
        reason = f"the database was set back: it has {log.size} entries, and {whose} knows of {known.size}"
    else:
        return UserFacingError(
            "log.rewound",
            f"the log has two histories: {whose} knows other entries than the database has",
            "Keep all files, and call your auditor. The root can start a new log:",
            command=f"{RESTORE} status.json --new-log --data-dir NEW",
        )
    next_step = (
        "Have a member run quorumseal fetch --log FILE, and restore that file. If you cannot reach a member "
        "who has the missing entries, add --new-log to propose a new log to the root:"
    )
    return UserFacingError("log.rewound", reason, next_step, command=RESTORE)


def _write_shown(checkpoint: Checkpoint) -> bytes:
    return f"{checkpoint.origin}\n{checkpoint.size}\n{checkpoint.root.hex()}".encode()


def _read_shown(data: bytes) -> Checkpoint:
    origin, size, root = data.decode().split("\n")
    return Checkpoint(origin, int(size), bytes.fromhex(root))
