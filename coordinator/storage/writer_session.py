# SPDX-License-Identifier: Apache-2.0
"""The right to write the log, which one coordinator has at a time."""

import os
import socket
from collections.abc import Iterator
from contextlib import AbstractContextManager, contextmanager
from pathlib import Path
from typing import Final

from sqlalchemy import Connection, NullPool, event, func, select
from sqlalchemy.engine import ExceptionContext

from coordinator.process.clock import LogClock, elapsed_clock
from coordinator.process.threads import Worker
from coordinator.storage.engines import Engines
from coordinator.storage.failures import StandbyError
from coordinator.storage.postgresql import MAX_SILENCE_SECONDS, WRITE_TIMEOUTS, closed_on_refusal
from coordinator.storage.sessions import (
    PROGRAM_NAME,
    WRITER_LOCK,
    end_silent_writer,
    has_other_coordinator,
    read_clock,
)
from coordinator.storage.sqlite import lock_file
from quorumseal.cli.refusals import ExplainedError

GIVE_UP_SECONDS: Final = 8
"""A writer that gets no answer for so long stops serving: callers then ask the next coordinator."""


class FileSession:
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

    def compare_with_others(self, *, has_key: bool) -> None:
        """A file has no clock of its own, and nobody stands by."""

    def give_way(self) -> None:
        """Nobody stands by."""

    def close(self) -> None:
        if self._lock is not None:
            os.close(self._lock)
        self._lock = None


class ServerSession:
    """On PostgreSQL: one session holds the writer's lock, and all that the writer writes goes through it.

    PostgreSQL frees the lock when the session ends.  So a coordinator that lost the lock cannot write either:
    no write has to check who the writer is, and no clock decides it.  One thread uses it, at least once a
    second: PostgreSQL ends a silent session.
    """

    def __init__(self, engines: Engines, clock: LogClock) -> None:
        settings = WRITE_TIMEOUTS | {"idle_session_timeout": MAX_SILENCE_SECONDS}
        self._engines, self._clock = engines, clock
        self._engine = engines.connections.engine(settings, poolclass=NullPool)
        self._connection: Connection | None = None
        self._has_locked = False
        self._answered_at = elapsed_clock()
        self._watchdog = Worker("watchdog of the database", self._cut_if_silent)
        event.listen(self._engine, "after_cursor_execute", self._record_answer)
        event.listen(self._engine, "handle_error", self._record_error)

    @property
    def is_writer(self) -> bool:
        """Once it is False, another coordinator may have written."""
        return self._has_locked and self._is_connected() and not self._is_silent()

    def try_lock(self, *, has_key: bool) -> bool:
        """Become the writer, unless another coordinator writes, or stands by and is fitter."""
        if not self._watchdog.is_alive:
            self._watchdog.start()
        with self._engines.translating_errors():
            if self._connection is None or self._has_locked or not self._is_connected():
                self.give_way()
                self._record_answer()
                self._connection = self._connect()
            with self._connection.begin():
                if not self._is_less_fit(self._connection, has_key=has_key):
                    end_silent_writer(self._connection)
                    locked = self._connection.scalar(select(func.pg_try_advisory_lock(WRITER_LOCK)))
                    self._has_locked = bool(locked)
        return self._has_locked

    @contextmanager
    def begin(self) -> Iterator[Connection]:
        if self._connection is None or not self.is_writer:
            raise StandbyError
        with self._connection.begin():
            yield self._connection

    def compare_with_others(self, *, has_key: bool) -> None:
        """Give way to a standby that is fitter."""
        with self._engines.translating_errors(), self.begin() as connection:
            is_worse = self._is_less_fit(connection, has_key=has_key)
        if is_worse:
            self.give_way()

    def close(self) -> None:
        self.give_way()
        self._watchdog.close()

    def _connect(self) -> Connection:
        """Open a session; refuse a pooler that lends one to two clients: it would lend the lock, too."""
        connection = self._engine.connect()
        with closed_on_refusal(connection), self._engine.connect() as another:
            if _read_pid(connection) == _read_pid(another):
                raise ExplainedError(
                    "coordinator.storage_unsafe",
                    "a pooler lends one session of the database to several clients",
                    "Connect to PostgreSQL itself, or pool by session.",
                )
        return connection

    def _is_less_fit(self, connection: Connection, *, has_key: bool) -> bool:
        """Whether another coordinator is fit and this one is not: it lacks the log's key, or a right clock.

        A coordinator names itself to PostgreSQL while it is fit, so that the others know.
        """
        self._clock.compare_with_database(lambda: read_clock(connection))
        is_fit = has_key and self._clock.is_near_database
        if connection.info.get(PROGRAM_NAME, False) != is_fit:
            name = f"{PROGRAM_NAME}{socket.gethostname()}"[:63] if is_fit else ""
            connection.execute(select(func.set_config("application_name", name, False)))
            connection.info[PROGRAM_NAME] = is_fit
        return not is_fit and has_other_coordinator(connection)

    def _record_answer(self, *_: object) -> None:
        self._answered_at = elapsed_clock()

    def _record_error(self, context: ExceptionContext) -> None:
        """Count an error as an answer: another coordinator would get the same."""
        if not context.is_disconnect:
            self._record_answer()

    def _is_silent(self) -> bool:
        return elapsed_clock() - self._answered_at > GIVE_UP_SECONDS

    def _cut_if_silent(self) -> float:
        """No thread waits for ever for a database that has frozen."""
        if self._is_silent():
            self._engines.connections.cut()
        return 0.5

    def _is_connected(self) -> bool:
        connection = self._connection
        return connection is not None and not connection.invalidated

    def give_way(self) -> None:
        connection, self._connection, self._has_locked = self._connection, None, False
        if connection is not None:
            connection.close()


def open_session(engines: Engines, clock: LogClock) -> FileSession | ServerSession:
    return ServerSession(engines, clock) if engines.file is None else FileSession(engines, engines.file)


def _read_pid(connection: Connection) -> int:
    with connection.begin():
        return int(connection.execute(select(func.pg_backend_pid())).scalar_one())
