# SPDX-License-Identifier: Apache-2.0
"""Exceptions for database failures.

A database driver's message can reveal the database's host name. It therefore goes only into the error's text,
which the operator sees, and never into the error's facts, which are sent to callers.
"""

from typing import Final

from sqlalchemy.exc import SQLAlchemyError

from quorumseal.errors import UserFacingError

RESTORE: Final = "quorumseal coordinator restore FILE"

DriverError = SQLAlchemyError
"""The exception that ``Transaction`` methods raise. Do not catch it: it must abort the transaction."""


class StorageFailedError(UserFacingError):
    """The database did not confirm a transaction."""


class CannotWriteError(StorageFailedError):
    """The database or the high-water mark file is unreachable or full, so writing is suspended."""

    def __init__(self, reason: str, next_step: str = "", *, what: str = "the database") -> None:
        super().__init__(
            "coordinator.cannot_write",
            f"cannot use {what}: {reason}",
            next_step or "Check that the database is reachable and that its disk has free space.",
        )

    @property
    def is_disk_full(self) -> bool:
        """Whether SQLite could not extend a database file, or the index of its write-ahead log."""
        original = getattr(self.__cause__, "orig", None)
        return getattr(original, "sqlite_errorname", "") in ("SQLITE_FULL", "SQLITE_IOERR_SHMSIZE")


class StandbyError(UserFacingError):
    """This coordinator does not hold the writer lock, so another coordinator may be writing."""

    def __init__(self) -> None:
        super().__init__(
            "coordinator.standby",
            "this coordinator is a standby",
            "It takes over automatically when the database is reachable and no other coordinator is active.",
        )


class WriteConflictError(Exception):
    """Another process changed the log tip after this process read it."""
