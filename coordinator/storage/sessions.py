# SPDX-License-Identifier: Apache-2.0
"""PostgreSQL advisory lock IDs, and queries that show which sessions are connected and hold locks."""

from datetime import datetime
from typing import Final

from sqlalchemy import Connection, func, select

from coordinator.storage.postgresql import MAX_SILENCE_SECONDS
from quorumseal.frozen import Frozen

WRITER_LOCK: Final = int.from_bytes(b"writer")
"""The lock that the active coordinator holds in a long-lived transaction (see ``writer_lock``)."""
SERVING_LOCK: Final = int.from_bytes(b"serving")
"""The lock that the active coordinator adds once it has loaded the log. The doctor command checks for it."""
FOLLOWER_LOCK: Final = int.from_bytes(b"follows")
"""The lock that a standby holds while it reads the log head."""
WRITE_MUTEX: Final = int.from_bytes(b"quorums")
"""The lock that serializes write transactions."""
PROGRAM_NAME: Final = "quorumseal on "
"""The prefix of a coordinator's ``application_name`` in PostgreSQL. The host name follows it."""


def _holds(lock: int) -> str:
    """Return the SQL condition that a row of ``pg_stat_activity`` holds this advisory lock."""
    return f"""EXISTS (
        SELECT FROM pg_locks WHERE pg_locks.pid = pg_stat_activity.pid AND locktype = 'advisory' AND granted
        AND (classid, objid) = ({lock >> 32}::oid, {lock & 0xFFFFFFFF}::oid))"""


_COORDINATORS: Final = f"""
    SELECT substr(application_name, {len(PROGRAM_NAME) + 1}), {_holds(WRITER_LOCK)}
    FROM pg_stat_activity WHERE datname = current_database()
    AND starts_with(application_name, '{PROGRAM_NAME}')
    ORDER BY backend_start"""  # noqa: S608 - constants
_OTHERS: Final = f"""
    SELECT FROM pg_stat_activity WHERE datname = current_database() AND pid <> pg_backend_pid()
    AND starts_with(application_name, '{PROGRAM_NAME}')"""
_END_SILENT_WRITER: Final = f"""
    SELECT pg_terminate_backend(pid) FROM pg_stat_activity
    WHERE datname = current_database() AND usename = current_user AND {_holds(WRITE_MUTEX)}
    AND wait_event IN ('ClientRead', 'ClientWrite')
    AND state_change < clock_timestamp() - interval '{MAX_SILENCE_SECONDS} s'"""  # noqa: S608 - constants
_LOCK_HOLDER: Final = f"""
    SELECT pid, application_name, xact_start FROM pg_locks JOIN pg_stat_activity USING (pid)
    WHERE datname = current_database() AND granted AND mode <> 'AccessShareLock'
    AND (relation = 'head'::regclass OR objid = {WRITE_MUTEX & 0xFFFFFFFF}::oid)
    ORDER BY xact_start LIMIT 1"""  # noqa: S608 - constants


class RunningCoordinator(Frozen, kw_only=False):
    """A coordinator that is connected to a database."""

    machine: str
    writes: bool


def read_coordinators(connection: Connection) -> list[RunningCoordinator]:
    """Return the healthy coordinators that are connected to the database, oldest connection first."""
    return [RunningCoordinator(*row) for row in connection.exec_driver_sql(_COORDINATORS)]


def is_lock_held(connection: Connection, lock: int) -> bool:
    """Return whether any session holds this advisory lock, without trying to take it."""
    holders = f"SELECT FROM pg_stat_activity WHERE datname = current_database() AND {_holds(lock)}"
    return connection.exec_driver_sql(holders).first() is not None


def has_serving_coordinator(connection: Connection) -> bool:
    """Return whether some coordinator has loaded the log and is active."""
    return is_lock_held(connection, SERVING_LOCK)


def has_other_coordinator(connection: Connection) -> bool:
    """Return whether another coordinator is connected that has the log key and a correct clock."""
    return connection.exec_driver_sql(_OTHERS).first() is not None


def end_silent_writer(connection: Connection) -> None:
    """Terminate a session that froze during a write transaction, if PostgreSQL's timeouts missed it.

    PostgreSQL's idle timeout applies only between statements. It does not apply during or after a pipeline,
    which the driver uses to insert several rows.
    """
    connection.exec_driver_sql(_END_SILENT_WRITER)


class LockHolder(Frozen, kw_only=False):
    """A PostgreSQL session that holds a lock on the log head."""

    pid: int
    program: str
    since: datetime

    def __str__(self) -> str:
        program = self.program or "an unnamed program"
        return f"session {self.pid} ({program}) has locked the log since {self.since:%H:%M:%S %Z}"


def read_lock_holder(connection: Connection) -> LockHolder | None:
    """Return the session with the oldest transaction that blocks writes to the log, or None."""
    row = connection.exec_driver_sql(_LOCK_HOLDER).first()
    return None if row is None else LockHolder(*row)


def read_clock(connection: Connection) -> datetime:
    """Return the current time according to the database server."""
    now: datetime = connection.execute(select(func.clock_timestamp())).scalar_one()
    return now
