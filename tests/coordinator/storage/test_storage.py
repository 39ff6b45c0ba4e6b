# SPDX-License-Identifier: Apache-2.0
"""Tests which databases can be opened, and how transactions behave."""

import sqlite3
from collections.abc import Iterator
from concurrent.futures import ThreadPoolExecutor
from contextlib import closing, suppress
from datetime import UTC, datetime
from pathlib import Path

import pytest

from coordinator.storage.engines import Engines, address_of
from coordinator.storage.errors import WriteConflictError
from coordinator.storage.storage import Storage, Transaction
from quorumseal.errors import UserFacingError
from quorumseal.kernel.entries import FIRST_HEAD, Entry, EntryType
from quorumseal.replay.log_store import MemoryStore, StoredEntry
from quorumseal.statements.attachments import Attachment

AT = datetime(2027, 3, 1, tzinfo=UTC)
TEXT = Attachment.of(b"why", salt=bytes(16))


@pytest.fixture
def storage(database_url: str) -> Iterator[Storage]:
    with closing(Storage(database_url, "acme", create=True)) as opened:
        yield opened


def note(position: int) -> StoredEntry:
    entry = Entry(type=EntryType.NOTE, at=AT, policy=FIRST_HEAD, body={"number": position})
    return StoredEntry.of(position, entry)


def write(transaction: Transaction) -> None:
    transaction.write_entries([b"nodes"] * len(transaction.added), checkpoint=b"", snapshot=b"")


def code_of_opening(database: str, organization: str = "acme", *, create: bool = True) -> str:
    with pytest.raises(UserFacingError) as refused:
        Storage(database, organization, create=create)
    return refused.value.code_and_cause


def test_lookups_match_the_in_memory_store_for_written_and_pending_entries(storage: Storage) -> None:
    model = MemoryStore()
    odd = "a label with \0 and \ud800" * 500
    with storage.writing() as transaction:
        for position in range(8):
            for store in (model, transaction):
                store.add(note(position), ["all"] if position % 2 else ["all", odd])
            if position == 4:
                write(transaction)
        for index_key in ("all", odd, "none"):
            for newest in (None, 0, 1, 4, 99):
                for before in (None, 0, 3, 6, 99):
                    found = transaction.find(index_key, newest=newest, before=before)
                    assert found == model.find(index_key, newest=newest, before=before)
        write(transaction)
    with storage.reading(3) as earlier:
        assert earlier.find("all", before=99) == model.entries[:3]


def test_a_failed_attempt_rolls_back_only_its_own_changes(storage: Storage) -> None:
    with storage.writing() as transaction:
        transaction.add(note(0), ["all"])
        transaction.kv_put("invitation", "alice", b"first")
        with suppress(KeyError), transaction.attempt():
            transaction.add(note(1), ["all"])
            transaction.kv_put("invitation", "alice", None)
            transaction.put_attachment(TEXT)
            assert transaction.kv_items("invitation") == {}
            assert transaction.attachments([TEXT.digest]) == {TEXT.digest: TEXT}
            raise KeyError
        assert transaction.find("all") == [note(0)]
        write(transaction)
    with storage.reading() as transaction:
        assert transaction.size == 1
        assert transaction.kv_items("invitation") == {"alice": b"first"}
        assert transaction.attachments([TEXT.digest]) == {}


def test_values_can_be_replaced_and_deleted_and_storing_an_attachment_is_idempotent(storage: Storage) -> None:
    for data in (b"first", b"second", None):
        with storage.writing() as transaction:
            transaction.kv_put("invitation", "alice", data)
            transaction.put_attachment(TEXT)
        with storage.reading() as transaction:
            assert transaction.kv_get("invitation", "alice") == data
            assert transaction.kv_get("invitation", "\0") is None
            assert transaction.attachments([TEXT.digest, "\0"]) == {TEXT.digest: TEXT}


def test_appending_from_a_stale_log_head_raises_a_write_conflict(storage: Storage) -> None:
    with storage.writing() as transaction:
        transaction.add(note(0), [])
        write(transaction)
    with storage.engines.writing() as connection:
        stale = Transaction(connection, 0)
        stale.add(note(0), [])
        with pytest.raises(WriteConflictError):
            write(stale)


def test_a_read_transaction_does_not_see_later_writes(storage: Storage) -> None:
    with storage.reading() as reader:
        with storage.writing() as transaction:
            transaction.kv_put("invitation", "alice", b"later")
        assert reader.kv_items("invitation") == {}


@pytest.mark.slow
def test_concurrent_write_transactions_are_serialized(storage: Storage, database_url: str) -> None:
    def count(_: int) -> None:
        with closing(Storage(database_url, "acme")) as own, own.writing() as transaction:
            transaction.kv_put("tally", "", (transaction.kv_get("tally", "") or b"") + b"|")

    with ThreadPoolExecutor(4) as pool:
        [*pool.map(count, range(8))]
    with storage.reading() as transaction:
        assert transaction.kv_get("tally", "") == b"|" * 8


def test_concurrent_initialization_of_an_empty_database_succeeds(database_url: str) -> None:
    with ThreadPoolExecutor(4) as pool:
        [*pool.map(lambda _: Storage(database_url, "acme", create=True).close(), range(4))]


@pytest.mark.parametrize(
    ("harm", "code"),
    [
        ("DROP TABLE identity", "coordinator.needs_restore incomplete"),
        ("UPDATE identity SET version = 99", "coordinator.database_format"),
        ("UPDATE identity SET version = 3", "coordinator.needs_restore incomplete"),
        ("UPDATE identity SET organisation = 'zebra'", "coordinator.other_organization"),
        ("DROP TABLE labels", "coordinator.needs_restore incomplete"),
        ("DELETE FROM identity", "coordinator.needs_restore incomplete"),
        ("DELETE FROM head", "coordinator.needs_restore incomplete"),
        ("UPDATE head SET entries = 7", "coordinator.needs_restore incomplete"),
    ],
)
@pytest.mark.slow
def test_an_incomplete_or_incompatible_database_is_refused(
    storage: Storage, database_url: str, harm: str, code: str
) -> None:
    with storage.engines.writing() as connection:
        connection.exec_driver_sql(harm)
    assert code_of_opening(database_url) == code


@pytest.mark.slow
def test_a_partly_restored_dump_without_its_key_constraints_is_refused(postgresql_url: str) -> None:
    with closing(Storage(postgresql_url, "acme", create=True)) as made, made.engines.writing() as connection:
        connection.exec_driver_sql("ALTER TABLE papers DROP CONSTRAINT papers_key")
    assert code_of_opening(postgresql_url) == "coordinator.needs_restore incomplete"


@pytest.mark.slow
def test_postgresql_with_synchronous_commit_off_is_refused(postgresql_url: str) -> None:
    forgetful = f"{postgresql_url}?options=-c%20synchronous_commit%3Doff"
    assert code_of_opening(forgetful) == "coordinator.storage_unsafe"


def test_opening_a_missing_database_does_not_create_it_unless_requested(
    database_url: str, tmp_path: Path
) -> None:
    assert code_of_opening(database_url, create=False) == "coordinator.needs_restore no_database"
    assert not [*tmp_path.iterdir()]


@pytest.mark.parametrize(
    ("database", "code"),
    [
        ("sqlite:///:memory:", "usage.settings database"),
        ("mysql://db.example/log", "usage.settings database"),
        ("postgresql://alice:se@cret@db.example/log", "usage.settings database"),
        ("postgresql://alice:secret@127.0.0.1:1/log", "coordinator.cannot_write"),
        ("/no/such/directory/log.db", "coordinator.cannot_write"),
    ],
)
def test_an_unusable_database_url_is_refused_without_revealing_its_password(database: str, code: str) -> None:
    with pytest.raises(UserFacingError) as refused:
        Storage(database, "acme", create=True)
    assert refused.value.code_and_cause == code
    assert "cret" not in str(refused.value)


def test_a_database_url_is_displayed_without_its_password() -> None:
    assert "secret" not in address_of("postgresql://alice:secret@db.example/log?password=secret")


def test_a_file_that_is_not_a_sqlite_database_is_refused(tmp_path: Path) -> None:
    (tmp_path / "log.db").write_bytes(b"something else" * 100)
    assert code_of_opening(str(tmp_path / "log.db")) == "coordinator.storage"


def test_a_sqlite_database_is_private_and_durable_and_readers_cannot_write(tmp_path: Path) -> None:
    with closing(Engines(str(tmp_path / "log.db"))) as engines:
        with engines.writing() as connection:
            assert connection.exec_driver_sql("PRAGMA synchronous").scalar() == 2
            assert connection.exec_driver_sql("PRAGMA journal_mode").scalar() == "wal"
        with pytest.raises(UserFacingError, match="readonly"), engines.reading() as connection:
            connection.exec_driver_sql("CREATE TABLE other (number INTEGER)")
    assert (tmp_path / "log.db").stat().st_mode & 0o777 == 0o600


def test_an_index_key_lookup_does_not_scan_a_whole_table(tmp_path: Path) -> None:
    asked: list[str] = []
    with (
        closing(Storage(str(tmp_path / "log.db"), "acme", create=True)) as storage,
        storage.reading(9) as reader,
    ):
        driver = reader.connection.connection.driver_connection
        assert isinstance(driver, sqlite3.Connection)
        driver.set_trace_callback(asked.append)
        reader.find("all", newest=1)
        plan = [row[3] for row in driver.execute(f"EXPLAIN QUERY PLAN {asked[-1]}")]
    assert {step.split()[1] for step in plan if step.startswith("SEARCH")} == {"labels", "entries"}
