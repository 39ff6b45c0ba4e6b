# SPDX-License-Identifier: Apache-2.0
"""Tests that upgrades are atomic, with an invented older schema and its migration."""

import os
import subprocess
import sys
import time
from contextlib import closing
from pathlib import Path

import pytest
from alembic.autogenerate import compare_metadata
from alembic.migration import MigrationContext
from alembic.operations import Operations
from sqlalchemy import (
    BigInteger,
    Column,
    Connection,
    Engine,
    Integer,
    LargeBinary,
    MetaData,
    Table,
    event,
    func,
    inspect,
    select,
)

from coordinator.log.backup import write_backup
from coordinator.log.recovery import rebuild_database
from coordinator.log.tip import LogTip, load_tip
from coordinator.log.upgrade import upgrade_database
from coordinator.storage import migrations, tables
from coordinator.storage.engines import Engines, file_of
from coordinator.storage.postgresql import MAX_SILENCE_SECONDS, PROGRAM_NAME, WRITER_LOCK
from coordinator.storage.sqlite import lock_file
from coordinator.storage.storage import Storage, read_version
from coordinator.storage.tables import VERSION, metadata
from tests.harness.database_org import DatabaseOrg, refuses
from tests.harness.documents import DAY, START

pytestmark = pytest.mark.slow
OLD_VERSION = VERSION - 1
TO_OLD_VERSION = (
    "CREATE TABLE kept AS SELECT entries, checkpoint, snapshot FROM head",
    "DROP TABLE head",
    (
        "CREATE TABLE head (size BIGINT NOT NULL, checkpoint {bytes} NOT NULL, snapshot {bytes} NOT NULL, "
        "CONSTRAINT head_key PRIMARY KEY (size))"
    ),
    "INSERT INTO head SELECT * FROM kept",
    "DROP TABLE kept",
    "UPDATE identity SET version = version - 1",
)


OLD_HEAD = Table(
    "head",
    MetaData(naming_convention=metadata.naming_convention),
    Column("size", BigInteger, primary_key=True, autoincrement=False),
    Column("checkpoint", LargeBinary, nullable=False),
    Column("snapshot", LargeBinary, nullable=False),
)


def give_head_a_constant_key(operations: Operations) -> None:
    with operations.batch_alter_table("head") as head:
        head.drop_constraint("head_key", type_="primary")
        head.alter_column("size", new_column_name="entries")
        head.add_column(Column("one", Integer, nullable=False, server_default="1"))
        head.create_primary_key("head_key", ["one"])


def execute(database: str, *statements: str) -> None:
    with closing(Engines(database)) as engines, engines.writing() as connection:
        for statement in statements:
            connection.exec_driver_sql(statement.format(bytes="BYTEA" if engines.postgresql else "BLOB"))


def rows_of(database: str) -> dict[str, set[tuple[object, ...]]]:
    with closing(Engines(database)) as engines, engines.reading() as connection:
        queries = {name: f"SELECT * FROM {name}" for name in inspect(connection).get_table_names()}  # noqa: S608
        return {name: {*map(tuple, connection.exec_driver_sql(query))} for name, query in queries.items()}


def head_of(database: str) -> LogTip | None:
    with closing(Storage(database, "acme")) as storage, storage.reading() as transaction:
        return load_tip(transaction)


@pytest.fixture
def older(db_org: DatabaseOrg, monkeypatch: pytest.MonkeyPatch) -> str:
    monkeypatch.setattr(tables, "OLDEST_VERSION", OLD_VERSION)
    monkeypatch.setitem(migrations._MIGRATIONS, OLD_VERSION, give_head_a_constant_key)
    monkeypatch.setitem(migrations._OLD_TABLES, OLD_VERSION, {"head": OLD_HEAD})
    db_org.release()
    db_org.stop()
    execute(db_org.database, *TO_OLD_VERSION)
    return db_org.database


def test_an_interrupted_upgrade_changes_nothing_and_a_retry_produces_the_current_schema(
    db_org: DatabaseOrg, older: str, tmp_path: Path
) -> None:
    before = rows_of(older)
    with closing(Engines(older)) as engines:
        real = engines.url

    def interrupt(connection: Connection, _: object, statement: str, *__: object) -> None:
        if connection.engine.url == real and statement.startswith("UPDATE identity SET version"):
            raise KeyboardInterrupt

    event.listen(Engine, "after_cursor_execute", interrupt)
    try:
        with pytest.raises(KeyboardInterrupt):
            upgrade_database(older, "acme", tmp_path)
    finally:
        event.remove(Engine, "after_cursor_execute", interrupt)
    assert rows_of(older) == before
    with refuses("coordinator.database_older"):
        Storage(older, "acme")

    (tmp_path / f".acme-version-{OLD_VERSION}.backup.00.draft").touch()  # An interrupted backup leaves this.
    upgrade_database(older, "acme", tmp_path)
    assert {name for name, rows in rows_of(older).items() if rows != before[name]} == {"head", "identity"}
    with closing(Engines(older)) as engines, engines.reading() as connection:
        assert compare_metadata(MigrationContext.configure(connection), metadata) == []
        assert inspect(connection).get_pk_constraint("head")["constrained_columns"] == ["one"]
    (backup,) = tmp_path.glob("*backup*")
    assert rows_of(str(backup)) == before | {"identity": {(1, OLD_VERSION, "acme", "")}}
    db_org.restart()
    db_org.release("2.0")


def test_an_older_database_is_backed_up_unchanged_and_upgraded_on_restore(older: str, tmp_path: Path) -> None:
    head = write_backup(older, tmp_path / "backup", "acme")
    kept = (tmp_path / "backup").read_bytes()
    assert read_version(older, "acme") == OLD_VERSION
    rebuild_database(restored := str(tmp_path / "restored.db"), "acme", [tmp_path / "backup"], at=START + DAY)
    assert head is not None
    assert head_of(restored) == head
    assert (tmp_path / "backup").read_bytes() == kept


def test_nothing_is_upgraded_without_a_backup_or_for_another_organization(older: str, tmp_path: Path) -> None:
    with refuses("coordinator.other_organization"):
        upgrade_database(older, "zebra", tmp_path)
    with refuses("backup.unusable"):
        upgrade_database(older, "acme", tmp_path / "missing")
    execute(older, "DELETE FROM labels")
    with refuses("coordinator.needs_restore incomplete"):
        upgrade_database(older, "acme", tmp_path)
    assert read_version(older, "acme") == OLD_VERSION
    assert [*tmp_path.glob("*backup*")] == []


def test_an_upgrade_keeps_its_lock_during_a_long_backup(
    older: str, tmp_path: Path, monkeypatch: pytest.MonkeyPatch
) -> None:
    seconds = 0 if file_of(older) else MAX_SILENCE_SECONDS + 0.5
    monkeypatch.setattr("coordinator.log.upgrade.write_backup", lambda *_, **__: time.sleep(seconds))
    upgrade_database(older, "acme", tmp_path)
    assert read_version(older, "acme") == VERSION


def test_an_upgrade_is_refused_while_an_older_coordinator_or_standby_is_running(
    older: str, tmp_path: Path
) -> None:
    with closing(Engines(older)) as engines:
        if engines.file is not None:
            with os.fdopen(lock_file(engines.file)), refuses("coordinator.running"):
                upgrade_database(older, "acme", tmp_path)
        else:
            standby = func.set_config("application_name", f"{PROGRAM_NAME}two", True)
            for sign in (func.pg_advisory_xact_lock(WRITER_LOCK), standby):
                with engines.reading() as connection, refuses("coordinator.running"):
                    connection.execute(select(sign))
                    upgrade_database(older, "acme", tmp_path)
    assert read_version(older, "acme") == OLD_VERSION
    assert [*tmp_path.glob("*backup*")] == []


def test_a_running_process_refuses_reads_and_writes_after_a_newer_version_upgrades_the_schema(
    database_url: str, tmp_path: Path
) -> None:
    with closing(Storage(database_url, "acme", create=True)) as storage:
        execute(database_url, f"UPDATE identity SET version = {VERSION + 1}")  # noqa: S608
        for begin in (storage.reading, storage.writing):
            with refuses("coordinator.database_format"), begin():
                pass
    with refuses("coordinator.database_format"):
        upgrade_database(database_url, "acme", tmp_path)


def test_only_a_migration_loads_alembic() -> None:
    program = "import sys, coordinator.server.coordinator; sys.exit('alembic' in sys.modules)"
    subprocess.run([sys.executable, "-c", program], check=True)
