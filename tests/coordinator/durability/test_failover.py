# SPDX-License-Identifier: Apache-2.0
"""A real PostgreSQL failover needs no witness if it is lossless, and never leads to a second history."""

import shutil
from collections.abc import Iterator
from contextlib import ExitStack, closing, contextmanager
from pathlib import Path
from threading import Event
from unittest import mock

import psycopg
import pytest
from sqlalchemy import make_url

from coordinator.log.backup import find_last_backup
from coordinator.log.rollback_detector import find_rollback
from coordinator.process.clock import LogClock
from coordinator.publishing.documents import StatusSigner
from coordinator.server.coordinator import running
from coordinator.storage.errors import CannotWriteError
from coordinator.storage.postgresql import WRITE_MUTEX, WRITER_LOCK
from coordinator.storage.storage import Storage
from coordinator.writer.writer import Writer
from quorumseal.frozen import replace
from tests.harness.cluster import Cluster, running_cluster, running_pooler
from tests.harness.database_org import DatabaseOrg, refuses
from tests.harness.keys import key, secret
from tests.harness.operator_cli import DIRECTORY, run_operator_command, set_up_with_log, settings
from tests.harness.process_org import OPERATOR_DOCTOR
from tests.harness.waiting import MAX_WAIT_SECONDS, eventually, wait_for_event

pytestmark = pytest.mark.slow
CANCEL_WAITS = "SELECT pg_cancel_backend(pid) FROM pg_stat_activity WHERE wait_event = 'SyncRep'"
on_postgresql = pytest.mark.parametrize("database_url", ["postgresql"], indirect=True)
for_both_roles = pytest.mark.parametrize("survivor", ["writer", "standby"])


@pytest.fixture
def cluster() -> Iterator[Cluster]:
    with running_cluster() as started:
        yield started


@pytest.fixture
def replicated(cluster: Cluster, tmp_path: Path, monkeypatch: pytest.MonkeyPatch) -> Iterator[DatabaseOrg]:
    """Return a coordinator on the replicated cluster. Witnesses call it only when the test makes them."""
    monkeypatch.setattr("coordinator.writer.writer._TICK_SECONDS", 0.05)
    db_org = DatabaseOrg(cluster.url, tmp_path)
    yield db_org
    db_org.stop()


def keep_only(survivor: str, db_org: DatabaseOrg, cluster: Cluster) -> None:
    """Leave only one process that knows the log: the writer, or a standby that has never been active.

    The standby cannot take over, because another session holds the writer lock until the server stops.
    """
    db_org.writer.run(lambda _: None).result(MAX_WAIT_SECONDS)
    if survivor == "standby":
        db_org.writer.close()
        cluster.hold_lock(WRITER_LOCK)
        db_org.writer = db_org.start(has_mark=False)
        assert not db_org.writer.is_serving


def wait_until_it_serves(writer: Writer) -> None:
    def has_answered() -> bool:
        assert writer.failure is None
        return writer.is_serving and writer.run(lambda _: None).exception(MAX_WAIT_SECONDS) is None

    eventually(has_answered)


@contextmanager
def cut_off(writer: Writer) -> Iterator[None]:
    """Keep a coordinator away from the database, by pausing its thread at the next tick."""
    is_paused = Event()
    may_continue = Event()

    def pause() -> None:
        is_paused.set()
        wait_for_event(may_continue)

    try:
        with mock.patch.object(writer, "_tick", pause):
            wait_for_event(is_paused)
            yield
    finally:
        may_continue.set()


def fail_over(cluster: Cluster, writer: Writer) -> None:
    cluster.crash_primary()
    cluster.promote()
    wait_until_it_serves(writer)


@for_both_roles
def test_failovers_with_synchronous_replication_need_no_witness(
    cluster: Cluster, replicated: DatabaseOrg, survivor: str
) -> None:
    cluster.replicate_synchronously()
    replicated.release()
    keep_only(survivor, replicated, cluster)
    for version in ("2.0", "3.0"):
        fail_over(cluster, replicated.writer)
        replicated.release(version)
    replicated.check_stored()


def test_no_coordinator_exits_while_it_reaches_a_replica_that_is_not_yet_promoted(
    cluster: Cluster, replicated: DatabaseOrg
) -> None:
    writers = replicated.writer, replicated.start(has_mark=False)
    cluster.crash_primary()
    for writer in writers:
        eventually(lambda: writer.failure or "read-only replica" in str([*map(str, writer.obstacles())]))  # noqa: B023
    cluster.promote()
    eventually(lambda: any(writer.failure or writer.is_serving for writer in writers))
    assert [writer.failure for writer in writers] == [None, None]


def test_each_asynchronous_failover_waits_for_new_answers_from_the_witnesses(
    cluster: Cluster, replicated: DatabaseOrg
) -> None:
    for version in ("1.0", "2.0"):
        stored = "SELECT replay_lsn = pg_current_wal_lsn() FROM pg_stat_replication"
        eventually(lambda: cluster.query(stored) == "t")  # noqa: B023
        fail_over(cluster, replicated.writer)
        with refuses("log.restored", "alice"):
            replicated.submit_request(version=version)
        for name in ("alice", "bob", "carol"):
            replicated.writer.record_witness_positions(
                key(f"{name}/witness").id, (None, replicated.state.size)
            )
        replicated.release(version)


@for_both_roles
def test_a_running_coordinator_detects_a_point_in_time_recovery(
    cluster: Cluster, replicated: DatabaseOrg, survivor: str
) -> None:
    cluster.replicate_synchronously()
    backup = cluster.take_base_backup()
    replicated.release()
    keep_only(survivor, replicated, cluster)
    cluster.recover_to(backup)
    wait_until_it_serves(replicated.writer)
    with refuses("log.rolled_back", "it has 2 entries, but .* has seen 8"):
        replicated.submit_request(version="2.0")
    # The next coordinator has no high-water mark, so it can learn of the loss only from the database.
    replicated.restart(has_mark=False)
    with refuses("log.rolled_back", "a coordinator has seen 8"):
        replicated.submit_request(version="2.0")


def test_a_coordinator_that_starts_after_a_point_in_time_recovery_waits_despite_its_restored_mark(
    cluster: Cluster, replicated: DatabaseOrg
) -> None:
    cluster.replicate_synchronously()
    backup = cluster.take_base_backup()
    mark = replicated.mark.read_bytes()
    replicated.release()
    replicated.stop()
    cluster.recover_to(backup)
    replicated.mark.write_bytes(mark)
    replicated.restart()
    with refuses("log.restored"):
        replicated.submit_request(version="2.0")


def test_a_log_is_served_only_after_a_write_has_reached_the_replica(
    cluster: Cluster, replicated: DatabaseOrg, monkeypatch: pytest.MonkeyPatch
) -> None:
    cluster.replicate_synchronously()
    replicated.stop()
    cluster.stop_replica()
    with monkeypatch.context() as patch:
        patch.setattr("coordinator.storage.writer_lock.GIVE_UP_SECONDS", 1)
        writer = replicated.start()
        assert not writer.is_serving
        assert writer.tip is None
    cluster.add_replica()
    wait_until_it_serves(writer)


def test_a_commit_whose_wait_for_the_replica_is_canceled_is_not_acknowledged(
    cluster: Cluster, replicated: DatabaseOrg, monkeypatch: pytest.MonkeyPatch
) -> None:
    """The only sign of the cancellation is a warning, which this server is configured not to send."""
    monkeypatch.setattr("coordinator.storage.writer_lock._HEARTBEAT_SECONDS", 1000)
    cluster.query("ALTER SYSTEM SET client_min_messages = error")
    cluster.replicate_synchronously()
    cluster.stop_replica()
    answer = replicated.writer.run(lambda batch: batch.transaction.kv_put("note", "alice", b"text"))
    eventually(lambda: cluster.query(CANCEL_WAITS))
    with refuses("coordinator.cannot_write", "synchronous replication"):
        answer.result(MAX_WAIT_SECONDS)
    cluster.add_replica()


@pytest.mark.parametrize("are_waits_canceled", [False, True])
def test_an_idle_writer_stops_signing_once_its_primary_has_lost_the_replica(
    cluster: Cluster, replicated: DatabaseOrg, monkeypatch: pytest.MonkeyPatch, are_waits_canceled: bool
) -> None:
    """The replica may have been promoted, and another coordinator may have logged a revocation there."""
    cluster.replicate_synchronously()
    replicated.release()
    monkeypatch.setattr("coordinator.storage.writer_lock.GIVE_UP_SECONDS", 3)
    cluster.stop_replica()

    with psycopg.connect(cluster.url, autocommit=True) as admin:

        def has_stopped() -> bool:
            if are_waits_canceled:
                admin.execute(CANCEL_WAITS)
            return not replicated.writer.is_serving

        eventually(has_stopped)
    with refuses("coordinator.standby"):
        StatusSigner(replicated.writer).find_status()
    monkeypatch.undo()
    cluster.add_replica()
    wait_until_it_serves(replicated.writer)


def test_a_writer_leaves_a_former_primary_that_still_has_a_replica(
    cluster: Cluster, replicated: DatabaseOrg, monkeypatch: pytest.MonkeyPatch
) -> None:
    """As after a DNS change, existing connections reach the old primary and new ones reach the new one."""
    cluster.replicate_synchronously()
    replicated.release()
    port = cluster.promote_copy()
    connect = psycopg.connect
    advisory_locks = "SELECT count(*) FROM pg_locks WHERE locktype = 'advisory'"
    assert cluster.query(advisory_locks) != "0"

    monkeypatch.setattr(
        psycopg, "connect", lambda *args, **options: connect(*args, **options | {"port": port})
    )

    eventually(lambda: cluster.query(advisory_locks) == "0")
    assert replicated.writer.failure is None


def test_a_standby_does_not_take_over_on_a_former_primary(
    cluster: Cluster, replicated: DatabaseOrg, monkeypatch: pytest.MonkeyPatch
) -> None:
    """The old primary's lock is released when the writer leaves, while the standby is still connected."""
    monkeypatch.setattr("coordinator.storage.writer_lock._PROBE_SECONDS", 3600)
    cluster.replicate_synchronously()
    replicated.release()
    standby = replicated.start(has_mark=False)
    port = cluster.promote_copy()
    connect = psycopg.connect
    monkeypatch.setattr(
        psycopg, "connect", lambda *args, **options: connect(*args, **options | {"port": port})
    )

    replicated.writer.close()

    eventually(lambda: cluster.query("SELECT count(*) FROM pg_locks WHERE locktype = 'advisory'") == "0")
    assert standby.failure is None


@pytest.mark.parametrize("new_connections", ["hang", "fail"])
def test_a_writer_needs_no_new_connection_to_keep_serving(
    replicated: DatabaseOrg, monkeypatch: pytest.MonkeyPatch, new_connections: str
) -> None:
    """This simulates a DNS outage. Waiting for a new connection would let the writer lock expire."""
    replicated.release()
    is_connecting = Event()
    is_over = Event()

    def connect(*_: object, **__: object) -> None:
        is_connecting.set()
        if new_connections == "hang":
            wait_for_event(is_over)
        raise psycopg.OperationalError("the name server does not answer")

    monkeypatch.setattr(psycopg, "connect", connect)
    try:
        assert is_connecting.wait(60)
        for _ in range(3):
            replicated.writer.run(lambda _: None).result(timeout=30)
        assert replicated.writer.is_serving
    finally:
        is_over.set()


def test_a_coordinator_that_detects_a_rollback_at_startup_records_it_for_standbys(
    cluster: Cluster, tmp_path: Path, monkeypatch: pytest.MonkeyPatch
) -> None:
    """Otherwise, a standby that has seen less would continue the shortened log."""
    monkeypatch.chdir(tmp_path)
    db_org = DatabaseOrg(cluster.url, tmp_path)
    backup = cluster.take_base_backup()
    db_org.release()
    db_org.stop()
    cluster.recover_to(backup)
    set_up_with_log()
    own = replace(settings(), database=cluster.url, high_water_mark=db_org.mark)

    with refuses("log.rolled_back"), running(own):
        pass

    with closing(Storage(cluster.url, "acme")) as storage:
        assert "a coordinator has seen 8" in str(find_rollback(storage, None))


def test_a_dump_that_is_restored_into_the_same_database_waits_for_the_witnesses(
    cluster: Cluster, replicated: DatabaseOrg
) -> None:
    cluster.dump()
    replicated.release()
    replicated.stop()
    cluster.restore_dump()
    replicated.restart(has_mark=False)
    with refuses("log.restored"):
        replicated.submit_request(version="2.0")


@on_postgresql
def test_vacuum_full_is_not_mistaken_for_a_database_restore(db_org: DatabaseOrg) -> None:
    db_org.stop()
    with psycopg.connect(db_org.database, autocommit=True) as admin:
        admin.execute("VACUUM FULL identity")
    db_org.restart()
    db_org.release()


def test_a_writer_stops_when_a_standby_proves_that_entries_are_missing(
    cluster: Cluster, replicated: DatabaseOrg
) -> None:
    """The writer was cut off before the release, and is the first to reach the recovered database."""
    cluster.replicate_synchronously()
    informed = replicated.writer
    uninformed = replicated.start(has_mark=False)
    backup = cluster.take_base_backup()
    with ExitStack() as informed_is_cut_off:
        with cut_off(uninformed):
            replicated.release()
            informed_is_cut_off.enter_context(cut_off(informed))
            cluster.recover_to(backup)
        wait_until_it_serves(uninformed)
        assert not uninformed.obstacles()
    # The standby stores its high-water mark and the last head that it watched, and either can be reported.
    eventually(lambda: "a coordinator has seen" in str(find_rollback(uninformed.storage, None)))
    replicated.writer = uninformed
    with refuses("log.rolled_back", "a coordinator has seen"):
        replicated.submit_request(version="2.0")
    with refuses("log.rolled_back"):
        StatusSigner(uninformed).find_status()


@on_postgresql
def test_a_database_at_another_host_name_waits_for_its_witnesses(db_org: DatabaseOrg) -> None:
    with closing(Storage(db_org.database.replace("127.0.0.1", "localhost"), "acme")) as renamed:
        assert "restored or moved" in str(find_rollback(renamed, db_org.mark))


@on_postgresql
def test_a_writer_whose_lock_is_gone_cannot_write_before_it_notices(
    db_org: DatabaseOrg, monkeypatch: pytest.MonkeyPatch
) -> None:
    # Disable every other way in which the writer could notice, so that only the fence can stop the write.
    monkeypatch.setattr("coordinator.writer.writer._TICK_SECONDS", 1000)
    monkeypatch.setattr("coordinator.storage.writer_lock._RENEW_SECONDS", 1000)
    monkeypatch.setattr("coordinator.storage.writer_lock.GIVE_UP_SECONDS", 1000)
    monkeypatch.setattr("coordinator.storage.writer_lock.is_lock_held", lambda *_: True)
    db_org.release()
    with psycopg.connect(db_org.database, autocommit=True) as admin:
        admin.execute(
            "SELECT pg_terminate_backend(pid, 60000) FROM pg_stat_activity"
            " WHERE datname = current_database() AND application_name LIKE 'quorumseal on %'"
        )
    assert db_org.writer.is_serving
    with refuses("coordinator.standby"):
        db_org.submit_request(version="2.0")


@contextmanager
def behind_pooler(database: str, mode: str) -> Iterator[str]:
    """Yield the database's address behind a pooler that already has several sessions."""
    direct = make_url(database)
    with running_pooler(direct.port or 5432, mode) as port:
        pooled = str(direct.set(port=port))
        with ExitStack() as clients:
            for _ in range(3):
                clients.enter_context(psycopg.connect(pooled)).execute("SELECT 1")
        yield pooled


@contextmanager
def running_writers(database: str, count: int) -> Iterator[list[Writer]]:
    """Start writers that have the log key. A writer without it would yield to any coordinator that has it."""
    with ExitStack() as stack:
        writers = []
        for _ in range(count):
            storage = stack.enter_context(closing(Storage(database, "acme", create=True)))
            writer = Writer(storage, lambda: [secret("log")], clock=LogClock())
            stack.callback(writer.close)
            writer.start()
            writers.append(writer)
        yield writers


def test_only_one_coordinator_serves_behind_a_transaction_pooler(postgresql_url: str) -> None:
    with behind_pooler(postgresql_url, "transaction") as pooled, running_writers(pooled, 6) as writers:
        assert [writer.is_serving for writer in writers] == [True] + [False] * 5


def test_a_standby_takes_over_and_releases_behind_a_transaction_pooler(
    postgresql_url: str, tmp_path: Path
) -> None:
    with behind_pooler(postgresql_url, "transaction") as pooled, ExitStack() as stack:
        db_org = DatabaseOrg(pooled, tmp_path)
        stack.callback(db_org.stop)
        standby = db_org.start(has_mark=False)
        db_org.release()
        db_org.writer.close()
        wait_until_it_serves(standby)
        db_org.writer = standby
        db_org.release("2.0")
        db_org.check_stored()


def test_no_coordinator_exits_when_its_sessions_end_behind_a_pooler(postgresql_url: str) -> None:
    """A switchover ends all sessions. Behind a pooler, the driver can report that as an internal error."""
    with behind_pooler(postgresql_url, "session") as pooled, running_writers(pooled, 2) as (writer, standby):
        with psycopg.connect(postgresql_url, autocommit=True) as admin:
            admin.execute(
                "SELECT pg_terminate_backend(pid, 60000) FROM pg_stat_activity"
                " WHERE datname = current_database() AND pid <> pg_backend_pid()"
            )
        writer.close()
        wait_until_it_serves(standby)
        assert writer.failure is None


def test_a_former_writer_stops_reporting_its_last_failure_to_publish(postgresql_url: str) -> None:
    set_up_with_log(f"--database {postgresql_url}")
    (DIRECTORY / "published").write_text("A file is in the directory's place.")
    with running(settings()) as coordinator, running_writers(postgresql_url, 1) as (standby,):
        eventually(lambda: coordinator.health().faults)
        coordinator.writer.close()
        wait_until_it_serves(standby)
        eventually(lambda: not coordinator.health().faults)


def test_doctor_fails_while_no_coordinator_serves(postgresql_url: str) -> None:
    set_up_with_log(f"--database {postgresql_url}")
    with psycopg.connect(postgresql_url) as blocker:
        blocker.execute("SELECT pg_advisory_xact_lock(%s)", [WRITER_LOCK])
        with running(settings()) as coordinator:
            assert "No coordinator is active" in run_operator_command(OPERATOR_DOCTOR, exit_code=3).text
            blocker.rollback()
            eventually(lambda: coordinator.writer.is_serving)
            run_operator_command(OPERATOR_DOCTOR)


def test_doctor_warns_on_a_standby_whose_published_files_lag_behind_the_log(postgresql_url: str) -> None:
    set_up_with_log(f"--database {postgresql_url}")
    published = DIRECTORY / "published"
    with running(settings()):
        eventually(lambda: list(published.glob(".quorumseal*")))

    with running_writers(postgresql_url, 1) as (active,):
        wait_until_it_serves(active)
        with running(settings()):
            assert "lag behind the log" not in run_operator_command(OPERATOR_DOCTOR, exit_code=None).text
            shutil.rmtree(published)
            assert "lag behind the log" in run_operator_command(OPERATOR_DOCTOR, exit_code=None).text


def test_doctor_reports_asynchronous_synchronous_and_disconnected_replication(cluster: Cluster) -> None:
    set_up_with_log(f"--database {cluster.url}")
    with running(settings()):
        assert "PostgreSQL replicates asynchronously" in run_operator_command(OPERATOR_DOCTOR).text
        cluster.replicate_synchronously()
        assert "PostgreSQL replicates synchronously" in run_operator_command(OPERATOR_DOCTOR).text
        cluster.stop_replica()
        assert "none is connected" in run_operator_command(OPERATOR_DOCTOR, exit_code=3).text


def test_a_backup_ends_and_is_recorded_while_the_synchronous_replica_is_down(cluster: Cluster) -> None:
    set_up_with_log(f"--database {cluster.url}")
    cluster.replicate_synchronously()
    cluster.stop_replica()
    assert "Backed up" in run_operator_command("coordinator backup acme.backup").text
    with closing(Storage(cluster.url, "acme")) as storage, storage.reading() as transaction:
        assert find_last_backup(transaction) is not None


def test_a_lock_that_another_database_user_holds_is_an_error(cluster: Cluster) -> None:
    cluster.query("CREATE USER limited; CREATE USER other; GRANT CREATE ON SCHEMA public TO limited")
    with (
        closing(Storage(cluster.url.replace("quorumseal@", "limited@"), "acme", create=True)) as storage,
        psycopg.connect(cluster.url.replace("quorumseal@", "other@")) as other,
    ):
        other.execute("SELECT pg_advisory_xact_lock(%s)", [WRITE_MUTEX])
        with pytest.raises(CannotWriteError, match="session has locked the log"):
            storage.engines.check_free_space()


def test_doctor_fails_if_commits_wait_for_another_replica_than_the_connected_one(cluster: Cluster) -> None:
    set_up_with_log(f"--database {cluster.url}")
    with running(settings()):
        cluster.query("ALTER SYSTEM SET synchronous_standby_names = 'another'")
        cluster.query("SELECT pg_reload_conf()")
        assert "none is connected" in run_operator_command(OPERATOR_DOCTOR, exit_code=3).text
        cluster.replicate_synchronously()


def test_coordinator_runs_and_doctor_warns_if_postgresql_hides_its_replication_timeline(
    cluster: Cluster,
) -> None:
    cluster.query("CREATE USER limited; GRANT CREATE ON SCHEMA public TO limited")
    cluster.query("REVOKE EXECUTE ON FUNCTION pg_current_wal_lsn FROM PUBLIC")
    set_up_with_log(f"--database {cluster.url.replace('quorumseal@', 'limited@')}")
    with running(settings()):
        shown = run_operator_command(OPERATOR_DOCTOR).text
    assert "hides its timeline" in shown
    assert "replicates asynchronously" in shown
