# SPDX-License-Identifier: Apache-2.0
"""Connections to an SQLite file: they refuse a file system that could forget what it confirmed."""

import fcntl
import os
import sqlite3
import time
from pathlib import Path
from typing import Final

from sqlalchemy import URL, Connection, Engine, create_engine, event

from coordinator.storage.files import open_own_file
from coordinator.storage.postgresql import closed_on_error
from quorumseal.errors import UserFacingError

BUSY_MILLISECONDS: Final = 10_000
# The pragma, the value to set, and the value that it must have then.
_PRAGMAS: Final = (
    ("journal_mode", "WAL", "wal"),
    ("synchronous", "FULL", 2),
    ("fullfsync", "ON", 1),
    ("checkpoint_fullfsync", "ON", 1),
    ("busy_timeout", str(BUSY_MILLISECONDS), BUSY_MILLISECONDS),
    ("trusted_schema", "OFF", 0),
)


def sqlite_engine(url: URL, *, connections: int, query_only: bool) -> Engine:
    engine = create_engine(url, pool_size=connections, max_overflow=0, hide_parameters=True)

    @event.listens_for(engine, "connect")
    def on_connect(connection: sqlite3.Connection, _: object) -> None:
        connection.isolation_level = None  # transactions begin where this module says
        with closed_on_error(connection):
            _set_pragmas(connection)
        if query_only:
            connection.execute("PRAGMA query_only = ON")

    @event.listens_for(engine, "begin")
    def on_begin(connection: Connection) -> None:
        connection.exec_driver_sql("BEGIN" if query_only else "BEGIN IMMEDIATE")

    return engine


def lock_file(database: Path) -> int:
    """Return a descriptor that keeps other coordinators away while it is open.

    The lock is on a file of its own: closing any descriptor of the database would drop SQLite's locks.
    """
    real = database.resolve()
    try:
        descriptor = open_own_file(real.with_name(f"{real.name}.lock"))
    except OSError as error:
        reason = f"nothing can be written to {real.parent}: {error.strerror}"
        raise UserFacingError("usage.file", reason, "Check that you may write in that directory.") from None
    try:
        fcntl.flock(descriptor, fcntl.LOCK_EX | fcntl.LOCK_NB)
    except OSError:
        os.close(descriptor)
        raise UserFacingError(
            "coordinator.running",
            f"a coordinator already runs on {database}",
            "Stop that one first. Standbys need PostgreSQL.",
        ) from None
    return descriptor


def _set_pragmas(connection: sqlite3.Connection) -> None:
    for name, value, _ in _PRAGMAS:
        if name == "journal_mode":
            # A new file begins with a rollback journal; EXTRA synchronises its directory, too.
            connection.execute("PRAGMA synchronous = EXTRA")
            _use_write_ahead_log(connection)
        else:
            connection.execute(f"PRAGMA {name} = {value}")
    for name, _, expected in _PRAGMAS:
        (got,) = connection.execute(f"PRAGMA {name}").fetchone()
        if got != expected:
            raise UserFacingError(
                "coordinator.storage_unsafe",
                f"SQLite has to have {name} = {expected} here, and keeps {got}",
                "Put the database on a local file system that supports write-ahead logging.",
            )


def _use_write_ahead_log(connection: sqlite3.Connection) -> None:
    """Change the journal of a new file; SQLite refuses one of two that do so at once, without waiting."""
    end = time.monotonic() + BUSY_MILLISECONDS / 1000
    while True:
        try:
            connection.execute("PRAGMA journal_mode = WAL")
            return
        except sqlite3.OperationalError as error:
            if error.sqlite_errorcode != sqlite3.SQLITE_BUSY or time.monotonic() > end:
                raise
        time.sleep(0.01)
