# SPDX-License-Identifier: Apache-2.0
"""The high-water mark: a file that knows how far the log has reached, even if the database was set back."""

import os
from hashlib import sha256
from pathlib import Path
from typing import Final

from coordinator.storage.errors import CannotWriteError
from coordinator.storage.files import open_own_file
from quorumseal.errors import UserFacingError
from quorumseal.proofs.log.signed_note import Checkpoint

_SLOT_BYTES: Final = 4096
"""One block of a disk."""


class HighWaterMark:
    """The log's newest checkpoint.  Without a file it lasts as long as the process.

    Only the writer writes it, before it acknowledges anything under that checkpoint.  The mark helps only
    if it is not set back together with the database: keep it on another disk, and in no backup.

    The file has room for two checkpoints, which are written in turn: if power fails, the one before is whole.
    """

    def __init__(self, file: Path | None) -> None:
        self.file = file
        self.reached: Checkpoint | None = None
        self._count = 0
        """Of all writes, which says which slot is newer."""
        self._is_written = True

    def load(self) -> None:
        if self.file is None:
            return
        try:
            with self.file.open("rb") as stream:
                slots = [stream.read(_SLOT_BYTES).rstrip(b"\0") for _ in range(2)]
        except FileNotFoundError:
            return
        except OSError as error:
            raise self._unusable(
                f"cannot be read: {error.strerror}", "Let the coordinator read it."
            ) from None
        if found := [*filter(None, map(_read_slot, slots))]:
            count, checkpoint = max(found, key=lambda slot: slot[0])
            if count > self._count:  # else this process knows as much, or more than it could write
                self._count, self.reached = count, checkpoint
        elif any(slots):
            raise self._unusable(
                "is damaged", "If you know that the database was not set back, move it away."
            )

    def raise_to(self, checkpoint: Checkpoint) -> None:
        """Remember a checkpoint, durably.  After an error, call it again before anything else is written."""
        if checkpoint == self.reached and self._is_written:
            return
        self.reached, self._is_written = checkpoint, False
        if self.file is not None:
            self._write(self.file, _write_slot(self._count + 1, checkpoint))
        self._count, self._is_written = self._count + 1, True

    def _write(self, file: Path, slot: bytes) -> None:
        try:
            with os.fdopen(open_own_file(file), "r+b") as stream:
                stream.seek(self._count % 2 * _SLOT_BYTES)
                stream.write(slot.ljust(_SLOT_BYTES, b"\0"))
                stream.flush()
                os.fsync(stream.fileno())
        except OSError as error:
            next_step = (
                "See that its directory exists and has room, and that the coordinator may write there."
            )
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
