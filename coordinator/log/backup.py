# SPDX-License-Identifier: Apache-2.0
"""Creates consistent database backups, and restores them atomically.

A backup is always an SQLite file, even for a PostgreSQL database. A backup and a restore can therefore also
migrate a coordinator between SQLite and PostgreSQL.
"""

import os
import sqlite3
from collections.abc import Iterator
from contextlib import closing, contextmanager, suppress
from itertools import count
from pathlib import Path
from tempfile import TemporaryDirectory
from typing import Final

from coordinator.log.head import LogHead, load_head
from coordinator.storage.database_copy import copy_database
from coordinator.storage.engines import Engines, file_of
from coordinator.storage.migrations import migrate
from coordinator.storage.private_files import open_private_file, sync_to_disk
from coordinator.storage.restore_detection import forget_location
from coordinator.storage.sqlite import lock_file
from coordinator.storage.storage import Storage, read_version
from coordinator.storage.tables import VERSION, find_organization
from quorumseal.errors import UserFacingError

_SIDE_FILE_SUFFIXES: Final = ("-wal", "-shm", "-journal")
_SQLITE_HEADER: Final = b"SQLite format 3\0"


def is_backup(file: Path) -> bool:
    """Return whether the file starts with the SQLite header. The contents are not validated."""
    with suppress(OSError):
        if file.is_file():
            with file.open("rb") as stream:
                return stream.read(len(_SQLITE_HEADER)) == _SQLITE_HEADER
    return False


def write_backup(database: str, file: Path, organization: str, *, replace: bool = False) -> LogHead | None:
    """Write a validated backup to a file, and return its log head. The coordinator can keep running."""
    if file.exists() and not replace:
        raise _unusable(f"{file} already exists", "Specify a file name that is not in use.")
    is_older = read_version(database, organization) < VERSION
    with closing(Engines(database)) as engines, _draft(file) as draft:
        # Rows are copied instead of pages, because the free space in a page can still contain a key.
        with closing(Engines(str(draft))) as copy:
            copy_database(engines, copy)
        # The backup keeps its old schema so that the older program can use it. Validate an upgraded copy.
        if is_older:
            with _draft(file) as trial:
                _copy_file(draft, trial, "mode=rw")
                _, head = _examine(trial, organization, name=file)
            _mark_as_copy(draft)
        else:
            _, head = _examine(draft, organization, name=file)
        sync_to_disk(draft)
        (os.replace if replace else os.link)(draft, file)  # Unlike a rename, a link never overwrites a file.
        return head


def restore_backup(database: str, file: Path, organization: str) -> tuple[LogHead | None, str | None]:
    """Replace a database with a backup.

    Returns:
        The restored log head, and a description of where the previous data was moved, if there was any.
    """
    _check_replaceable(database, organization)
    if target := file_of(database):
        with _draft(target) as draft:
            lock = lock_file(target)
            try:
                _, head = _read_backup(file, draft, organization)
                sync_to_disk(draft)
                former = _move_aside(target)
                draft.replace(target)
            finally:
                os.close(lock)
        return head, former
    with _temporary_file() as copy:
        _, head = _read_backup(file, copy, organization)
        with closing(Engines(str(copy))) as original, closing(Engines(database)) as replaced:
            schema = copy_database(original, replaced)
    return head, f"schema {schema} of the database" if schema else None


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


def examine_backup(file: Path, organization: str | None) -> tuple[str, LogHead | None]:
    """Validate a backup without modifying it, and return its organization's name and its log head."""
    with _temporary_file() as copy:
        return _read_backup(file, copy, organization)


def _check_replaceable(database: str, organization: str) -> None:
    """Refuse to overwrite a database of another organization or format. A damaged database is accepted."""
    file = file_of(database)
    try:
        if file is None or file.exists():
            with closing(Engines(database)) as engines, engines.reading() as connection:
                find_organization(connection, organization)
    except UserFacingError as error:
        if error.code in ("coordinator.other_organization", "coordinator.database_format"):
            raise


def _read_backup(file: Path, draft: Path, organization: str | None) -> tuple[str, LogHead | None]:
    if not is_backup(file):
        raise _unusable(f"{file} is not a backup", "Check the file name.")
    # With immutable=1, SQLite neither reads nor creates a journal file next to the backup.
    _copy_file(file, draft, "mode=ro&immutable=1")
    return _examine(draft, organization, name=file)


def _copy_file(file: Path, draft: Path, uri_options: str) -> None:
    try:
        with (
            closing(sqlite3.connect(f"{file.resolve().as_uri()}?{uri_options}", uri=True)) as original,
            closing(sqlite3.connect(draft)) as copy,
        ):
            original.backup(copy)
    except sqlite3.OperationalError as error:
        raise _unusable(f"cannot copy {file}: {error}", f"Check the free space in {draft.parent}.") from None
    except sqlite3.DatabaseError as error:
        raise _damaged(file, str(error)) from None


def _examine(draft: Path, organization: str | None, *, name: Path) -> tuple[str, LogHead | None]:
    """Check the integrity of a temporary copy, upgrade its schema if needed, and mark it as a copy."""
    try:
        with closing(sqlite3.connect(draft)) as copy:
            (message,) = copy.execute("PRAGMA integrity_check(1)").fetchone()
    except sqlite3.DatabaseError as error:
        message = str(error)
    if message != "ok":
        raise _damaged(name, message)
    if read_version(str(draft), organization) < VERSION:
        with closing(Engines(str(draft))) as engines, engines.writing() as connection:
            migrate(connection)
    with closing(Storage(str(draft), organization)) as storage, storage.reading() as transaction:
        head = load_head(transaction)
    _mark_as_copy(draft)
    return storage.organization, head


def _mark_as_copy(draft: Path) -> None:
    with closing(Engines(str(draft))) as engines, engines.writing() as connection:
        forget_location(connection)
    with closing(sqlite3.connect(draft)) as copy:
        copy.execute("PRAGMA journal_mode = DELETE")  # This leaves a single file, with no write-ahead log.


def _move_aside(target: Path) -> str | None:
    """Rename a database and its journal files. SQLite would apply a leftover journal to the new database."""
    names = (f"{target}.before-{number}" for number in count(1))
    new_path, existed = next(name for name in names if not Path(name).exists()), target.exists()
    for suffix in (*_SIDE_FILE_SUFFIXES, ""):
        with suppress(FileNotFoundError):
            Path(f"{target}{suffix}").rename(f"{new_path}{suffix}")
    return new_path if existed else None


@contextmanager
def _temporary_file() -> Iterator[Path]:
    with TemporaryDirectory(prefix="quorumseal-") as directory:
        yield Path(directory) / "backup.db"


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
    except (OSError, sqlite3.OperationalError) as error:
        reason = error.strerror if isinstance(error, OSError) else error
        next_step = "Check that the directory exists, has free space, and is writable."
        raise _unusable(f"cannot write to {file.parent}: {reason}", next_step) from None


def _damaged(file: Path, message: str) -> UserFacingError:
    return _unusable(f"{file} is damaged: {message.splitlines()[-1]}", "Use a different backup.")


def _unusable(reason: str, next_step: str) -> UserFacingError:
    return UserFacingError("backup.unusable", reason, next_step)
