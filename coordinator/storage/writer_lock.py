# SPDX-License-Identifier: Apache-2.0
"""The writer lock, which ensures that only one coordinator at a time can append to the log.

On PostgreSQL, each coordinator keeps one transaction open, and the active coordinator holds an advisory lock
in that transaction. A connection pooler never shares a transaction between clients, so the lock also works
with transaction pooling. PostgreSQL releases the lock when the process dies, or when the transaction has been
idle for too long. The open transaction reads no log tables and writes nothing, so it does not delay
``VACUUM``.

The log is written over a second connection. Each transaction on that connection first checks that the lock is
still held on the same server (fencing). A coordinator that has lost the lock therefore cannot write, even if
it has not yet noticed the loss.

After a failover, the former primary can keep running, and the lock on it stays held. With synchronous
replication, that server can no longer commit writes, so the writer must commit a heartbeat write every few
seconds to remain active. However, heartbeats still succeed if the former primary still has a replica. A
separate thread therefore opens a new connection every few seconds, which reaches the current primary, and
checks that the lock is held there.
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
from coordinator.storage.postgresql import (
    FOLLOWER_LOCK,
    PROGRAM_NAME,
    WRITE_MUTEX,
    WRITE_TIMEOUTS,
    WRITER_LOCK,
    end_silent_writer,
    force_replication,
    has_other_coordinator,
    is_lock_held,
    is_synchronous,
    read_clock,
)
from coordinator.storage.sqlite import lock_file

GIVE_UP_SECONDS: Final = 8
"""How long the writer waits for the database before it stops serving, so that callers try a standby."""
_LOCK_TIMEOUTS: Final = dict.fromkeys(
    ("idle_in_transaction_session_timeout", "tcp_user_timeout"), GIVE_UP_SECONDS
)
"""The lock's timeouts. The writer gives up first: it counts from its query, and PostgreSQL from the reply."""
_RENEW_SECONDS: Final = 1.0
_HEARTBEAT_SECONDS: Final = 2.0
_PROBE_SECONDS: Final = 4.0


class SqliteWriterLock:
    """The writer lock for SQLite: a file lock that the first process holds until it exits.

    SQLite does not support standbys, so a second process gets an error. The methods mirror those of
    ``PostgresWriterLock``.
    """

    def __init__(self, engines: Engines, file: Path) -> None:
        self._engines = engines
        self._file = file
        self._lock: int | None = None

    @property
    def is_writer(self) -> bool:
        return self._lock is not None

    def try_lock(self, *, has_key: bool) -> bool:  # noqa: ARG002 - SQLite has no standbys
        if self._lock is None:
            self._lock = lock_file(self._file)
        return True

    def begin(self) -> AbstractContextManager[Connection]:
        return self._engines.writing()

    def begin_as_standby(self) -> AbstractContextManager[Connection]:
        """Begin a transaction. This is never needed, because ``try_lock`` either succeeds or raises."""
        return self._engines.writing()

    def yield_to_healthier_standby(self, *, has_key: bool) -> None:
        """Do nothing, because SQLite has no server clock to compare with and no standby to yield to."""

    def release(self) -> None:
        """Do nothing, because SQLite has no standby that could take over."""

    def close(self) -> None:
        if self._lock is not None:
            os.close(self._lock)
        self._lock = None


class PostgresWriterLock:
    """The writer lock for PostgreSQL, together with the connection for the writer's transactions.

    Only one thread may use this object. It must do so at least once per second, because PostgreSQL terminates
    idle transactions.
    """

    def __init__(self, engines: Engines, clock: LogClock) -> None:
        self._engines = engines
        self._clock = clock
        self._lock_engine = engines.connections.engine(
            _LOCK_TIMEOUTS, poolclass=NullPool, isolation_level="READ COMMITTED"
        )
        self._work_engine = engines.connections.engine(WRITE_TIMEOUTS, pool_size=1, max_overflow=0)

        self._lock_connection: Connection | None = None
        self._token: int | None = None
        """The ID of a random advisory lock that is held with the writer lock and identifies its holder."""
        self._missing_token: int | None = None
        """The last token that the probe did not find on the current primary."""

        self._renewed_at = elapsed_clock()
        self._heartbeat_at = -math.inf
        self._expires_at = math.inf
        """The time at which this coordinator stops being the writer, unless a new heartbeat is replicated."""

        self._watchdog = Worker("database watchdog", self._abort_if_unresponsive)
        self._probe = Worker("primary database probe", self._probe_primary)
        self._warnings: list[str] = []
        event.listen(self._work_engine, "connect", self._listen_for_warnings)
        event.listen(self._work_engine, "before_cursor_execute", self._renew_if_due)

    @property
    def is_writer(self) -> bool:
        """Whether this coordinator still holds the lock. If not, another coordinator may have written."""
        has_lock = self._token not in (None, self._missing_token)
        if not has_lock or self._is_silent():
            return False
        return elapsed_clock() < self._expires_at

    def try_lock(self, *, has_key: bool) -> bool:
        """Try to acquire the writer lock, and return whether this coordinator now holds it.

        A coordinator that lacks the log key (``has_key``) or has a wrong clock does not try while a healthy
        coordinator is connected.
        """
        if not self._watchdog.is_alive:
            self._watchdog.start()
            self._probe.start()

        with self._engines.translating_errors():
            if self._lock_connection is None or self._token is not None:
                self.release()
                self._work_engine.dispose()  # The pooled connection may point to a former primary.
                self._renewed_at = elapsed_clock()
                self._lock_connection = self._lock_engine.connect()

            with self._renewing() as connection:
                if not self._should_yield(connection, has_key=has_key):
                    end_silent_writer(connection)
                    self._acquire_if_free(connection)
        return self._token is not None

    def _acquire_if_free(self, connection: Connection) -> None:
        """Take the writer lock together with a new token, unless another session holds the lock."""
        is_acquired = connection.scalar(select(func.pg_try_advisory_xact_lock(WRITER_LOCK)))
        if not is_acquired:
            return

        token = secrets.randbits(63)
        connection.execute(select(func.pg_advisory_xact_lock(token)))
        self._heartbeat_at = -math.inf
        self._expires_at = math.inf

        # Reconnect, so that the first transaction checks the lock on the current primary.
        self._work_engine.dispose()
        self._token = token

    @contextmanager
    def begin(self) -> Iterator[Connection]:
        """Begin a fenced write transaction, or raise ``StandbyError`` if the writer lock has been lost."""
        if not self.is_writer:
            raise StandbyError

        with self._working() as connection:
            # The token is checked after WRITE_MUTEX is taken, so no successor can write between the check and
            # the commit. If this connection can take the token's lock, the writer lock has been lost.
            fence = select(func.pg_try_advisory_xact_lock(self._token))
            is_token_free = connection.scalar(fence.select_from(func.pg_advisory_xact_lock(WRITE_MUTEX)))
            if is_token_free is not False:
                self.release()
                raise StandbyError

            yield connection

            now = elapsed_clock()
            if now - self._heartbeat_at < _HEARTBEAT_SECONDS:
                return
            # Without synchronous replication, a heartbeat proves nothing, so an idle database is left idle.
            synchronous = is_synchronous(connection)
            if synchronous:
                # If replication has just become synchronous, even the first heartbeat may fail.
                self._expires_at = min(self._expires_at, now + GIVE_UP_SECONDS)
                force_replication(connection)

        self._heartbeat_at = now
        self._expires_at = now + GIVE_UP_SECONDS if synchronous else math.inf

    @contextmanager
    def begin_as_standby(self) -> Iterator[Connection]:
        """Begin a transaction in which a standby can examine the log tip."""
        with self._working() as connection:
            # A commit that waits for a missing replica outlives its client. Without this lock, a standby
            # would add another such session every few seconds, until the server runs out of connections.
            connection.execute(select(func.pg_advisory_xact_lock(FOLLOWER_LOCK)))
            yield connection

    def yield_to_healthier_standby(self, *, has_key: bool) -> None:
        """Release the lock if this coordinator has no log key or a wrong clock, and a standby is healthy."""
        with self._engines.translating_errors(), self._renewing() as connection:
            should_yield = self._should_yield(connection, has_key=has_key)
        if should_yield:
            self.release()

    def release(self) -> None:
        """Release the writer lock by closing the connection that holds it."""
        connection = self._lock_connection
        self._lock_connection = None
        self._token = None
        if connection is not None:
            connection.invalidate()  # Unlike a rollback, this neither fails nor waits if the server is gone.
            connection.close()

    def close(self) -> None:
        self.release()
        self._work_engine.dispose()
        self._probe.close(seconds=_RENEW_SECONDS)  # The probe may be blocked on an unresponsive server.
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
        """Use the lock's transaction, which resets its idle timeout. Any error releases the lock."""
        connection = self._lock_connection
        if connection is None:
            raise StandbyError

        sent_at = elapsed_clock()
        try:
            # Otherwise, PostgreSQL would keep showing the sessions as they were when the transaction began.
            connection.execute(select(func.pg_stat_clear_snapshot()))
            yield connection
        except BaseException:
            self.release()
            raise
        self._renewed_at = sent_at

    def _renew_if_due(self, *_: object) -> None:
        """Keep the lock during a long transaction, for as long as its statements make progress."""
        if self._lock_connection is not None and elapsed_clock() - self._renewed_at > _RENEW_SECONDS:
            with self._renewing():
                pass

    def _should_yield(self, connection: Connection, *, has_key: bool) -> bool:
        """Return whether this coordinator is unhealthy while another coordinator is healthy.

        A coordinator is healthy if it has the log key and its clock agrees with the database's clock. It
        signals that to the other coordinators by setting its PostgreSQL ``application_name``.
        """
        self._clock.compare_with_database(lambda: read_clock(connection))
        is_healthy = has_key and self._clock.is_near_database

        was_healthy = connection.info.get(PROGRAM_NAME, False)
        if was_healthy != is_healthy:
            name = f"{PROGRAM_NAME}{socket.gethostname()}"[:63] if is_healthy else ""
            connection.execute(select(func.set_config("application_name", name, True)))
            connection.info[PROGRAM_NAME] = is_healthy

        return not is_healthy and has_other_coordinator(connection)

    def _probe_primary(self) -> float:
        """Give up the writer's role if a new connection reaches a server that does not have the lock.

        Connecting can take longer than the lock's timeout, for example if a DNS server is down, so this must
        not run in the thread that renews the lock. A failure to connect proves nothing, and does not affect
        the role.
        """
        token = self._token
        if token is not None:
            with self._engines.translating_errors(), self._lock_engine.connect() as connection:
                if not is_lock_held(connection, token):
                    self._missing_token = token
        return _PROBE_SECONDS

    def _is_silent(self) -> bool:
        return elapsed_clock() - self._renewed_at > GIVE_UP_SECONDS

    def _abort_if_unresponsive(self) -> float:
        """Abort all connections if the database stops responding, so that no thread blocks forever."""
        if self._is_silent():
            self._engines.connections.abort_all()
        return 0.5


def create_writer_lock(engines: Engines, clock: LogClock) -> SqliteWriterLock | PostgresWriterLock:
    """Return the writer lock implementation for this database. The lock is not yet acquired."""
    if engines.file is None:
        return PostgresWriterLock(engines, clock)
    return SqliteWriterLock(engines, engines.file)
