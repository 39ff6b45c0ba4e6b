# SPDX-License-Identifier: Apache-2.0
"""Detects a database rollback, in which the database is missing entries that the log once contained.

Appending to such a database would create a second history (a split view), and could erase a veto or a
revocation. The coordinator therefore appends nothing until the missing entries are recovered. Three signals
reveal a possible rollback: the high-water mark is ahead of the database; a member presents a checkpoint that
the log key signed but the database does not contain; or the database's location has changed. In the last
case, the coordinator waits until the witnesses have reported how far they had read.

Both a failover to a synchronous replica and a point-in-time recovery change the location. Only a process that
was running before the change can distinguish them, because it remembers in memory how far the log had
reached. Such a process skips the wait for witnesses if all of the following are true:

1. The process served or followed the log at the previous location, where replication was synchronous.
2. Only PostgreSQL's timeline has changed.
3. The database contains every checkpoint that the process knows about.

The high-water mark is a file outside the database that records the newest checkpoint. It cannot replace that
memory, because the file may have been restored too.
"""

import os
from collections.abc import Mapping, Sequence
from hashlib import sha256
from pathlib import Path
from typing import Final

from coordinator.log.tip import LogTip, has_checkpoint, load_tip, open_log_checkpoint
from coordinator.storage.errors import RESTORE, CannotWriteError
from coordinator.storage.postgresql import is_synchronous
from coordinator.storage.private_files import open_private_file
from coordinator.storage.restore_detection import (
    ANSWERED,
    EXCUSED,
    has_moved,
    read_location,
    remember_location,
    remember_promotion,
)
from coordinator.storage.storage import Storage
from coordinator.storage.transaction import Transaction
from quorumseal.errors import UserFacingError
from quorumseal.proofs.log.signed_note import Checkpoint
from quorumseal.terminal.formatting import names_text

LogPosition = tuple[str | None, int]
"""A log's origin and a number of its entries. A witness that has read nothing reports no origin."""

_SLOT_BYTES: Final = 4096
"""The size of each of the file's two slots, which is one disk block."""
MISSING_STATUS_KIND: Final = "published status file that the log lacked"
"""The key-value kind that ``restore`` writes to stop all coordinators when a published status is ahead."""
DISCARDED_KIND: Final = "discarded"
"""The key-value kind that maps each discarded version or key ID to the origin of the kept log."""
_PRESENTED_KIND: Final = "checkpoint that the log lacked"
_OBSERVED_KIND: Final = "checkpoint that a coordinator had seen"
EVIDENCE_KINDS: Final = (MISSING_STATUS_KIND, _PRESENTED_KIND, _OBSERVED_KIND)
"""The kinds of key-value items that show how far the log had grown. No restore may forget them."""


class HighWaterMark:
    """The log's newest checkpoint, stored in a file or, if there is no file, only in memory.

    The writer updates the mark before it acknowledges any entry that the checkpoint covers. The mark is
    useful only if it is not rolled back together with the database, so keep it on a different disk and
    exclude it from backups.

    The file has two slots, which are written alternately. If a power failure interrupts a write, the previous
    checkpoint is still intact in the other slot.
    """

    def __init__(self, file: Path | None) -> None:
        self.file = file
        self.reached: Checkpoint | None = None
        self._count = 0
        """The sequence number of the last write, which identifies the newer slot."""
        self._is_written = True

    def load(self) -> None:
        """Read the newest valid slot. A missing file is accepted, but a damaged file raises an error."""
        if self.file is None:
            return

        try:
            with self.file.open("rb") as stream:
                slots = [stream.read(_SLOT_BYTES).rstrip(b"\0") for _ in range(2)]
        except FileNotFoundError:
            return
        except OSError as error:
            raise self._unusable(
                f"cannot be read: {error.strerror}", "Give the coordinator's user permission to read it."
            ) from None

        valid_slots = [slot for slot in map(_read_slot, slots) if slot is not None]
        if valid_slots:
            count, checkpoint = max(valid_slots, key=lambda slot: slot[0])
            if count > self._count:  # Otherwise, the checkpoint in memory is at least as new.
                self._count = count
                self.reached = checkpoint
        elif any(slots):
            raise self._unusable(
                "is damaged",
                "If you are sure that the database was not rolled back, move the high-water mark file away.",
            )

    def raise_to(self, checkpoint: Checkpoint) -> None:
        """Record a checkpoint durably. After a failure, call this again before writing anything else."""
        if checkpoint == self.reached and self._is_written:
            return

        self.reached = checkpoint
        self._is_written = False
        if self.file is not None:
            self._write(self.file, _write_slot(self._count + 1, checkpoint))
        self._count += 1
        self._is_written = True

    def _write(self, file: Path, slot: bytes) -> None:
        try:
            with os.fdopen(open_private_file(file), "r+b") as stream:
                stream.seek(self._count % 2 * _SLOT_BYTES)
                stream.write(slot.ljust(_SLOT_BYTES, b"\0"))
                stream.flush()
                os.fsync(stream.fileno())
        except OSError as error:
            next_step = "Check that its directory exists, has free space, and is writable by the coordinator."
            raise CannotWriteError(
                str(error.strerror), next_step, what=f"the high-water mark {file}"
            ) from None

    def _unusable(self, reason: str, next_step: str) -> UserFacingError:
        return UserFacingError(
            "coordinator.high_water_mark", f"the high-water mark {self.file} {reason}", next_step
        )


def _write_slot(count: int, checkpoint: Checkpoint) -> bytes:
    text = f"{count}\n{checkpoint.origin}\n{checkpoint.size}\n{checkpoint.root.hex()}\n".encode()
    return text + sha256(text).hexdigest().encode()


def _read_slot(slot: bytes) -> tuple[int, Checkpoint] | None:
    try:
        number, origin, size, root, _ = slot.decode().split("\n")
        count = int(number)
        checkpoint = Checkpoint(origin, int(size), bytes.fromhex(root))
    except ValueError:
        return None

    if _write_slot(count, checkpoint) != slot:  # This also verifies the slot's checksum.
        return None
    return count, checkpoint


class RollbackDetector:
    """Tracks evidence of a rollback. Only ``record_witness_positions`` and ``error`` are thread-safe."""

    def __init__(self, mark: HighWaterMark) -> None:
        self.mark = mark
        self._lost: UserFacingError | None = None
        self._behind_status: UserFacingError | None = None
        self._waiting: UserFacingError | None = None
        self._has_moved = False
        self._location = ""
        self._watched_checkpoint: Checkpoint | None = None
        """The newest checkpoint that this process has seen while the database was known to be complete."""
        self._watched_location: str | None = None
        """The database's last known location, if it was complete and synchronously replicated there."""
        self._examined_proofs: Mapping[str, bytes] = {}
        """The checkpoints that were stored as proof of lost log entries, as of the last ``examine``."""
        self._witness_reports: dict[str, Sequence[LogPosition]] = {}
        """The positions that each witness reported, by key ID, until they are stored."""
        self._unsaved: dict[str, bytes] = {}

    @property
    def error(self) -> UserFacingError | None:
        """The reason that appending is forbidden: log entries were lost, or witnesses have yet to report."""
        return self.loss or self._waiting

    @property
    def loss(self) -> UserFacingError | None:
        """The error that proves that entries are missing, or None if there is no such proof."""
        return self._lost or self._behind_status

    def examine(self, transaction: Transaction, tip: LogTip | None) -> None:
        """Compare a freshly loaded tip with all known checkpoints, and update ``error``, without writing."""
        presented = {**transaction.kv_items(_PRESENTED_KIND), **self._unsaved}.values()
        evidence = [(_read_checkpoint(data), "a member") for data in presented]
        if self.mark.reached is not None:
            evidence.append((self.mark.reached, "the high-water mark"))
        if self._watched_checkpoint is not None:
            evidence.append((self._watched_checkpoint, "this coordinator"))
        self._examined_proofs = transaction.kv_items(_OBSERVED_KIND)
        evidence += [(_read_checkpoint(data), "a coordinator") for data in self._examined_proofs.values()]

        self._lost = _find_discard(transaction, tip) or _find_first_loss(transaction, tip, evidence)
        self._behind_status = _find_status_mismatch(transaction)

        location = read_location(transaction.connection)
        if self._waiting is None or location != self._location:
            self._witness_reports.clear()  # These reports belong to an earlier wait.
        self._location = location
        self._has_moved = has_moved(transaction.connection)
        self._waiting = _find_wait(transaction, tip)

    def record_failover_result(self, transaction: Transaction, tip: LogTip | None) -> None:
        """After ``examine``, store either the fact that a failover lost no entries, or proof that it did."""
        if self._lost is None and self._has_moved and self._watched_location is not None:
            remember_promotion(transaction.connection, self._watched_location)
            self._has_moved = has_moved(transaction.connection)
            self._waiting = _find_wait(transaction, tip)
        else:
            self.share_loss(transaction, tip)

    def share_loss(self, transaction: Transaction, tip: LogTip | None) -> None:
        """After ``examine``, store any proof of lost log entries, so that standbys also stop appending."""
        if self._lost is None or tip is None:
            return

        for known in self._known_checkpoints():
            if known.origin == tip.log.origin and not has_checkpoint(transaction, tip, known):
                transaction.kv_put(_OBSERVED_KIND, known.root.hex(), _write_checkpoint(known))

    def _known_checkpoints(self) -> list[Checkpoint]:
        """Return the checkpoints that this process knows of without asking the database."""
        return [known for known in (self.mark.reached, self._watched_checkpoint) if known is not None]

    def watch(self, tip: LogTip | None, *, is_synchronous: bool) -> None:
        """Remember the examined tip for comparison after a failover. It must already be replicated."""
        is_complete = self.error is None and not self._has_moved
        self._watched_location = self._location if is_complete and is_synchronous else None
        if is_complete and tip is not None:
            self._watched_checkpoint = tip.state.checkpoint

    def settle(self, transaction: Transaction, tip: LogTip | None) -> None:
        """Before each batch of writes, check for new proof that the database has lost log entries.

        If appending was paused because the database's location changed, this method also ends the pause once
        all awaited witnesses have reported how far they had read.
        """
        if transaction.kv_items(_OBSERVED_KIND) != self._examined_proofs:
            self.examine(transaction, tip)
        self._behind_status = _find_status_mismatch(transaction)

        if self._has_moved:
            self._store_witness_reports(transaction, tip)
            self._waiting = _find_wait(transaction, tip)
            if self.error is None:
                remember_location(transaction.connection)
                self._has_moved = False

        self.watch(tip, is_synchronous=is_synchronous(transaction.connection))

    def save_presented_checkpoints(self, transaction: Transaction) -> None:
        """Store the missing checkpoints that members presented, so that restarts and standbys see them."""
        for name, data in self._unsaved.items():
            transaction.kv_put(_PRESENTED_KIND, name, data)

    def confirm_saved(self) -> None:
        """Clear the checkpoints that were just saved. Call this after the transaction commits."""
        self._unsaved.clear()

    def find_reason_not_to_begin(self, origin: str) -> UserFacingError | None:
        """Return the error that forbids a recovery's new log with this origin, or None if it may start.

        The policy administrators can start a new log even if the previous log has lost entries, but not with
        an origin that was already used. If the lost entries were already published in a status file, the
        operator must first accept that loss.
        """
        if self._behind_status is not None:
            return self._behind_status
        if any(checkpoint.origin == origin for checkpoint in self._known_checkpoints()):
            return self._lost
        return None

    def reset_for_new_log(self) -> None:
        """Reset the detector after a new log has started, because the old log's losses no longer matter."""
        self._lost = None
        self._waiting = None
        self._has_moved = False

    def record_witness_positions(self, key_id: str, positions: Sequence[LogPosition]) -> None:
        """Record how far a witness says it has read, if the coordinator is waiting for witnesses.

        The report confirms the database only if the database reaches every one of its positions.
        It is tied to the key instead of its owner, because the lost entries may have revoked the key.
        """
        if self._waiting is not None:
            self._witness_reports[key_id] = positions

    def check_checkpoint(self, transaction: Transaction, tip: LogTip, note: bytes) -> None:
        """Raise an error unless the signed checkpoint in ``note`` is part of this log's history.

        A checkpoint that is missing from the database counts as proof of a rollback, but only if the current
        log key signed it. Otherwise, any member could stop the coordinator with a forged checkpoint.
        """
        checkpoint = open_log_checkpoint(note, tip.state.policy.log)
        if loss := _find_loss(transaction, tip, checkpoint, "a member"):
            self._unsaved[checkpoint.root.hex()] = _write_checkpoint(checkpoint)
            self._lost = loss
            raise loss

    def _store_witness_reports(self, transaction: Transaction, tip: LogTip | None) -> None:
        """Store how far each witness had read, so that standbys and ``restore`` know who has reported."""
        while self._witness_reports and tip is not None:
            key_id, positions = self._witness_reports.popitem()
            knows_no_more = all(_has_entries(tip, origin, size) for origin, size in positions)
            transaction.kv_put(ANSWERED, key_id, self._location.encode() if knows_no_more else None)
        transaction.flush()


def _has_entries(tip: LogTip, origin: str | None, size: int) -> bool:
    """Return whether the database has this many entries of a log, or has replaced that log with a new one."""
    log = tip.find_log(origin or tip.log.origin)
    return log is not None and (size <= log.size or log in tip.finished)


def list_awaited(transaction: Transaction, tip: LogTip | None) -> list[str]:
    """Return the names of the witnesses that have not yet confirmed a restored or moved database.

    Every witness that is not blocked must report, because a single witness may be the only one that knows of
    a veto. The high-water mark is no substitute, because it may have been restored together with the
    database.
    """
    if tip is None or not has_moved(transaction.connection):
        return []

    # A report is valid only for the location where it was received, so a second restore starts a new wait.
    location = read_location(transaction.connection).encode()
    answered = transaction.kv_items(ANSWERED)
    excused = transaction.kv_items(EXCUSED)

    unconfirmed = set()
    for witness in tip.state.policy.log.witnesses:
        has_answered = answered.get(witness.key.id) == location
        if not has_answered and witness.key.id not in tip.state.blocked:
            unconfirmed.add(witness.name.rpartition("/")[2])
    return sorted(name for name in unconfirmed if excused.get(name) != location)


def excuse_witness(transaction: Transaction, name: str) -> None:
    """Stop waiting for this witness to report how far it had read, until the next restore."""
    transaction.kv_put(EXCUSED, name, read_location(transaction.connection).encode())


def _find_wait(transaction: Transaction, tip: LogTip | None) -> UserFacingError | None:
    awaited = list_awaited(transaction, tip)
    if not awaited:
        return None

    return UserFacingError(
        "log.restored",
        f"the database was restored or moved, and these witnesses have not connected: {names_text(awaited)}",
        'Ask each witness to run "quorumseal list", or "quorumseal join -" if you have proposed a new log. '
        "If a witness cannot, see your options:",
        command="quorumseal coordinator restore",
        facts={"awaited": tuple(awaited)},
    )


def _find_discard(transaction: Transaction, tip: LogTip | None) -> UserFacingError | None:
    """Return an error if a recovery has discarded stops or releases, which only a new log may follow."""
    if tip is None:
        return None
    halted_origins = transaction.kv_items(DISCARDED_KIND).values()
    if tip.log.origin.encode() not in halted_origins:
        return None

    reason = "a recovery has discarded log entries, so the policy administrators must start a new log"
    next_step = 'Ask them to sign its proposal with "quorumseal join -". If there is no proposal yet, run:'
    return UserFacingError("log.rolled_back", reason, next_step, command=f"{RESTORE} status.json --new-log")


def _find_status_mismatch(transaction: Transaction) -> UserFacingError | None:
    if not transaction.kv_items(MISSING_STATUS_KIND):
        return None
    return UserFacingError(
        "log.rolled_back",
        "a published status file contains a policy or an outcome that is missing from the database",
        "To see what is missing and how to continue:",
        command="quorumseal coordinator restore",
    )


def find_rollback(storage: Storage, high_water_mark: Path | None) -> UserFacingError | None:
    """Run the rollback checks from outside the coordinator process, and return the error, if any."""
    detector = RollbackDetector(HighWaterMark(high_water_mark))
    detector.mark.load()  # Read the mark first, because a running coordinator updates it after the database.
    with storage.reading() as transaction:
        detector.examine(transaction, load_tip(transaction))
    return detector.error


def share_loss_at_start(storage: Storage, high_water_mark: Path) -> None:
    """Store any loss that the high-water mark proves, so that standbys see it even if startup then fails."""
    detector = RollbackDetector(HighWaterMark(high_water_mark))
    detector.mark.load()
    with storage.writing() as transaction:
        tip = load_tip(transaction)
        detector.examine(transaction, tip)
        detector.share_loss(transaction, tip)


def copy_evidence(source: Transaction, target: Transaction) -> None:
    """Add the evidence of a rollback from a database, which may have been edited, to a restored database.

    Each item is named by its hash. If the source chose the name, an edited backup could replace the evidence
    from another source with something harmless.
    """
    tip = load_tip(target)
    for kind in EVIDENCE_KINDS:
        for evidence in source.kv_items(kind).values():
            if kind == MISSING_STATUS_KIND or _is_plausible_checkpoint(evidence, tip):
                target.kv_put(kind, sha256(evidence).hexdigest(), evidence)


def _is_plausible_checkpoint(data: bytes, tip: LogTip | None) -> bool:
    """Return whether a coordinator could have stored this checkpoint, which must belong to one of its logs.

    A checkpoint of an invented log would stop the coordinator forever, because no new log would replace it.
    """
    try:
        checkpoint = _read_checkpoint(data)
    except ValueError:
        return False
    return tip is not None and tip.find_log(checkpoint.origin) is not None


def _find_first_loss(
    transaction: Transaction, tip: LogTip | None, evidence: list[tuple[Checkpoint, str]]
) -> UserFacingError | None:
    for checkpoint, source in evidence:
        if loss := _find_loss(transaction, tip, checkpoint, source):
            return loss
    return None


def _find_loss(
    transaction: Transaction, tip: LogTip | None, known: Checkpoint, source: str
) -> UserFacingError | None:
    """Return an error if the database lacks the checkpoint ``known``. ``source`` says who reported it."""
    log = None
    if tip is not None:
        log = tip.find_log(known.origin)
        # By starting a new log, the policy administrators accepted any loss in a finished log.
        if log in tip.finished:
            return None
        if has_checkpoint(transaction, tip, known):
            return None

    if log is None:
        reason = f"the database does not contain the log {known.origin}, which {source} has seen"
    elif log.size < known.size:
        reason = (
            f"the database was rolled back: it has {log.size} entries, but {source} has seen {known.size}"
        )
    else:
        return UserFacingError(
            "log.rolled_back",
            f"the log has two histories: {source} has seen entries that differ from those in the database",
            "Keep all files, and contact your auditor. To propose a new log to the policy administrators:",
            command=f"{RESTORE} status.json --new-log --data-dir NEW",
        )

    next_step = (
        'Ask a member to run "quorumseal fetch --log FILE", and restore that file. If no member with the '
        "missing entries is available, add --new-log to propose a new log to the policy administrators:"
    )
    return UserFacingError("log.rolled_back", reason, next_step, command=RESTORE)


def _write_checkpoint(checkpoint: Checkpoint) -> bytes:
    return f"{checkpoint.origin}\n{checkpoint.size}\n{checkpoint.root.hex()}".encode()


def _read_checkpoint(data: bytes) -> Checkpoint:
    origin, size, root = data.decode().split("\n")
    return Checkpoint(origin, int(size), bytes.fromhex(root))
