# SPDX-License-Identifier: Apache-2.0
"""The high-water mark: a file outside the database that records the newest checkpoint to detect rollbacks."""

import os
from hashlib import sha256
from pathlib import Path
from typing import Final

from coordinator.storage.errors import CannotWriteError
from coordinator.storage.files import open_private_file
from quorumseal.errors import UserFacingError
from quorumseal.proofs.log.signed_note import Checkpoint

_SLOT_BYTES: Final = 4096
"""The size of each of the file's two slots, which is one disk block."""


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
        if found := [*filter(None, map(_read_slot, slots))]:
            count, checkpoint = max(found, key=lambda slot: slot[0])
            if count > self._count:  # Otherwise, the checkpoint in memory is at least as new.
                self._count, self.reached = count, checkpoint
        elif any(slots):
            raise self._unusable(
                "is damaged", "If you are sure that the database was not rolled back, move this file away."
            )

    def raise_to(self, checkpoint: Checkpoint) -> None:
        """Record a checkpoint durably. After a failure, call this again before writing anything else."""
        if checkpoint == self.reached and self._is_written:
            return
        self.reached, self._is_written = checkpoint, False
        if self.file is not None:
            self._write(self.file, _write_slot(self._count + 1, checkpoint))
        self._count, self._is_written = self._count + 1, True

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
        return UserFacingError("coordinator.mark", f"the high-water mark {self.file} {reason}", next_step)


def _write_slot(count: int, checkpoint: Checkpoint) -> bytes:
    text = f"{count}\n{checkpoint.origin}\n{checkpoint.size}\n{checkpoint.root.hex()}\n".encode()
    return text + sha256(text).hexdigest().encode()


def _read_slot(slot: bytes) -> tuple[int, Checkpoint] | None:
    try:
        count, origin, size, root, _ = slot.decode().split("\n")
        found = int(count), Checkpoint(origin, int(size), bytes.fromhex(root))
    except ValueError:
        return None
    return found if _write_slot(*found) == slot else None
