# SPDX-License-Identifier: Apache-2.0
"""Database connection pools, configured and checked so that committed transactions are durable.

Reads and writes use separate pools. SQLite allows one writer at a time, so write transactions start with
``BEGIN IMMEDIATE``, and the read connections cannot write. On PostgreSQL, the separate pools keep long reads
from delaying writes, and the writer thread has its own connections (see ``writer_lock``).

Error messages can appear in the application log, so they must never contain stored data, such as the reason
that a signer gave for a rejection.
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
from coordinator.storage.postgresql import WRITE_MUTEX, WRITE_TIMEOUTS, PostgresConnections
from coordinator.storage.private_files import open_private_file
from coordinator.storage.sqlite import sqlite_engine
from quorumseal.errors import UserFacingError

MAX_READ_CONNECTIONS: Final = 8
_PROBE_BYTES: Final = 256 << 10
"""The size of the test write that checks for free space. It is larger than a few approvals."""
_WRITE_PROBE: Final = (
    "CREATE TEMPORARY TABLE quorumseal_room ON COMMIT DROP AS SELECT repeat('x', 1024) FROM "
    "generate_series(1, 256)"
)
_DAMAGED: Final = (sqlite3.SQLITE_CORRUPT, sqlite3.SQLITE_NOTADB)
_LOCK_TIMEOUT: Final = "55P03"
_READ_ONLY: Final = "25006"
_UNAVAILABLE: Final = (OperationalError, InterfaceError, PoolTimeoutError)
"""Exceptions that mean that the database is unreachable or full, rather than that a query was invalid."""


class Engines:
    """The read pool and the write pool for one database."""

    def __init__(self, database: str) -> None:
        self.url = read_url(database)
        self.file = file_of(database)
        self.postgresql = self.file is None
        self.connections = PostgresConnections(self.url)

        if self.file is None:
            pool = partial(self.connections.engine, max_overflow=0, pool_pre_ping=True)
            self._writes = pool(WRITE_TIMEOUTS, pool_size=4)
            self._reads = pool({}, pool_size=MAX_READ_CONNECTIONS, isolation_level="REPEATABLE READ")
        else:
            _create_file(self.file)
            # With a single connection, threads queue in the pool instead of polling in SQLite's busy handler.
            self._writes = sqlite_engine(self.url, connections=1, query_only=False)
            self._reads = sqlite_engine(self.url, connections=MAX_READ_CONNECTIONS, query_only=True)

    @contextmanager
    def reading(self) -> Iterator[Connection]:
        """Open a read transaction that sees a consistent snapshot of the database."""
        with self.translating_errors(), self._reads.begin() as connection:
            yield connection

    @contextmanager
    def writing(self) -> Iterator[Connection]:
        """Open a write transaction that commits when the block ends, or rolls back if the block raises."""
        # SQLite would keep writing to a deleted file, and the entries would vanish with the process.
        if self.file is not None and not self.file.exists():
            raise CannotWriteError("its file was deleted", "Stop the coordinator, and restore the database.")

        with self.translating_errors(), self._writes.begin() as connection:
            yield connection

    @contextmanager
    def writing_serialized(self) -> Iterator[Connection]:
        """Open a write transaction that is serialized with those of other processes by ``WRITE_MUTEX``."""
        with self.writing() as connection:
            if self.postgresql:
                connection.execute(select(func.pg_advisory_xact_lock(WRITE_MUTEX)))
            yield connection

    def check_free_space(self) -> None:
        """Make a temporary test write, and raise ``CannotWriteError`` if the database is full or down."""
        with self.writing_serialized() as connection:
            if self.postgresql:
                connection.exec_driver_sql(_WRITE_PROBE)
            else:
                # This forces a commit without changing any data.
                connection.exec_driver_sql("PRAGMA user_version = 0")

        if self.file is not None:
            try:
                with TemporaryFile(dir=self.file.parent) as probe:
                    probe.write(bytes(_PROBE_BYTES))
            except OSError as error:
                raise CannotWriteError(error.strerror or str(error)) from error

    def close(self) -> None:
        self._writes.dispose()
        self._reads.dispose()

    @contextmanager
    def translating_errors(self) -> Iterator[None]:
        """Convert SQLAlchemy exceptions to ``StorageFailedError``, which other packages can handle."""
        try:
            yield
        except SQLAlchemyError as error:
            original = getattr(error, "orig", None)
            reason = str(original or error).partition("\n")[0]
            sqlstate = getattr(original, "sqlstate", None)

            if sqlstate == _LOCK_TIMEOUT:
                next_step = "Try again. If the error persists, end the old transaction in pg_stat_activity."
                raise CannotWriteError("another PostgreSQL session has locked the log", next_step) from error
            if isinstance(error, _UNAVAILABLE) or sqlstate == _READ_ONLY:
                raise CannotWriteError(reason) from error

            next_step = "Check the database's log for details."
            command = ""
            if getattr(original, "sqlite_errorcode", None) in _DAMAGED:
                next_step = "Stop the coordinator, and restore the database:"
                command = RESTORE
            raise StorageFailedError(
                "coordinator.storage", f"the database reported an error: {reason}", next_step, command=command
            ) from error


def read_url(database: str) -> URL:
    """Parse a database path or URL. The error does not quote the value, which may contain a password."""
    if database and "://" not in database:
        return URL.create("sqlite+pysqlite", database=str(Path(database).absolute()))

    with suppress(ArgumentError, ValueError):
        url = make_url(database)
        match url.get_backend_name():
            # With a second @, part of the password would be parsed as the host name.
            case "postgresql" if database.count("@") < 2:
                return url.set(drivername="postgresql+psycopg")
            case "sqlite" if url.database and url.database != ":memory:":
                return read_url(url.database)

    raise UserFacingError(
        "usage.settings",
        "the database must be a file path or a URL that starts with postgresql://",
        "Correct the value. If the user name or password contains an @, write it as %40.",
        cause="database",
    )


def file_of(database: str) -> Path | None:
    """Return the path of an SQLite database, or None for a PostgreSQL database."""
    url = read_url(database)
    return Path(str(url.database)) if url.get_backend_name() == "sqlite" else None


def address_of(database: str) -> str:
    """Return the database's path or URL without any password, for use in messages."""
    if file := file_of(database):
        return str(file)

    url = read_url(database).difference_update_query(["password", "sslpassword"])
    return url.set(drivername="postgresql").render_as_string(hide_password=True)


def _create_file(file: Path) -> None:
    # Closing any descriptor for the file would release the POSIX locks of this process's other connections.
    if file.exists():
        return

    try:
        descriptor = open_private_file(file)
        os.close(descriptor)
    except OSError as error:
        raise CannotWriteError(
            f"{file}: {error.strerror}", "Check that you have write permission for its directory."
        ) from None
