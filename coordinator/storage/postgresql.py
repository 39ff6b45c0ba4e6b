# SPDX-License-Identifier: Apache-2.0
"""PostgreSQL connections, which reject a server whose settings could lose committed transactions.

The connections keep no session state between transactions, because a connection pooler such as PgBouncer may
run each transaction in a different session.

This module also has the queries about PostgreSQL's streaming replication. Replication at a lower layer, such
as a managed service's replicated storage, cannot be detected here.

The advisory lock IDs are defined here too, with the queries that show which sessions are connected and hold
locks.
"""

import os
import secrets
import socket
from collections.abc import Iterator, Mapping, MutableSet
from contextlib import contextmanager, suppress
from datetime import datetime
from typing import Any, Final
from weakref import WeakSet

from sqlalchemy import Connection, Engine, create_engine, delete, event, func, insert, select
from sqlalchemy.engine import URL

from coordinator.storage.errors import StorageFailedError
from coordinator.storage.tables import papers
from quorumseal.frozen import Frozen
from quorumseal.system.libraries import missing_library_error

MAX_SILENCE_SECONDS: Final = 5
"""How long a write transaction can be idle before PostgreSQL terminates it."""
# If any of these settings is off, a power failure can lose committed transactions.
_MUST_BE_ON: Final = ("fsync", "full_page_writes", "synchronous_commit")
_APPLICATION: Final = "quorumseal"
_CONNECTION_OPTIONS: Final = {
    "application_name": _APPLICATION,
    "connect_timeout": MAX_SILENCE_SECONDS,
    "tcp_user_timeout": 1000 * MAX_SILENCE_SECONDS,  # Drops a connection that cannot send a query.
    "keepalives_idle": 2,  # Detects a dead server while a query is running.
    "keepalives_interval": 1,
    "keepalives_count": 3,
}
WRITE_TIMEOUTS: Final = {
    "lock_timeout": 3,  # A statement can wait twice and still finish within GIVE_UP_SECONDS.
    "idle_in_transaction_session_timeout": MAX_SILENCE_SECONDS,
    "tcp_user_timeout": MAX_SILENCE_SECONDS,
}
"""Timeouts for write transactions, in seconds, which keep a frozen client from blocking other clients."""
_IS_SYNCHRONOUS: Final = """
    SELECT current_setting('synchronous_standby_names') <> ''
    AND current_setting('synchronous_commit') NOT IN ('off', 'local')"""
_COUNT_REPLICAS: Final = f"""
    SELECT count(*) FROM pg_stat_replication
    WHERE sync_state IS DISTINCT FROM 'async' OR NOT ({_IS_SYNCHRONOUS})"""  # noqa: S608 - constants
WRITER_LOCK: Final = int.from_bytes(b"writer")
"""The lock that the active coordinator holds in a long-lived transaction (see ``writer_lock``)."""
FOLLOWER_LOCK: Final = int.from_bytes(b"follows")
"""The lock that a standby holds while it reads the log tip."""
WRITE_MUTEX: Final = int.from_bytes(b"quorums")
"""The lock that serializes write transactions."""
PROGRAM_NAME: Final = "quorumseal on "
"""The prefix of a coordinator's ``application_name`` in PostgreSQL. The host name follows it."""


class PostgresConnections:
    """Creates PostgreSQL connection pools, and tracks their connections so that all can be aborted."""

    def __init__(self, url: URL) -> None:
        self._url = url
        self._open: MutableSet[Any] = WeakSet()

    def engine(self, settings: Mapping[str, int], **pool: Any) -> Engine:
        """Create a connection pool. ``settings`` maps each per-transaction timeout to a value in seconds."""
        options = {key: value for key, value in _CONNECTION_OPTIONS.items() if key not in self._url.query}
        unprepared = {"prepare_threshold": None}  # A prepared statement belongs to one session.
        try:
            engine = create_engine(self._url, connect_args=options | unprepared, hide_parameters=True, **pool)
        except ImportError:
            raise missing_library_error("A PostgreSQL database", "psycopg[binary]") from None

        @event.listens_for(engine, "connect")
        def on_connect(connection: Any, _: object) -> None:
            self._open.add(connection)
            with closed_on_error(connection), connection.cursor() as cursor:
                _require_durable(cursor)
                connection.rollback()

        @event.listens_for(engine, "begin")
        def on_begin(connection: Connection) -> None:
            if settings:
                timeouts = (f"SET LOCAL {name} = {1000 * seconds}" for name, seconds in settings.items())
                # A warning is the only sign that a commit's wait for the replica was canceled.
                connection.exec_driver_sql("; ".join([*timeouts, "SET LOCAL client_min_messages = warning"]))

        return engine

    def abort_all(self) -> None:
        """Shut down every connection's socket, so that threads blocked on the database get an error."""
        for connection in list(self._open):
            with suppress(Exception), socket.socket(fileno=os.dup(connection.fileno())) as raw_socket:
                raw_socket.shutdown(socket.SHUT_RDWR)


def _require_durable(cursor: Any) -> None:
    for name in _MUST_BE_ON:
        if cursor.execute(f"SHOW {name}").fetchone() == ("off",):
            raise StorageFailedError(
                "coordinator.storage_unsafe",
                f"PostgreSQL has {name} = off, so it could lose committed transactions",
                f"Set {name} = on in postgresql.conf, or for the coordinator's database user.",
            )


@contextmanager
def closed_on_error(connection: Any) -> Iterator[None]:
    """Close the connection if the block raises an exception."""
    try:
        yield
    except BaseException:
        connection.close()
        raise


def is_synchronous(connection: Connection) -> bool:
    """Return whether the database waits for a replica to receive each commit before it reports success."""
    if connection.dialect.name != "postgresql":
        return False
    return bool(connection.exec_driver_sql(_IS_SYNCHRONOUS).scalar())


def count_replicas(connection: Connection) -> int:
    """Return the number of connected replicas. With synchronous replication, asynchronous ones are excluded.

    A user without ``pg_read_all_stats`` cannot see a replica's state. In that case, every replica is counted.
    """
    if connection.dialect.name != "postgresql":
        return 0
    return int(connection.exec_driver_sql(_COUNT_REPLICAS).scalar_one())


def force_replication(connection: Connection) -> None:
    """Make this transaction's commit wait until everything that it has read is replicated.

    PostgreSQL can expose a commit that no replica has, for example after it terminated the session that was
    waiting for the replica. Only a transaction that writes data waits for the replica, so this function
    inserts and deletes a row. Because replication preserves order, all earlier commits are then replicated
    too.
    """
    if connection.dialect.name == "postgresql":
        probe = {"kind": "replication probe", "name": secrets.token_hex(16)}
        connection.execute(insert(papers), {**probe, "data": b""})
        connection.execute(delete(papers).filter_by(**probe))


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
_END_SILENT_TRANSACTIONS: Final = f"""
    SELECT pg_terminate_backend(pid) FROM pg_stat_activity
    WHERE datname = current_database() AND usename = current_user AND xact_start IS NOT NULL
    AND wait_event IN ('ClientRead', 'ClientWrite')
    AND state_change < clock_timestamp() - interval '{MAX_SILENCE_SECONDS} s'"""  # noqa: S608 - constants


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


def has_other_coordinator(connection: Connection) -> bool:
    """Return whether another coordinator is connected that has the log key and a correct clock."""
    return connection.exec_driver_sql(_OTHERS).first() is not None


def end_silent_writer(connection: Connection) -> None:
    """Terminate a session that froze during a write transaction, if PostgreSQL's timeouts missed it.

    PostgreSQL's idle timeout applies only between statements. It does not apply during or after a pipeline,
    which the driver uses to insert several rows.
    """
    connection.exec_driver_sql(f"{_END_SILENT_TRANSACTIONS} AND {_holds(WRITE_MUTEX)}")


def end_abandoned_reads(connection: Connection) -> None:
    """Terminate the transactions that a lost coordinator left open. No coordinator may be running.

    If a coordinator's server disappears during a read, PostgreSQL can take hours to notice. Until then, the
    read blocks every change to the tables that it used. Other programs' sessions are never terminated, and
    neither is the idle session in which a migration holds the writer lock.
    """
    is_abandoned = f"application_name = '{_APPLICATION}' AND NOT {_holds(WRITER_LOCK)}"
    connection.exec_driver_sql(f"{_END_SILENT_TRANSACTIONS} AND {is_abandoned}")


def read_clock(connection: Connection) -> datetime:
    """Return the current time according to the database server."""
    now: datetime = connection.execute(select(func.clock_timestamp())).scalar_one()
    return now
