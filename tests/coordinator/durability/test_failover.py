# SPDX-License-Identifier: Apache-2.0
"""A real PostgreSQL failover needs no witness if it is lossless, and never leads to a second history."""

import shutil
from collections.abc import Iterator
from contextlib import ExitStack, closing
from pathlib import Path

import psycopg
import pytest
from sqlalchemy import make_url

from coordinator.log.rewind_detector import find_rewind
from coordinator.server.coordinator import running
from coordinator.storage.sessions import WRITER_LOCK
from coordinator.storage.storage import Storage
from coordinator.writer.writer import Writer
from tests.stage.cluster import Cluster, running_cluster, running_pooler
from tests.stage.console import set_up_founded, settings, type_in
from tests.stage.desk import Desk, eventually, refuses

pytestmark = pytest.mark.slow
on_postgresql = pytest.mark.parametrize("database_url", ["postgresql"], indirect=True)
for_both_roles = pytest.mark.parametrize("survivor", ["writer", "standby"])


@pytest.fixture
def cluster() -> Iterator[Cluster]:
    with running_cluster() as started:
        yield started


@pytest.fixture
def replicated(cluster: Cluster, tmp_path: Path, monkeypatch: pytest.MonkeyPatch) -> Iterator[Desk]:
    """A coordinator on the cluster.  No witness calls it unless the test says so."""
    monkeypatch.setattr("coordinator.writer.writer._TICK_SECONDS", 0.05)
    desk = Desk(cluster.url, tmp_path)
    yield desk
    desk.stop()


def keep_only(survivor: str, desk: Desk, cluster: Cluster) -> None:
    """Leave one process that knows the log: the writer, or a standby that has never served.

    The standby stays one because another session takes the writer's lock until the server stops.
    """
    desk.writer.run(lambda _: None).result()
    if survivor == "standby":
        desk.writer.close()
        cluster.hold_lock(WRITER_LOCK)
        desk.writer = desk.start(has_mark=False)
        assert not desk.writer.is_serving


def wait_until_it_serves(writer: Writer) -> None:
    def has_answered() -> bool:
        assert writer.failure is None
        return writer.is_serving and writer.run(lambda _: None).exception() is None

    eventually(has_answered)


def fail_over(cluster: Cluster, writer: Writer) -> None:
    cluster.crash_primary()
    cluster.promote()
    wait_until_it_serves(writer)


@for_both_roles
def test_failovers_with_synchronous_replication_need_no_witness(
    cluster: Cluster, replicated: Desk, survivor: str
) -> None:
    cluster.replicate_synchronously()
    replicated.release()
    keep_only(survivor, replicated, cluster)
    for version in ("2.0", "3.0"):
        fail_over(cluster, replicated.writer)
        replicated.release(version)
    replicated.check_stored()


def test_no_coordinator_exits_while_it_reaches_a_replica_that_is_not_yet_promoted(
    cluster: Cluster, replicated: Desk
) -> None:
    writers = replicated.writer, replicated.start(has_mark=False)
    cluster.crash_primary()
    for writer in writers:
        eventually(lambda: writer.failure or "read-only replica" in str([*map(str, writer.obstacles())]))  # noqa: B023
    cluster.promote()
    eventually(lambda: any(writer.failure or writer.is_serving for writer in writers))
    assert [writer.failure for writer in writers] == [None, None]


def test_each_asynchronous_failover_waits_for_new_answers_from_the_witnesses(
    cluster: Cluster, replicated: Desk
) -> None:
    for version in ("1.0", "2.0"):
        stored = "SELECT replay_lsn = pg_current_wal_lsn() FROM pg_stat_replication"
        eventually(lambda: cluster.query(stored) == "t")  # noqa: B023
        fail_over(cluster, replicated.writer)
        with refuses("log.restored", "alice"):
            replicated.ask(version=version)
        for name in ("alice", "bob", "carol"):
            replicated.writer.hear(f"acme/{name}", None, replicated.state.size)
        replicated.release(version)


@for_both_roles
def test_a_running_coordinator_detects_a_point_in_time_recovery(
    cluster: Cluster, replicated: Desk, survivor: str
) -> None:
    cluster.replicate_synchronously()
    backup = cluster.take_base_backup()
    replicated.release()
    keep_only(survivor, replicated, cluster)
    cluster.recover_to(backup)
    wait_until_it_serves(replicated.writer)
    with refuses("log.rewound", "it has 2 entries, and .* knows of 8"):
        replicated.ask(version="2.0")


def test_a_coordinator_that_starts_after_a_point_in_time_recovery_waits_despite_its_restored_mark(
    cluster: Cluster, replicated: Desk
) -> None:
    cluster.replicate_synchronously()
    backup, mark = cluster.take_base_backup(), replicated.mark.read_bytes()
    replicated.release()
    replicated.stop()
    cluster.recover_to(backup)
    replicated.mark.write_bytes(mark)
    replicated.restart()
    with refuses("log.restored"):
        replicated.ask(version="2.0")


def test_a_log_is_served_only_after_a_write_has_reached_the_replica(
    cluster: Cluster, replicated: Desk, monkeypatch: pytest.MonkeyPatch
) -> None:
    cluster.replicate_synchronously()
    replicated.stop()
    cluster.stop_replica()
    with monkeypatch.context() as patch:
        patch.setattr("coordinator.storage.writer_session.GIVE_UP_SECONDS", 1)
        writer = replicated.start()
        assert (writer.is_serving, writer.head) == (False, None)
    cluster.add_replica()
    wait_until_it_serves(writer)


@on_postgresql
def test_a_database_at_another_host_name_waits_for_its_witnesses(desk: Desk) -> None:
    with closing(Storage(desk.database.replace("127.0.0.1", "localhost"), "acme")) as renamed:
        assert "restored or moved" in str(find_rewind(renamed, desk.mark))


@on_postgresql
def test_a_writer_whose_lock_is_gone_cannot_write_before_it_notices(
    desk: Desk, monkeypatch: pytest.MonkeyPatch
) -> None:
    monkeypatch.setattr("coordinator.writer.writer._TICK_SECONDS", 1000)
    monkeypatch.setattr("coordinator.storage.writer_session._RENEW_SECONDS", 1000)
    desk.release()
    with psycopg.connect(desk.database, autocommit=True) as admin:
        admin.execute(
            "SELECT pg_terminate_backend(pid, 60000) FROM pg_stat_activity"
            " WHERE datname = current_database() AND application_name LIKE 'quorumseal on %'"
        )
    assert desk.writer.is_serving
    with refuses("coordinator.standby"):
        desk.ask(version="2.0")


def test_only_one_coordinator_serves_behind_a_pooler_that_rotates_its_sessions(
    postgresql_url: str, tmp_path: Path, monkeypatch: pytest.MonkeyPatch
) -> None:
    program = shutil.which("pgbouncer") or pytest.skip("connection pooling, for want of pgbouncer")
    monkeypatch.setattr("coordinator.writer.writer._TICK_SECONDS", 0.05)
    direct = make_url(postgresql_url)
    with running_pooler(program, direct.port or 5432) as port, ExitStack() as stack:
        pooled = str(direct.set(port=port))
        with ExitStack() as clients:  # These open the sessions among which the pooler then rotates.
            for _ in range(3):
                clients.enter_context(psycopg.connect(pooled)).execute("SELECT 1")
        desk = Desk(pooled, tmp_path)
        stack.callback(desk.stop)
        standbys = [desk.start(has_mark=False) for _ in range(3)]
        for number in range(5):
            assert [standby.is_serving for standby in standbys] == [False] * 3
            desk.release(f"{number}.1")
        desk.writer.close()
        desk.writer = eventually(lambda: next((standby for standby in standbys if standby.is_serving), None))
        desk.release("9.0")
        assert sum(standby.is_serving for standby in standbys) == 1
        desk.check_stored()


def test_doctor_fails_while_no_coordinator_serves(postgresql_url: str) -> None:
    set_up_founded(f"--database {postgresql_url}")
    with psycopg.connect(postgresql_url) as blocker:
        blocker.execute("SELECT pg_advisory_xact_lock(%s)", [WRITER_LOCK])
        with running(settings()) as coordinator:
            assert "No coordinator serves" in type_in("doctor", ends=3).text
            blocker.rollback()
            eventually(lambda: coordinator.writer.is_serving)
            type_in("doctor")


def test_doctor_judges_the_replication_that_it_can_see(cluster: Cluster) -> None:
    set_up_founded(f"--database {cluster.url}")
    with running(settings()):
        assert "PostgreSQL replicates asynchronously" in type_in("doctor").text
        cluster.replicate_synchronously()
        assert "PostgreSQL replicates synchronously" in type_in("doctor").text
        cluster.stop_replica()
        assert "none is connected" in type_in("doctor", ends=3).text


def test_a_server_that_hides_its_timeline_is_served_with_a_warning(cluster: Cluster) -> None:
    cluster.query("CREATE USER limited; GRANT CREATE ON SCHEMA public TO limited")
    cluster.query("REVOKE EXECUTE ON FUNCTION pg_current_wal_lsn FROM PUBLIC")
    set_up_founded(f"--database {cluster.url.replace('quorumseal@', 'limited@')}")
    with running(settings()):
        shown = type_in("doctor").text
    assert "does not reveal its timeline" in shown
    assert "replicates asynchronously" in shown
