# SPDX-License-Identifier: Apache-2.0
"""PostgreSQL connections, which reject a server whose settings could lose committed transactions.

This module keeps no session state between transactions, because a connection pooler such as PgBouncer may run
each transaction in a different session.
"""

import os
import socket
from collections.abc import Iterator, Mapping, MutableSet
from contextlib import contextmanager, suppress
from typing import Any, Final
from weakref import WeakSet

from sqlalchemy import Connection, Engine, create_engine, event
from sqlalchemy.engine import URL

from coordinator.storage.errors import StorageFailedError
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
