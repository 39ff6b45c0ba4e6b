# SPDX-License-Identifier: Apache-2.0
"""PostgreSQL connections, which reject a server whose settings could lose committed transactions.

This module keeps no session state between transactions, because a connection pooler such as PgBouncer may run
each transaction in a different session.

This module also has the queries about PostgreSQL's streaming replication. Replication at a lower layer, such
as a managed service's replicated storage, cannot be detected here.
"""

import os
import secrets
import socket
from collections.abc import Iterator, Mapping, MutableSet
from contextlib import contextmanager, suppress
from typing import Any, Final
from weakref import WeakSet

from sqlalchemy import Connection, Engine, create_engine, delete, event, insert
from sqlalchemy.engine import URL

from coordinator.storage.errors import StorageFailedError
from coordinator.storage.tables import papers
from quorumseal.errors import UserFacingError

MAX_SILENCE_SECONDS: Final = 5
"""How long a write transaction can be idle before PostgreSQL terminates it."""
# If any of these settings is off, a power failure can lose committed transactions.
_MUST_BE_ON: Final = ("fsync", "full_page_writes", "synchronous_commit")
_NETWORK: Final = {
    "connect_timeout": MAX_SILENCE_SECONDS,
    "tcp_user_timeout": 1000 * MAX_SILENCE_SECONDS,  # Drops a connection that cannot deliver a query.
    "keepalives_idle": 2,  # Detects a dead server while a query is running.
    "keepalives_interval": 1,
    "keepalives_count": 3,
}
WRITE_TIMEOUTS: Final = {
    "lock_timeout": 3,  # A statement can wait twice and still finish within GIVE_UP_SECONDS.
    "idle_in_transaction_session_timeout": MAX_SILENCE_SECONDS,
    "tcp_user_timeout": MAX_SILENCE_SECONDS,
}
"""Timeouts for write transactions, in seconds. They keep a frozen client from blocking other clients."""
_IS_SYNCHRONOUS: Final = """
    SELECT current_setting('synchronous_standby_names') <> ''
    AND current_setting('synchronous_commit') NOT IN ('off', 'local')"""
_COUNT_REPLICAS: Final = f"""
    SELECT count(*) FROM pg_stat_replication
    WHERE sync_state IS DISTINCT FROM 'async' OR NOT ({_IS_SYNCHRONOUS})"""  # noqa: S608 - constants


class PostgresConnections:
    """Creates PostgreSQL connection pools, and tracks their connections so that all can be aborted."""

    def __init__(self, url: URL) -> None:
        self._url = url
        self._open: MutableSet[Any] = WeakSet()

    def engine(self, settings: Mapping[str, int], **pool: Any) -> Engine:
        """Create a connection pool. ``settings`` maps each per-transaction timeout to a value in seconds."""
        options = {key: value for key, value in _NETWORK.items() if key not in self._url.query}
        unprepared = {"prepare_threshold": None}  # A prepared statement belongs to one session.
        try:
            engine = create_engine(self._url, connect_args=options | unprepared, hide_parameters=True, **pool)
        except ImportError:
            raise UserFacingError(
                "usage.extra",
                "the PostgreSQL driver is not installed",
                "To install it, run this command in your Quorumseal source directory:",
                command="pipx install --force '.[agent,coordinator,postgresql]'",
            ) from None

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
        for connection in [*self._open]:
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
    return connection.dialect.name == "postgresql" and bool(
        connection.exec_driver_sql(_IS_SYNCHRONOUS).scalar()
    )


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
