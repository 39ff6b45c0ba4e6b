# SPDX-License-Identifier: Apache-2.0
"""SQLite connections, which fail if the settings that make commits durable cannot be enabled."""

import fcntl
import os
import sqlite3
import time
from pathlib import Path
from typing import Final

from sqlalchemy import URL, Connection, Engine, create_engine, event

from coordinator.storage.postgresql import closed_on_error
from coordinator.storage.private_files import open_private_file
from quorumseal.errors import UserFacingError
from quorumseal.system.files import on_os_error

BUSY_MILLISECONDS: Final = 10_000
# Each row has a pragma's name, the value to set, and the value that SQLite must report afterward.
_PRAGMAS: Final = (
    ("journal_mode", "WAL", "wal"),
    ("synchronous", "FULL", 2),
    ("fullfsync", "ON", 1),
    ("checkpoint_fullfsync", "ON", 1),
    ("busy_timeout", str(BUSY_MILLISECONDS), BUSY_MILLISECONDS),
    ("trusted_schema", "OFF", 0),
)


def sqlite_engine(url: URL, *, connections: int, query_only: bool) -> Engine:
    """Create a connection pool. If ``query_only`` is true, its connections cannot write."""
    engine = create_engine(url, pool_size=connections, max_overflow=0, hide_parameters=True)

    @event.listens_for(engine, "connect")
    def on_connect(connection: sqlite3.Connection, _: object) -> None:
        connection.isolation_level = None  # Disable implicit transactions, because on_begin starts them.
        with closed_on_error(connection):
            _set_pragmas(connection)
        if query_only:
            connection.execute("PRAGMA query_only = ON")

    @event.listens_for(engine, "begin")
    def on_begin(connection: Connection) -> None:
        connection.exec_driver_sql("BEGIN" if query_only else "BEGIN IMMEDIATE")

    return engine


def lock_file(database: Path) -> int:
    """Take the exclusive lock for an SQLite database, and return the descriptor that holds the lock.

    The lock is on a separate file, because closing any descriptor for the database file would release
    SQLite's own locks.
    """
    real_path = database.resolve()
    with on_os_error(f"cannot write to {real_path.parent}", "Check the permissions of that directory."):
        descriptor = open_private_file(real_path.with_name(f"{real_path.name}.lock"))

    try:
        fcntl.flock(descriptor, fcntl.LOCK_EX | fcntl.LOCK_NB)
    except OSError:
        os.close(descriptor)
        raise UserFacingError(
            "coordinator.running",
            f"a coordinator is already running on {database}",
            "Stop the running coordinator first. To run a standby, you need PostgreSQL.",
        ) from None
    return descriptor


def _set_pragmas(connection: sqlite3.Connection) -> None:
    for name, value, _ in _PRAGMAS:
        if name == "journal_mode":
            # A new file starts with a rollback journal. EXTRA also syncs the journal's directory.
            connection.execute("PRAGMA synchronous = EXTRA")
            _use_write_ahead_log(connection)
        else:
            connection.execute(f"PRAGMA {name} = {value}")

    for name, _, expected in _PRAGMAS:
        (actual,) = connection.execute(f"PRAGMA {name}").fetchone()
        if actual != expected:
            raise UserFacingError(
                "coordinator.storage_unsafe",
                f"SQLite must use {name} = {expected}, but the value is still {actual}",
                "Put the database on a local file system that supports write-ahead logging.",
            )


def _use_write_ahead_log(connection: sqlite3.Connection) -> None:
    """Switch to WAL mode, with retries: if two connections switch at once, SQLite fails one immediately."""
    deadline = time.monotonic() + BUSY_MILLISECONDS / 1000
    while True:
        try:
            connection.execute("PRAGMA journal_mode = WAL")
            return
        except sqlite3.OperationalError as error:
            is_busy = error.sqlite_errorcode == sqlite3.SQLITE_BUSY
            if not is_busy or time.monotonic() > deadline:
                raise
        time.sleep(0.01)
