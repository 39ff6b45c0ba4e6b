# SPDX-License-Identifier: Apache-2.0
"""The right to write the log, which one coordinator has at a time.

On PostgreSQL, each coordinator keeps one transaction open, and the writer holds an advisory lock in it.  A
transaction is the one thing that a connection pooler never shares, so the lock also works with transaction
pooling.  PostgreSQL frees the lock as soon as the process dies, or when it has been silent for too long.  The
open transaction reads no table of the log and writes nothing, so it does not hold back ``VACUUM``.

The log is written over a second connection.  Each transaction there first checks that the lock is still held
on the same server (fencing), so a coordinator that has lost the lock cannot write, whatever it believes.

A former primary can stay up after a failover, together with the lock on it.  With synchronous replication it
can no longer commit a write, so the writer must commit one every few seconds (a heartbeat) to keep its role.
If the former primary still has a replica, heartbeats succeed.  A separate thread therefore opens a new
connection every few seconds, which reaches the current primary, and looks for the lock there.
"""

import math
import os
import secrets
import socket
from collections.abc import Iterator
from contextlib import AbstractContextManager, contextmanager
from pathlib import Path
from typing import Any, Final

from sqlalchemy import Connection, NullPool, event, func, select

from coordinator.process.clock import LogClock, elapsed_clock
from coordinator.process.threads import Worker
from coordinator.storage.engines import Engines
from coordinator.storage.errors import CannotWriteError, StandbyError
from coordinator.storage.postgresql import WRITE_TIMEOUTS
from coordinator.storage.replication import force_replication, is_synchronous
from coordinator.storage.sessions import (
    FOLLOWER_LOCK,
    PROGRAM_NAME,
    SERVING_LOCK,
    TURN_LOCK,
    WRITER_LOCK,
    end_silent_writer,
    has_other_coordinator,
    is_lock_held,
    read_clock,
)
from coordinator.storage.sqlite import lock_file

GIVE_UP_SECONDS: Final = 8
"""A writer that gets no answer for so long stops serving: callers then ask the next coordinator."""
_LOCK_TIMEOUTS: Final = dict.fromkeys(
    ("idle_in_transaction_session_timeout", "tcp_user_timeout"), GIVE_UP_SECONDS
)
"""The writer counts from its last query and PostgreSQL from the answer, so the writer gives up first."""
_RENEW_SECONDS: Final = 1.0
_HEARTBEAT_SECONDS: Final = 2.0
_PROBE_SECONDS: Final = 4.0


class SqliteWriterLock:
    """On SQLite: the first process has the right until it ends, and a second one is refused."""

    def __init__(self, engines: Engines, file: Path) -> None:
        self._engines, self._file = engines, file
        self._lock: int | None = None

    @property
    def is_writer(self) -> bool:
        return self._lock is not None

    def try_lock(self, *, has_key: bool) -> bool:  # noqa: ARG002 - nobody stands by
        if self._lock is None:
            self._lock = lock_file(self._file)
        return True

    def begin(self) -> AbstractContextManager[Connection]:
        return self._engines.writing()

    def begin_as_standby(self) -> AbstractContextManager[Connection]:
        """Nobody stands by, because ``try_lock`` succeeds or raises."""
        return self._engines.writing()

    def announce_serving(self) -> None:
        """No other coordinator could ask."""

    def compare_with_others(self, *, has_key: bool) -> None:
        """A file has no clock of its own, and nobody stands by."""

    def give_way(self) -> None:
        """Nobody stands by."""

    def close(self) -> None:
        if self._lock is not None:
            os.close(self._lock)
        self._lock = None


class PostgresWriterLock:
    """On PostgreSQL: the writer's lock, and the connection for the writer's transactions.

    One thread uses it, at least once a second, because PostgreSQL ends a silent transaction.
    """

    def __init__(self, engines: Engines, clock: LogClock) -> None:
        self._engines, self._clock = engines, clock
        self._lock_engine = engines.connections.engine(
            _LOCK_TIMEOUTS, poolclass=NullPool, isolation_level="READ COMMITTED"
        )
        self._work_engine = engines.connections.engine(WRITE_TIMEOUTS, pool_size=1, max_overflow=0)
        self._lock_connection: Connection | None = None
        self._token: int | None = None
        """A random advisory lock that is held together with the writer's lock, and identifies its holder."""
        self._missing_token: int | None = None
        """The last token that the probe did not find on the current primary."""
        self._renewed_at = elapsed_clock()
        self._heartbeat_at = -math.inf
        self._expires_at = math.inf
        """When the writer loses its role unless another heartbeat is replicated."""
        self._watchdog = Worker("watchdog of the database", self._cut_if_silent)
        self._probe = Worker("probe for the current primary", self._probe_primary)
        self._warnings: list[str] = []
        event.listen(self._work_engine, "connect", self._listen_for_warnings)
        event.listen(self._work_engine, "before_cursor_execute", self._renew_if_due)

    @property
    def is_writer(self) -> bool:
        """Once it is False, another coordinator may have written."""
        has_lock = self._token not in (None, self._missing_token)
        return has_lock and not self._is_silent() and elapsed_clock() < self._expires_at

    def try_lock(self, *, has_key: bool) -> bool:
        """Become the writer, unless another coordinator writes, or stands by and is fitter."""
        if not self._watchdog.is_alive:
            self._watchdog.start()
            self._probe.start()
        with self._engines.translating_errors():
            if self._lock_connection is None or self._token is not None:
                self.give_way()
                self._work_engine.dispose()  # Its connection may lead to a former primary.
                self._renewed_at = elapsed_clock()
                self._lock_connection = self._lock_engine.connect()
            with self._renewing() as connection:
                if not self._is_less_fit(connection, has_key=has_key):
                    end_silent_writer(connection)
                    if connection.scalar(select(func.pg_try_advisory_xact_lock(WRITER_LOCK))):
                        token = secrets.randbits(63)
                        connection.execute(select(func.pg_advisory_xact_lock(token)))
                        self._heartbeat_at, self._expires_at = -math.inf, math.inf
                        # The first transaction then checks the lock on the current primary.
                        self._work_engine.dispose()
                        self._token = token
        return self._token is not None

    @contextmanager
    def begin(self) -> Iterator[Connection]:
        """Begin a transaction of the writer, or raise ``StandbyError`` if the lock is lost."""
        if not self.is_writer:
            raise StandbyError
        with self._working() as connection:
            # The check follows the wait for the turn, so no successor can write between it and the commit.
            fence = select(func.pg_try_advisory_xact_lock(self._token))
            if connection.scalar(fence.select_from(func.pg_advisory_xact_lock(TURN_LOCK))) is not False:
                self.give_way()
                raise StandbyError
            yield connection
            now = elapsed_clock()
            if now - self._heartbeat_at < _HEARTBEAT_SECONDS:
                return
            # Without synchronous replication, a write would prove nothing, so an idle database stays idle.
            if synchronous := is_synchronous(connection):
                # If replication has just become synchronous, even the first heartbeat may fail.
                self._expires_at = min(self._expires_at, now + GIVE_UP_SECONDS)
                force_replication(connection)
        self._heartbeat_at, self._expires_at = now, (now + GIVE_UP_SECONDS if synchronous else math.inf)

    @contextmanager
    def begin_as_standby(self) -> Iterator[Connection]:
        with self._working() as connection:
            # A commit that waits for a missing replica outlives its client.  Without this lock, a standby
            # would add another such session every few seconds, until the server accepts no more connections.
            connection.execute(select(func.pg_advisory_xact_lock(FOLLOWER_LOCK)))
            yield connection

    def announce_serving(self) -> None:
        with self._engines.translating_errors(), self._renewing() as connection:
            connection.execute(select(func.pg_advisory_xact_lock_shared(SERVING_LOCK)))

    def compare_with_others(self, *, has_key: bool) -> None:
        """Give way to a standby that is fitter."""
        with self._engines.translating_errors(), self._renewing() as connection:
            is_worse = self._is_less_fit(connection, has_key=has_key)
        if is_worse:
            self.give_way()

    def give_way(self) -> None:
        connection, self._lock_connection, self._token = self._lock_connection, None, None
        if connection is not None:
            connection.invalidate()  # Unlike a rollback, this neither fails nor waits if the server is gone.
            connection.close()

    def close(self) -> None:
        self.give_way()
        self._work_engine.dispose()
        self._probe.close(seconds=_RENEW_SECONDS)  # It may be waiting for a server that does not answer.
        self._watchdog.close()

    @contextmanager
    def _working(self) -> Iterator[Connection]:
        """Run one transaction on the second connection, and fail unless its commit was fully confirmed."""
        with self._work_engine.begin() as connection:
            yield connection
            self._warnings.clear()
        # If someone cancels a commit's wait for the replica, PostgreSQL only warns, and reports success.
        if self._warnings:
            raise CannotWriteError(self._warnings[0], "Check that a synchronous replica is connected.")

    def _listen_for_warnings(self, driver_connection: Any, _: object) -> None:
        def record(notice: Any) -> None:
            if notice.severity_nonlocalized == "WARNING":
                self._warnings.append(notice.message_primary)

        driver_connection.add_notice_handler(record)

    @contextmanager
    def _renewing(self) -> Iterator[Connection]:
        """Use the open transaction, which keeps it alive.  Any error ends it, and with it the lock."""
        if (connection := self._lock_connection) is None:
            raise StandbyError
        asked_at = elapsed_clock()
        try:
            # Otherwise, PostgreSQL would keep showing the sessions as they were when the transaction began.
            connection.execute(select(func.pg_stat_clear_snapshot()))
            yield connection
        except BaseException:
            self.give_way()
            raise
        self._renewed_at = asked_at

    def _renew_if_due(self, *_: object) -> None:
        """Keep the lock during a long transaction, for as long as its statements make progress."""
        if self._lock_connection is not None and elapsed_clock() - self._renewed_at > _RENEW_SECONDS:
            with self._renewing():
                pass

    def _is_less_fit(self, connection: Connection, *, has_key: bool) -> bool:
        """Whether another coordinator is fit and this one is not: it lacks the log's key, or a right clock.

        A coordinator names itself to PostgreSQL while it is fit, so that the others know.
        """
        self._clock.compare_with_database(lambda: read_clock(connection))
        is_fit = has_key and self._clock.is_near_database
        if connection.info.get(PROGRAM_NAME, False) != is_fit:
            name = f"{PROGRAM_NAME}{socket.gethostname()}"[:63] if is_fit else ""
            connection.execute(select(func.set_config("application_name", name, True)))
            connection.info[PROGRAM_NAME] = is_fit
        return not is_fit and has_other_coordinator(connection)

    def _probe_primary(self) -> float:
        """Give up the writer's role if a new connection reaches a server that does not have the lock.

        Connecting can take longer than the lock lasts, for example if a DNS server is down, so the thread
        that renews the lock must not do this.  A failure to connect proves nothing, and changes nothing.
        """
        if (token := self._token) is not None:
            with self._engines.translating_errors(), self._lock_engine.connect() as connection:
                if not is_lock_held(connection, token):
                    self._missing_token = token
        return _PROBE_SECONDS

    def _is_silent(self) -> bool:
        return elapsed_clock() - self._renewed_at > GIVE_UP_SECONDS

    def _cut_if_silent(self) -> float:
        """No thread waits for ever for a database that has frozen."""
        if self._is_silent():
            self._engines.connections.cut()
        return 0.5


def open_session(engines: Engines, clock: LogClock) -> SqliteWriterLock | PostgresWriterLock:
    return (
        PostgresWriterLock(engines, clock)
        if engines.file is None
        else SqliteWriterLock(engines, engines.file)
    )
