# SPDX-License-Identifier: Apache-2.0
"""Connections that lose nothing that was acknowledged: configured, then checked.

Errors never contain stored data, such as reasons: they may be shown in the running log.

SQLite takes one writer at a time: write transactions begin IMMEDIATE, and reads use connections that cannot
write.  On PostgreSQL, the same two pools keep long reads away from writes.  A coordinator's writer has
connections of its own (``writer_session``).
"""

import os
import sqlite3
from collections.abc import Iterator
from contextlib import contextmanager, suppress
from functools import partial
from pathlib import Path
from tempfile import TemporaryFile
from typing import Final

from sqlalchemy import URL, Connection, func, make_url, select
from sqlalchemy.exc import ArgumentError, InterfaceError, OperationalError, SQLAlchemyError
from sqlalchemy.exc import TimeoutError as PoolTimeoutError

from coordinator.storage.errors import RESTORE, CannotWriteError, StorageFailedError
from coordinator.storage.files import open_own_file
from coordinator.storage.postgresql import WRITE_TIMEOUTS, PostgresConnections
from coordinator.storage.sessions import TURN_LOCK, RunningCoordinator, read_coordinators, read_lock_holder
from coordinator.storage.sqlite import sqlite_engine
from quorumseal.errors import UserFacingError

MAX_READ_CONNECTIONS: Final = 8
_PROBE_BYTES: Final = 256 << 10
"""More than a few decisions take."""
_WRITE_PROBE: Final = (
    "CREATE TEMPORARY TABLE quorumseal_room ON COMMIT DROP AS SELECT repeat('x', 1024) FROM "
    "generate_series(1, 256)"
)
_DAMAGED: Final = (sqlite3.SQLITE_CORRUPT, sqlite3.SQLITE_NOTADB)
_LOCK_TIMEOUT: Final = "55P03"
_READ_ONLY: Final = "25006"
_UNAVAILABLE: Final = (OperationalError, InterfaceError, PoolTimeoutError)
"""Errors that say that the database is away or full, not that a query was wrong."""


class Engines:
    """The two pools of connections to one database."""

    def __init__(self, database: str) -> None:
        self.url, self.file = read_url(database), file_of(database)
        self.postgresql = self.file is None
        self.connections = PostgresConnections(self.url)
        if self.file is None:
            pool = partial(self.connections.engine, max_overflow=0, pool_pre_ping=True)
            self._writes = pool(WRITE_TIMEOUTS, pool_size=4)
            self._reads = pool({}, pool_size=MAX_READ_CONNECTIONS, isolation_level="REPEATABLE READ")
        else:
            _create_file(self.file)
            # The threads of this process wait for the one connection, and not in SQLite's busy handler.
            self._writes = sqlite_engine(self.url, connections=1, query_only=False)
            self._reads = sqlite_engine(self.url, connections=MAX_READ_CONNECTIONS, query_only=True)

    @contextmanager
    def reading(self) -> Iterator[Connection]:
        with self.translating_errors(), self._reads.begin() as connection:
            yield connection

    @contextmanager
    def writing(self) -> Iterator[Connection]:
        """One durable transaction: committed when the block ends, undone when it raises."""
        with self.translating_errors(), self._writes.begin() as connection:
            yield connection

    @contextmanager
    def writing_in_turn(self) -> Iterator[Connection]:
        with self.writing() as connection:
            if self.postgresql:
                connection.execute(select(func.pg_advisory_xact_lock(TURN_LOCK)))
            yield connection

    def check_room(self) -> None:
        """Write as much as a few decisions take, and keep nothing."""
        with self.writing_in_turn() as connection:
            # For SQLite, a commit that changes nothing.
            connection.exec_driver_sql(_WRITE_PROBE if self.postgresql else "PRAGMA user_version = 0")
        if self.file is not None:
            try:
                with TemporaryFile(dir=self.file.parent) as room:
                    room.write(bytes(_PROBE_BYTES))
            except OSError as error:
                raise CannotWriteError(error.strerror or str(error)) from error

    def coordinators(self) -> list[RunningCoordinator]:
        """Return those that are connected to PostgreSQL; a file knows of none."""
        if not self.postgresql:
            return []
        with self.reading() as connection:
            return read_coordinators(connection)

    def close(self) -> None:
        self._writes.dispose()
        self._reads.dispose()

    @contextmanager
    def translating_errors(self) -> Iterator[None]:
        """Raise errors that other packages know, instead of the database's own errors."""
        try:
            yield
        except SQLAlchemyError as error:
            original = getattr(error, "orig", None)
            reason = str(original or error).partition("\n")[0]
            sqlstate = getattr(original, "sqlstate", None)
            if sqlstate == _LOCK_TIMEOUT:
                raise self._find_lock() from error
            if isinstance(error, _UNAVAILABLE) or sqlstate == _READ_ONLY:
                raise CannotWriteError(reason) from error
            next_step, command = "See what the database reports.", ""
            if getattr(original, "sqlite_errorcode", None) in _DAMAGED:
                next_step, command = "Stop the coordinator, and bring it back:", RESTORE
            raise StorageFailedError(
                "coordinator.storage", f"the database refused: {reason}", next_step, command=command
            ) from error

    def _find_lock(self) -> CannotWriteError:
        """Say which session locks the log, and how to end it."""
        with suppress(SQLAlchemyError), self._reads.begin() as connection:
            if (session := read_lock_holder(connection)) is not None:
                return CannotWriteError(str(session), f"End it: SELECT pg_terminate_backend({session.pid})")
        return CannotWriteError("another session has locked the log", "Wait for it: it may be a pg_dump.")


def read_url(database: str) -> URL:
    """Read a database's address; a wrong one is not repeated, since it may contain a password."""
    if database and "://" not in database:
        return URL.create("sqlite+pysqlite", database=str(Path(database).absolute()))
    with suppress(ArgumentError, ValueError):
        url = make_url(database)
        match url.get_backend_name():
            # A second @ would make a part of the password the host.
            case "postgresql" if database.count("@") < 2:
                return url.set(drivername="postgresql+psycopg")
            case "sqlite" if url.database and url.database != ":memory:":
                return read_url(url.database)
    raise UserFacingError(
        "usage.database",
        "the database is neither a file nor postgresql://…",
        "Correct it; write %40 for an @ in a name or password.",
    )


def file_of(database: str) -> Path | None:
    url = read_url(database)
    return Path(str(url.database)) if url.get_backend_name() == "sqlite" else None


def address_of(database: str) -> str:
    """Return what may be shown: no password."""
    url = read_url(database).difference_update_query(["password", "sslpassword"])
    return str(file_of(database) or url.set(drivername="postgresql").render_as_string(hide_password=True))


def _create_file(file: Path) -> None:
    if file.exists():  # closing a descriptor would drop the locks of this process's other connections
        return
    try:
        os.close(open_own_file(file))
    except OSError as error:
        raise CannotWriteError(
            f"{file}: {error.strerror}", "Check that you may write in its directory."
        ) from None
