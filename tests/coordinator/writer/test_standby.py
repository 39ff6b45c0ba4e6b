# SPDX-License-Identifier: Apache-2.0
"""Tests that only one coordinator writes, and that a crash never loses or duplicates acknowledged work."""

import os
import random
import signal
import subprocess
import sys
import threading
from collections.abc import Callable, Iterator
from contextlib import closing, contextmanager
from datetime import timedelta
from pathlib import Path

import pytest

from coordinator.log.rollback_detector import find_rollback
from coordinator.log.tip import load_tip
from coordinator.process.clock import LogClock
from coordinator.storage.storage import Storage
from coordinator.writer.batch import Batch
from coordinator.writer.writer import Writer
from tests.harness.database_org import DatabaseOrg, refuses
from tests.harness.waiting import MAX_WAIT_SECONDS, eventually, wait_for_event

pytestmark = pytest.mark.slow
on_postgresql = pytest.mark.parametrize("database_url", ["postgresql"], indirect=True)


@contextmanager
def busy_writer(database: str, directory: Path) -> Iterator[subprocess.Popen[str]]:
    command = [sys.executable, "-m", "tests.coordinator.writer.busy_writer", database, str(directory)]
    with subprocess.Popen(
        command, stdout=subprocess.PIPE, text=True, cwd=Path(__file__).parents[3]
    ) as process:
        try:
            yield process
        finally:
            process.kill()


@pytest.mark.parametrize("database_url", ["sqlite"], indirect=True)
def test_a_second_coordinator_on_the_same_sqlite_file_is_refused(db_org: DatabaseOrg) -> None:
    with refuses("coordinator.running"):
        db_org.start()
    db_org.release()


@on_postgresql
def test_a_standby_takes_no_work_until_the_writer_has_gone(db_org: DatabaseOrg) -> None:
    standby = db_org.start(has_mark=False)
    asked = db_org.submit_request()
    with refuses("coordinator.standby"):
        standby.run(lambda _: None).result(MAX_WAIT_SECONDS)
    assert [coordinator.writes for coordinator in standby.storage.coordinators()] == [True, False]
    db_org.writer.close()
    eventually(lambda: standby.is_serving)
    db_org.writer = standby
    db_org.approve(asked)
    db_org.check_stored()


@on_postgresql
def test_a_writer_that_loses_its_session_during_a_batch_acknowledges_nothing_and_reconnects(
    db_org: DatabaseOrg,
) -> None:
    ending = "SELECT pg_terminate_backend(pg_backend_pid())"
    with refuses("coordinator.cannot_write"):
        db_org.writer.run(lambda batch: batch.transaction.connection.exec_driver_sql(ending)).result(
            MAX_WAIT_SECONDS
        )
    eventually(lambda: db_org.writer.is_serving)
    db_org.release()
    db_org.check_stored()


@on_postgresql
def test_a_writer_times_out_on_an_unresponsive_database_and_recovers(
    db_org: DatabaseOrg, monkeypatch: pytest.MonkeyPatch
) -> None:
    monkeypatch.setattr("coordinator.storage.writer_lock.GIVE_UP_SECONDS", 0.5)
    silence = "SET client_connection_check_interval = 100", "SELECT pg_sleep(1000)"
    with refuses("coordinator.cannot_write"):
        db_org.writer.run(lambda batch: [*map(batch.transaction.connection.exec_driver_sql, silence)]).result(
            MAX_WAIT_SECONDS
        )
    monkeypatch.setattr("coordinator.storage.writer_lock.GIVE_UP_SECONDS", 8)
    eventually(lambda: db_org.writer.is_serving)


@on_postgresql
def test_a_standby_takes_over_from_a_frozen_writer_even_without_a_database_timeout(
    db_org: DatabaseOrg, monkeypatch: pytest.MonkeyPatch
) -> None:
    monkeypatch.setattr("coordinator.storage.writer_lock.GIVE_UP_SECONDS", 1000)  # Its watchdog freezes too.
    standby = db_org.start(has_mark=False)
    thawed = threading.Event()

    def freeze(batch: Batch) -> None:
        batch.transaction.connection.exec_driver_sql("SET LOCAL idle_in_transaction_session_timeout = 0")
        wait_for_event(thawed)

    frozen = db_org.writer.run(freeze)
    try:
        eventually(lambda: standby.is_serving)
    finally:
        thawed.set()
    with refuses("coordinator.cannot_write"):
        frozen.result(MAX_WAIT_SECONDS)


@on_postgresql
def test_a_session_that_locks_the_log_is_an_obstacle_until_it_ends(db_org: DatabaseOrg) -> None:
    with db_org.writer.storage.engines.writing() as connection:
        connection.exec_driver_sql("SET idle_in_transaction_session_timeout = 0; LOCK TABLE head")
        (obstacle,) = eventually(db_org.writer.obstacles)
        assert "pg_stat_activity" in obstacle.next_step
    eventually(lambda: not db_org.writer.obstacles())
    db_org.release()


@on_postgresql
def test_a_writer_that_lacks_the_logs_key_gives_way_to_a_standby_that_has_it(db_org: DatabaseOrg) -> None:
    db_org.stop()
    with (
        closing(Storage(db_org.database, "acme")) as storage,
        closing(Writer(storage, list, clock=LogClock())) as keyless,
    ):
        keyless.start()
        eventually(lambda: keyless.is_serving)
        db_org.writer = db_org.start()
        eventually(lambda: db_org.writer.is_serving)
        assert [error.code for error in keyless.obstacles()] == ["coordinator.log_key"]
        db_org.release()


def test_a_standby_whose_clock_is_right_takes_over_from_a_writer_whose_clock_is_wrong(
    postgresql_url: str,
) -> None:
    with closing(Storage(postgresql_url, "acme", create=True)) as storage:
        wrong = Writer(storage, list, clock=LogClock(lambda: LogClock().now() + timedelta(hours=1)))
        with closing(wrong), closing(Writer(storage, list, clock=LogClock())) as right:
            wrong.start()
            assert wrong.is_serving
            right.start()
            eventually(lambda: right.is_serving)
            assert not wrong.is_serving


def test_killing_the_writer_never_loses_or_duplicates_an_acknowledged_statement(
    database_url: str, tmp_path: Path, count: Callable[..., int]
) -> None:
    acknowledged = list[str]()
    chance = random.Random(1)
    for _ in range(count(3, deep=100)):
        with busy_writer(database_url, tmp_path) as process:
            assert process.stdout is not None
            acknowledged += [process.stdout.readline() for _ in range(chance.randrange(1, 30))]
            process.kill()
            acknowledged += process.stdout
    check_kept(database_url, tmp_path, acknowledged)


def test_a_frozen_writer_is_replaced_and_writes_nothing_when_it_thaws(
    postgresql_url: str, tmp_path: Path
) -> None:
    (tmp_path / "second").mkdir()
    with busy_writer(postgresql_url, tmp_path) as first:
        assert first.stdout is not None
        acknowledged = [first.stdout.readline()]
        os.kill(first.pid, signal.SIGSTOP)
        with busy_writer(postgresql_url, tmp_path / "second") as second:
            assert second.stdout is not None
            acknowledged.append(second.stdout.readline())
            os.kill(first.pid, signal.SIGCONT)
            acknowledged += [second.stdout.readline() for _ in range(50)]
            for process in (first, second):
                process.kill()
            acknowledged += [*first.stdout, *second.stdout]
    check_kept(postgresql_url, tmp_path, acknowledged)
    check_kept(postgresql_url, tmp_path / "second", acknowledged)


def check_kept(database: str, directory: Path, acknowledged: list[str]) -> None:
    with closing(Storage(database, "acme")) as storage:
        assert find_rollback(storage, directory / "mark") is None
        with storage.reading() as transaction:
            head = load_tip(transaction)
            assert head is not None
            logged = [stored.entry.ceremony for stored in transaction.find("releases")]
    assert len({*logged}) == len(logged)
    assert {line.strip() for line in acknowledged} <= {*logged}
