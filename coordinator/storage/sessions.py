# SPDX-License-Identifier: Apache-2.0
"""Sessions of a PostgreSQL database: which coordinator writes, and which session has locked the log."""

from datetime import datetime
from typing import Final

from sqlalchemy import Connection, func, select

from coordinator.storage.postgresql import MAX_SILENCE_SECONDS
from quorumseal.frozen import Frozen

WRITER_LOCK: Final = int.from_bytes(b"writer")
"""Held by the one coordinator that writes, in a transaction that stays open (see ``writer_session``)."""
SERVING_LOCK: Final = int.from_bytes(b"serving")
"""Added in that transaction once the coordinator has loaded the log and serves.  ``doctor`` looks for it."""
FOLLOWER_LOCK: Final = int.from_bytes(b"follows")
"""Held by a standby's transaction that reads the head of the log."""
TURN_LOCK: Final = int.from_bytes(b"quorums")
"""Held by each transaction that writes."""
PROGRAM_NAME: Final = "quorumseal on "
"""A coordinator's name in PostgreSQL; its machine follows."""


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
    WHERE datname = current_database() AND usename = current_user AND {_holds(TURN_LOCK)}
    AND wait_event IN ('ClientRead', 'ClientWrite')
    AND state_change < clock_timestamp() - interval '{MAX_SILENCE_SECONDS} s'"""  # noqa: S608 - constants
_LOCK_HOLDER: Final = f"""
    SELECT pid, application_name, xact_start FROM pg_locks JOIN pg_stat_activity USING (pid)
    WHERE datname = current_database() AND granted AND mode <> 'AccessShareLock'
    AND (relation = 'head'::regclass OR objid = {TURN_LOCK & 0xFFFFFFFF}::oid)
    ORDER BY xact_start LIMIT 1"""  # noqa: S608 - constants


class RunningCoordinator(Frozen, kw_only=False):
    """A coordinator that is connected to a database."""

    machine: str
    writes: bool


def read_coordinators(connection: Connection) -> list[RunningCoordinator]:
    return [RunningCoordinator(*row) for row in connection.exec_driver_sql(_COORDINATORS)]


def is_lock_held(connection: Connection, lock: int) -> bool:
    """Return whether any session holds this advisory lock, without trying to take it."""
    holders = f"SELECT FROM pg_stat_activity WHERE datname = current_database() AND {_holds(lock)}"
    return connection.exec_driver_sql(holders).first() is not None


def has_serving_coordinator(connection: Connection) -> bool:
    return is_lock_held(connection, SERVING_LOCK)


def has_other_coordinator(connection: Connection) -> bool:
    """Whether another coordinator is connected that is fit to write."""
    return connection.exec_driver_sql(_OTHERS).first() is not None


def end_silent_writer(connection: Connection) -> None:
    """End the session of a writer that froze where PostgreSQL's own timeouts do not run.

    They run only between two statements, and not in or after a pipeline, which inserts several rows.
    """
    connection.exec_driver_sql(_END_SILENT_WRITER)


class LockHolder(Frozen, kw_only=False):
    """A session that has locked the head of the log."""

    pid: int
    program: str
    since: datetime

    def __str__(self) -> str:
        program = self.program or "a program without a name"
        return f"session {self.pid} ({program}) has locked the log since {self.since:%H:%M:%S %Z}"


def read_lock_holder(connection: Connection) -> LockHolder | None:
    row = connection.exec_driver_sql(_LOCK_HOLDER).first()
    return None if row is None else LockHolder(*row)


def read_clock(connection: Connection) -> datetime:
    now: datetime = connection.execute(select(func.clock_timestamp())).scalar_one()
    return now
