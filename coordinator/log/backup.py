# SPDX-License-Identifier: Apache-2.0
"""Creates and opens database backups, and replaces a database atomically.

A backup is always an SQLite file, even for a PostgreSQL database. A backup and a restore can therefore also
migrate a coordinator between SQLite and PostgreSQL.
"""

import os
import sqlite3
from collections.abc import Iterator
from contextlib import closing, contextmanager, suppress
from datetime import UTC, datetime
from itertools import count
from pathlib import Path
from tempfile import TemporaryDirectory
from typing import Final

from coordinator.log.tip import LogTip, load_tip
from coordinator.storage.database_copy import copy_database
from coordinator.storage.engines import Engines, file_of
from coordinator.storage.errors import CannotWriteError
from coordinator.storage.migrations import migrate, tables_of
from coordinator.storage.private_files import open_private_file, sync_to_disk
from coordinator.storage.restore_detection import forget_location
from coordinator.storage.sqlite import lock_file
from coordinator.storage.storage import Storage, Transaction, read_version
from coordinator.storage.tables import VERSION
from quorumseal.errors import UserFacingError
from quorumseal.proofs.strict_json.values import check_name
from quorumseal.system.files import is_present, on_os_error
from quorumseal.terminal.untrusted_text import shell_quote, visible

_SIDE_FILE_SUFFIXES: Final = ("-wal", "-shm", "-journal")
_TYPES: Final = {int: "integer", str: "text", bytes: "blob"}
_SQLITE_HEADER: Final = b"SQLite format 3\0"
_LAST_BACKUP: Final = "backup", "time"
"""The kind and the name of the key-value item that has the Unix time of the last backup."""


def is_backup(file: Path) -> bool:
    """Return whether the file starts with the SQLite header. The contents are not validated."""
    with suppress(OSError):
        if file.is_file():
            with file.open("rb") as stream:
                return stream.read(len(_SQLITE_HEADER)) == _SQLITE_HEADER
    return False


def write_backup(database: str, file: Path, organization: str, *, replace: bool = False) -> LogTip | None:
    """Write a validated backup to a file, and return its log tip. The coordinator can keep running."""
    if is_present(file) and not replace:
        raise _unusable(f"{shell_quote(str(file))} already exists", "Specify a file name that is not in use.")

    is_older = read_version(database, organization) < VERSION
    with closing(Engines(database)) as engines, _draft(file) as draft:
        # Rows are copied instead of pages, because the free space in a page can still contain a key.
        with closing(Engines(str(draft))) as copy:
            copy_database(engines, copy)
        _mark_as_copy(draft)

        # The backup keeps its old schema so that the older program can use it. Only a copy is upgraded.
        with _draft(file) as trial:
            if is_older:
                opened = open_backup(draft, trial, organization)
            else:
                opened = Storage(str(draft), organization)
            with closing(opened), opened.reading() as reader:
                tip = load_tip(reader)

        _mark_as_copy(draft)
        sync_to_disk(draft)
        if replace:
            draft.replace(file)
        else:
            os.link(draft, file)  # Unlike a rename, a link never overwrites a file.
        return tip


def record_backup(database: str, organization: str, at: datetime) -> None:
    """Save a backup's time in the database, where a coordinator on another computer can read it too.

    A backup of an older or read-only database must still succeed, so errors are ignored. The alert for a
    missing backup then fires as if the backup had not been made.
    """
    with (
        suppress(UserFacingError),
        closing(Storage(database, organization)) as storage,
        storage.writing() as transaction,
    ):
        if storage.engines.postgresql:  # Without a connected replica, an ordinary commit would never end.
            transaction.connection.exec_driver_sql("SET LOCAL synchronous_commit = local")
        transaction.kv_put(*_LAST_BACKUP, b"%d" % at.timestamp())


def find_last_backup(transaction: Transaction) -> datetime | None:
    """Return the time that ``record_backup`` saved, unless it is missing or damaged."""
    with suppress(ValueError, OverflowError, OSError):
        if stored := transaction.kv_get(*_LAST_BACKUP):
            return datetime.fromtimestamp(int(stored), UTC)
    return None


def replace_database(database: str, file: Path) -> str | None:
    """Replace a database with a file from ``temporary_directory``. Return where any previous data is now."""
    _mark_as_copy(file)

    if target := file_of(database):
        with os.fdopen(lock_file(target)):
            sync_to_disk(file)
            former = _move_aside(target)
            file.replace(target)
            sync_to_disk(target.parent)
        return former

    with closing(Engines(str(file))) as original, closing(Engines(database)) as replaced:
        schema = copy_database(original, replaced)
    return f"schema {schema} of the database" if schema else None


def abandon_database(database: str) -> None:
    """Mark a PostgreSQL database that is no longer used as moved. Do nothing if it is unreachable.

    A standby that is still configured with this database then waits for the witnesses, who will have seen
    newer entries, instead of writing a second history.
    """
    if file_of(database) is None:
        with (
            suppress(UserFacingError),
            closing(Engines(database)) as engines,
            engines.writing() as connection,
        ):
            forget_location(connection)


def organization_of_backup(file: Path) -> str:
    """Return the organization that a backup claims to belong to. The claim is not authenticated."""
    with _reading(file) as backup:
        row = backup.execute("SELECT min(organisation) FROM identity").fetchone()
        return check_name(str(row[0]))


def open_backup(file: Path, draft: Path, organization: str) -> Storage:
    """Copy a backup to the temporary file ``draft``, upgrade the copy's schema if needed, and open it."""
    with _reading(file) as original, closing(sqlite3.connect(draft)) as copy:
        original.backup(copy)

        # SQLite stores a value of any type in any column, which the readers do not expect.
        for table in tables_of(read_version(str(draft), organization)):
            tests = (f"typeof({column.name}) != '{_TYPES[column.type.python_type]}'" for column in table.c)
            mistyped_rows = f"SELECT 1 FROM {table.name} WHERE {' OR '.join(tests)}"  # noqa: S608
            if copy.execute(mistyped_rows).fetchone():
                raise _unusable(f"its table {table.name} has been edited", "Use a different backup.")

    if read_version(str(draft), organization) < VERSION:
        with closing(Engines(str(draft))) as engines, engines.writing() as connection:
            migrate(connection)
    return Storage(str(draft), organization)


@contextmanager
def _reading(file: Path) -> Iterator[sqlite3.Connection]:
    try:
        # With immutable=1, SQLite neither reads nor creates a journal file next to the backup.
        with closing(sqlite3.connect(f"{file.resolve().as_uri()}?mode=ro&immutable=1", uri=True)) as backup:
            yield backup
    except sqlite3.DatabaseError as error:
        reason = f"cannot read or copy {shell_quote(str(file))}: {visible(str(error))}"
        next_step = "Check the free space next to the database, or use a different backup."
        raise _unusable(reason, next_step) from None


def _mark_as_copy(draft: Path) -> None:
    with closing(Engines(str(draft))) as engines, engines.writing() as connection:
        forget_location(connection)
    with closing(sqlite3.connect(draft)) as copy:
        copy.execute("PRAGMA journal_mode = DELETE")  # This leaves a single file, with no write-ahead log.


def _move_aside(target: Path) -> str | None:
    """Rename a database and its journal files. SQLite would apply a leftover journal to the new database."""
    names = (f"{target}.before-{number}" for number in count(1))
    new_path = next(name for name in names if not is_present(name))

    existed = is_present(target)
    for suffix in (*_SIDE_FILE_SUFFIXES, ""):
        with suppress(FileNotFoundError):
            Path(f"{target}{suffix}").rename(f"{new_path}{suffix}")
    return new_path if existed else None


@contextmanager
def temporary_directory(database: str, data_dir: Path) -> Iterator[Path]:
    """Yield a private directory next to an SQLite database, or else in the data directory.

    The system's temporary directory is often too small for a database, especially in a container.
    """
    file = file_of(database)
    parent = file.parent if file else data_dir
    with on_os_error(f"Cannot write to {shell_quote(str(parent))}", "Check its permissions and free space."):
        directory = TemporaryDirectory(prefix=".restore-", dir=parent)

    with directory as path:
        yield Path(path)


@contextmanager
def _draft(file: Path) -> Iterator[Path]:
    """Yield an empty temporary file in the same directory as ``file``, so that it can be renamed to it."""
    draft = file.with_name(f".{file.name}.{os.urandom(8).hex()}.draft")
    try:
        try:
            os.close(open_private_file(draft))
            yield draft
            sync_to_disk(file.parent)
        finally:
            for suffix in ("", *_SIDE_FILE_SUFFIXES):
                Path(f"{draft}{suffix}").unlink(missing_ok=True)
    except (OSError, sqlite3.OperationalError, CannotWriteError) as error:
        reason = error.strerror if isinstance(error, OSError) else error
        if isinstance(error, CannotWriteError):
            if not error.is_disk_full:  # The database is only read, so a full disk must be the backup's.
                raise
            reason = "the disk is full"

        next_step = "Check that the directory exists, has free space, and is writable."
        raise _unusable(f"cannot write to {shell_quote(str(file.parent))}: {reason}", next_step) from None


def _unusable(reason: str, next_step: str) -> UserFacingError:
    return UserFacingError("backup.unusable", reason, next_step)
