# SPDX-License-Identifier: Apache-2.0
"""Connections to PostgreSQL: they refuse a server that could forget what it confirmed.

Nothing here outlasts a transaction, because a pooler may give each transaction a different session.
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
"""After this many seconds of silence, PostgreSQL ends a transaction that writes."""
# With one of these off, a server that loses power may lose what it confirmed.
_MUST_BE_ON: Final = ("fsync", "full_page_writes", "synchronous_commit")
_NETWORK: Final = {
    "connect_timeout": MAX_SILENCE_SECONDS,
    "tcp_user_timeout": 1000 * MAX_SILENCE_SECONDS,  # ends a connection that does not deliver queries
    "keepalives_idle": 2,  # notices a dead server while a query runs
    "keepalives_interval": 1,
    "keepalives_count": 3,
}
WRITE_TIMEOUTS: Final = {
    "lock_timeout": 3,  # a statement can wait twice, and still end before GIVE_UP_SECONDS
    "idle_in_transaction_session_timeout": MAX_SILENCE_SECONDS,
    "tcp_user_timeout": MAX_SILENCE_SECONDS,
}
"""Seconds, for transactions that write: a client that freezes in a transaction must not stop others."""


class PostgresConnections:
    """All connections of one process to a PostgreSQL database."""

    def __init__(self, url: URL) -> None:
        self._url = url
        self._open: MutableSet[Any] = WeakSet()

    def engine(self, settings: Mapping[str, int], **pool: Any) -> Engine:
        """Return a pool of connections; ``settings`` are those of each transaction, in seconds."""
        options = {key: value for key, value in _NETWORK.items() if key not in self._url.query}
        unprepared = {"prepare_threshold": None}  # A prepared statement belongs to one session.
        try:
            engine = create_engine(self._url, connect_args=options | unprepared, hide_parameters=True, **pool)
        except ImportError:
            raise UserFacingError(
                "usage.extra",
                "the driver for PostgreSQL is not installed",
                "Install it, in the checkout that you installed from:",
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

    def cut(self) -> None:
        """End every connection at once: a thread that waits for an answer gets an error instead."""
        for connection in [*self._open]:
            with suppress(Exception), socket.socket(fileno=os.dup(connection.fileno())) as line:
                line.shutdown(socket.SHUT_RDWR)


def _require_durable(cursor: Any) -> None:
    for name in _MUST_BE_ON:
        if cursor.execute(f"SHOW {name}").fetchone() == ("off",):
            raise StorageFailedError(
                "coordinator.storage_unsafe",
                f"PostgreSQL has {name} = off: it could forget what it confirmed",
                f"Set {name} = on in postgresql.conf, or for this user.",
            )


@contextmanager
def closed_on_error(connection: Any) -> Iterator[None]:
    try:
        yield
    except BaseException:
        connection.close()
        raise
