# SPDX-License-Identifier: Apache-2.0
"""How a database fails.  Its own words may name its address: they are for the operator, and never facts."""

from typing import Final

from sqlalchemy.exc import SQLAlchemyError

from quorumseal.errors import UserFacingError

RESTORE: Final = "quorumseal coordinator restore FILE"

DriverError = SQLAlchemyError
"""What a transaction's methods raise.  Let it pass: it ends the transaction, which translates it."""


class StorageFailedError(UserFacingError):
    """The database did not confirm a transaction."""


class CannotWriteError(StorageFailedError):
    """The database is out of reach or full: nothing is written until that is over."""

    def __init__(self, reason: str, next_step: str = "", *, what: str = "the database") -> None:
        super().__init__(
            "coordinator.cannot_write",
            f"{what} cannot be used: {reason}",
            next_step or "See that it is reachable, and that its disk has room.",
        )


class StandbyError(UserFacingError):
    """Another coordinator may write to this database."""

    def __init__(self) -> None:
        super().__init__(
            "coordinator.standby",
            "this coordinator stands by",
            "It takes over by itself when the database is there and no other coordinator writes.",
        )


class WriteConflictError(Exception):
    """The log has another head than the one that was to be followed."""
