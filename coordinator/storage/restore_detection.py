# SPDX-License-Identifier: Apache-2.0
"""Detects that a database was restored or moved, by comparing its current location with a stored location.

The location of an SQLite database is its inode. The location of a PostgreSQL database is
``HOST/SYSTEM/DATABASE/TABLE/TIMELINE``. The configured host is included because a managed service restores a
backup to a new endpoint. The OID of the ``identity`` table is included because restoring a dump into the same
database recreates the tables, whereas neither a migration nor ``VACUUM FULL`` changes the OID. PostgreSQL
starts a new timeline after both a point-in-time recovery and a failover, so the location alone cannot
distinguish those two events.
"""

import os
from pathlib import Path
from typing import Final

from sqlalchemy import Connection, delete, select, text, update
from sqlalchemy.exc import DBAPIError

from coordinator.storage.errors import CannotWriteError
from coordinator.storage.tables import identity, papers

ANSWERED: Final = "witness that has answered"
EXCUSED: Final = "witness that is not awaited"
"""The key-value kinds that track the wait for witnesses after a restore. They are deleted when it ends."""

_SERVER: Final = text(
    "SELECT system_identifier, (SELECT oid FROM pg_database WHERE datname = current_database()), "
    "CAST(CAST('identity' AS regclass) AS oid), pg_is_in_recovery() FROM pg_control_system()"
)
_TIMELINE: Final = text("SELECT substr(pg_walfile_name(pg_current_wal_lsn()), 1, 8)")
_UNSUPPORTED_CODES: Final = ("0A000", "42501", "42883", "55000")
"""The SQLSTATE codes of a function that is unsupported, forbidden, missing, or disabled by a setting."""


def has_moved(connection: Connection) -> bool:
    """Return whether the database's current location differs from the location stored in it."""
    stored_location = connection.scalar(select(identity.c.location))
    return bool(stored_location != read_location(connection))


def remember_location(connection: Connection) -> None:
    """Store the current location, which declares that this database is not missing any log entries."""
    _store_location(connection, read_location(connection))


def forget_location(connection: Connection) -> None:
    """Clear the stored location, so that coordinators treat the database as a copy under any file name."""
    _store_location(connection, "")


def remember_promotion(connection: Connection, before: str) -> None:
    """Accept a failover: update the stored location if it is ``before`` and only the timeline has changed."""
    location = read_location(connection)
    is_same_except_timeline = location.rpartition("/")[0] == before.rpartition("/")[0]
    if is_same_except_timeline:
        connection.execute(update(identity).where(identity.c.location == before).values(location=location))


def _store_location(connection: Connection, location: str) -> None:
    connection.execute(update(identity).values(location=location))
    connection.execute(delete(papers).where(papers.c.kind.in_((ANSWERED, EXCUSED))))


def read_location(connection: Connection) -> str:
    """Return the database's current location. Raise ``CannotWriteError`` for a read-only replica."""
    url = connection.engine.url
    if connection.dialect.name != "postgresql":
        return f"inode {Path(str(url.database)).stat().st_ino}"

    system, database, table, is_replica = connection.execute(_SERVER).one()
    if is_replica:
        next_step = "Wait for the failover to finish, or connect to the primary."
        raise CannotWriteError("it is a read-only replica", next_step)

    host = url.query.get("host") or url.host or os.environ.get("PGHOST", "")
    timeline = find_timeline(connection) or ""
    return f"{host}/{system}/{database}/{table}/{timeline}"


def find_timeline(connection: Connection) -> str | None:
    """Return PostgreSQL's timeline ID, or None if the server hides it, as some managed services do."""
    try:
        with connection.begin_nested():
            return str(connection.scalar(_TIMELINE))
    except DBAPIError as error:
        if getattr(error.orig, "sqlstate", None) not in _UNSUPPORTED_CODES:
            raise
        return None
