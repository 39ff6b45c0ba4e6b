# SPDX-License-Identifier: Apache-2.0
"""Tests that an incomplete backup is rejected, and that a restore keeps the previous database."""

import sqlite3
import time
from collections.abc import Callable
from contextlib import closing
from pathlib import Path
from typing import cast

import psycopg
import pytest
from sqlalchemy import select

from coordinator.log.backup import organization_of_backup, write_backup
from coordinator.log.recovery import rebuild_database
from coordinator.log.tip import LogTip, load_tip
from coordinator.publishing.service_store import ServiceStore
from coordinator.services.context import ServiceContext
from coordinator.services.passkey_links import link_token
from coordinator.storage.database_copy import copy_database
from coordinator.storage.engines import Engines
from coordinator.storage.postgresql import MAX_SILENCE_SECONDS
from coordinator.storage.storage import Storage
from coordinator.storage.tables import papers
from tests.harness.database_org import DatabaseOrg, refuses
from tests.harness.documents import DAY, START

pytestmark = pytest.mark.slow

on_sqlite = pytest.mark.parametrize("database_url", ["sqlite"], indirect=True)


def restore_backup(database: str, file: Path, organization: str) -> tuple[LogTip | None, str | None]:
    restored = rebuild_database(database, organization, [file], at=START + DAY)
    return restored.tip, restored.former


@pytest.fixture
def backup(db_org: DatabaseOrg, tmp_path: Path) -> Path:
    db_org.release()
    assert write_backup(db_org.database, tmp_path / "backup", "acme") == db_org.head
    return tmp_path / "backup"


def test_a_backup_of_either_database_is_one_private_file_that_restores_to_sqlite(
    db_org: DatabaseOrg, backup: Path, tmp_path: Path
) -> None:
    assert [path.stat().st_mode & 0o777 for path in tmp_path.glob("*backup*")] == [0o600]
    assert organization_of_backup(backup) == "acme"
    assert restore_backup(str(tmp_path / "new.db"), backup, "acme") == (db_org.head, None)
    _, former = restore_backup(str(tmp_path / "new.db"), backup, "acme")
    assert former == f"{tmp_path}/new.db.before-1"
    with refuses("backup.unusable", "already"):
        write_backup(db_org.database, backup, "acme")


@on_sqlite
def test_a_backup_can_be_restored_into_postgresql(
    db_org: DatabaseOrg, backup: Path, postgresql_url: str
) -> None:
    assert restore_backup(postgresql_url, backup, "acme") == (db_org.head, None)
    assert restore_backup(postgresql_url, backup, "acme")[1] == "schema before_1 of the database"
    with closing(Storage(postgresql_url, "acme")) as storage, storage.reading() as transaction:
        assert load_tip(transaction) == db_org.head


@on_sqlite
def test_a_restore_ends_the_read_of_a_lost_coordinator_but_not_the_read_of_another_program(
    db_org: DatabaseOrg, backup: Path, postgresql_url: str
) -> None:
    restore_backup(postgresql_url, backup, "acme")
    with (
        closing(Storage(postgresql_url, "acme")) as lost,
        refuses("coordinator.cannot_write", "terminating connection"),
        lost.reading() as abandoned,
    ):
        with psycopg.connect(postgresql_url) as other:
            other.execute("SELECT FROM head")
            time.sleep(MAX_SILENCE_SECONDS)
            with refuses("coordinator.cannot_write", "session has locked the log"):
                restore_backup(postgresql_url, backup, "acme")
        assert restore_backup(postgresql_url, backup, "acme")[0] == db_org.head
        load_tip(abandoned)


@on_sqlite
def test_a_backup_to_a_full_disk_names_that_directory_and_leaves_no_file(
    db_org: DatabaseOrg, tmp_path: Path, monkeypatch: pytest.MonkeyPatch
) -> None:
    def copy_to_full_disk(source: Engines, target: Engines) -> None:
        with target.writing() as connection:
            connection.exec_driver_sql("PRAGMA max_page_count = 1")
        copy_database(source, target)

    monkeypatch.setattr("coordinator.log.backup.copy_database", copy_to_full_disk)
    (tmp_path / "full").mkdir()

    with refuses("backup.unusable", f"cannot write to {tmp_path}/full: the disk is full"):
        write_backup(db_org.database, tmp_path / "full/backup", "acme")
    assert list((tmp_path / "full").iterdir()) == []


def test_restore_is_refused_while_a_coordinator_is_running(db_org: DatabaseOrg, backup: Path) -> None:
    with refuses("coordinator.running"):
        restore_backup(db_org.database, backup, "acme")
    db_org.release("2.0")


@on_sqlite
def test_a_damaged_database_is_replaced_and_another_organizations_is_not(
    backup: Path, tmp_path: Path
) -> None:
    (tmp_path / "damaged.db").write_bytes(b"damaged" * 1000)
    restore_backup(str(tmp_path / "damaged.db"), backup, "acme")
    Storage(str(tmp_path / "zebra.db"), "zebra", create=True).close()
    for organization in ("acme", "zebra"):
        with refuses("coordinator.other_organization"):
            restore_backup(str(tmp_path / "zebra.db"), backup, organization)


def change(statement: str) -> Callable[[Path], object]:
    def harm(file: Path) -> None:
        with closing(sqlite3.connect(file)) as connection, connection:
            connection.execute(statement)

    return harm


@on_sqlite
@pytest.mark.parametrize(
    ("harm", "code"),
    [
        (Path.unlink, "usage.file"),
        (lambda file: file.write_bytes(b""), "transfer.unreadable format"),
        (lambda file: file.write_bytes(file.read_bytes()[:20_000]), "backup.unusable"),
        (change("UPDATE head SET checkpoint = x'00'"), "backup.unusable"),
        (change("UPDATE head SET checkpoint = 'text'"), "backup.unusable"),
        (change("UPDATE entries SET data = 1.5 WHERE position = 3"), "backup.unusable"),
        (change("UPDATE entries SET data = x'7b7d' WHERE position = 3"), "backup.unusable"),
        (change("DELETE FROM entries WHERE position = 3"), "backup.unusable"),
        (change("INSERT INTO finished_logs VALUES ('x', 'y', 'z', x'00')"), "backup.unusable"),
        (change("INSERT INTO papers VALUES ('voucher', 'x', 'text')"), "backup.unusable"),
        (change("INSERT INTO finished_logs VALUES ('x', 0, 9223372036854775807, x'00')"), "backup.unusable"),
        (change("DROP TABLE papers"), "coordinator.needs_restore incomplete"),
    ],
)
def test_an_unusable_backup_is_refused_and_leaves_the_database_unchanged(
    db_org: DatabaseOrg, backup: Path, harm: Callable[[Path], object], code: str, tmp_path: Path
) -> None:
    db_org.stop()
    harm(backup)
    with refuses(code):
        restore_backup(db_org.database, backup, "acme")
    assert not [*tmp_path.glob(".*")]
    db_org.restart()
    db_org.check_stored()


def test_a_backup_does_not_contain_the_key_of_the_phone_links(db_org: DatabaseOrg, tmp_path: Path) -> None:
    store = ServiceStore(db_org.writer)
    link_token(cast(ServiceContext, store), "sha256:00", "pia")
    store.put_value("notifications", "cursor", b"a position")
    with db_org.writer.storage.reading() as transaction:
        (key,) = (data for data in transaction.connection.scalars(select(papers.c.data)) if len(data) == 32)
    write_backup(db_org.database, tmp_path / "backup", "acme")
    assert key not in (tmp_path / "backup").read_bytes()
    assert b"a position" in (tmp_path / "backup").read_bytes()
