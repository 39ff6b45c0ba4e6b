# SPDX-License-Identifier: Apache-2.0
"""Copies a database as it is at one moment, and restores it: whole, or not at all.

A backup is an SQLite file, even of a PostgreSQL database.  So it also takes a log from one kind to the other.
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
from coordinator.storage.files import open_own_file, sync_to_disk
from coordinator.storage.location import forget_location
from coordinator.storage.migrations import migrate
from coordinator.storage.sqlite import lock_file
from coordinator.storage.storage import Storage, read_version
from coordinator.storage.tables import VERSION, find_organization
from quorumseal.errors import UserFacingError

_SIDE_FILE_SUFFIXES: Final = ("-wal", "-shm", "-journal")
_SQLITE_HEADER: Final = b"SQLite format 3\0"


def is_backup(file: Path) -> bool:
    with suppress(OSError):
        if file.is_file():
            with file.open("rb") as stream:
                return stream.read(len(_SQLITE_HEADER)) == _SQLITE_HEADER
    return False


def write_backup(database: str, file: Path, organisation: str, *, replace: bool = False) -> LogHead | None:
    """Copy a database into a new file, also while a coordinator writes; return the head of its log."""
    if file.exists() and not replace:
        raise _unusable(f"there is something at {file} already", "Name a file that is not there.")
    is_older = read_version(database, organisation) < VERSION
    with closing(Engines(database)) as engines, _draft(file) as draft:
        if engines.file is None:
            with closing(Engines(str(draft))) as copy:
                copy_database(engines, copy)
        else:
            _copy_file(engines.file, draft, "mode=rw")
        if is_older:  # it stays so, for the older program; what is examined is an upgraded copy of it
            with _draft(file) as trial:
                _copy_file(draft, trial, "mode=rw")
                _, head = _examine(trial, organisation, name=file)
            _mark_as_copy(draft)
        else:
            _, head = _examine(draft, organisation, name=file)
        sync_to_disk(draft)
        (os.replace if replace else os.link)(draft, file)  # a link replaces nothing
        return head


def restore_backup(database: str, file: Path, organisation: str) -> tuple[LogHead | None, str | None]:
    """Replace a database with a backup; return the head of its log, and where the former database is."""
    _spare_other_organization(database, organisation)
    if target := file_of(database):
        with _draft(target) as draft:
            lock = lock_file(target)
            try:
                _, head = _read_backup(file, draft, organisation)
                sync_to_disk(draft)
                former = _put_aside(target)
                draft.replace(target)
            finally:
                os.close(lock)
        return head, former
    with _temporary_file() as copy:
        _, head = _read_backup(file, copy, organisation)
        with closing(Engines(str(copy))) as original, closing(Engines(database)) as replaced:
            schema = copy_database(original, replaced)
    return head, schema and f"schema {schema} of the database"


def abandon_database(database: str) -> None:
    """Let a standby that still names it wait for the witnesses, who will know more.  It may be lost."""
    if file_of(database) is None:
        with (
            suppress(UserFacingError),
            closing(Engines(database)) as engines,
            engines.writing() as connection,
        ):
            forget_location(connection)


def examine_backup(file: Path, organisation: str | None) -> tuple[str, LogHead | None]:
    """Return whose backup this is, and the head of its log.  The file itself is not touched."""
    with _temporary_file() as copy:
        return _read_backup(file, copy, organisation)


def _spare_other_organization(database: str, organisation: str) -> None:
    """A damaged database is what a restore replaces; somebody else's is not."""
    file = file_of(database)
    try:
        if file is None or file.exists():
            with closing(Engines(database)) as engines, engines.reading() as connection:
                find_organization(connection, organisation)
    except UserFacingError as error:
        if error.code in ("coordinator.other_organization", "coordinator.database_format"):
            raise


def _read_backup(file: Path, draft: Path, organisation: str | None) -> tuple[str, LogHead | None]:
    if not is_backup(file):
        raise _unusable(f"{file} is not a backup", "Check the name.")
    # Immutable: SQLite looks for no journal beside the backup, and makes none.
    _copy_file(file, draft, "mode=ro&immutable=1")
    return _examine(draft, organisation, name=file)


def _copy_file(file: Path, draft: Path, how: str) -> None:
    try:
        with (
            closing(sqlite3.connect(f"{file.resolve().as_uri()}?{how}", uri=True)) as original,
            closing(sqlite3.connect(draft)) as copy,
        ):
            original.backup(copy)
    except sqlite3.OperationalError as error:
        raise _unusable(f"{file} cannot be copied: {error}", f"See that {draft.parent} has room.") from None
    except sqlite3.DatabaseError as error:
        raise _damaged(file, str(error)) from None


def _examine(draft: Path, organisation: str | None, *, name: Path) -> tuple[str, LogHead | None]:
    """Refuse a copy that the organization could not go on with; upgrade it, and mark it as a copy."""
    try:
        with closing(sqlite3.connect(draft)) as copy:
            (said,) = copy.execute("PRAGMA integrity_check(1)").fetchone()
    except sqlite3.DatabaseError as error:
        said = str(error)
    if said != "ok":
        raise _damaged(name, said)
    if read_version(str(draft), organisation) < VERSION:
        with closing(Engines(str(draft))) as engines, engines.writing() as connection:
            migrate(connection)
    with closing(Storage(str(draft), organisation)) as storage, storage.reading() as transaction:
        head = load_head(transaction)
    _mark_as_copy(draft)
    return storage.organisation, head


def _mark_as_copy(draft: Path) -> None:
    with closing(Engines(str(draft))) as engines, engines.writing() as connection:
        forget_location(connection)
    with closing(sqlite3.connect(draft)) as copy:
        copy.execute("PRAGMA journal_mode = DELETE")  # no journal beside the file


def _put_aside(target: Path) -> str | None:
    """Move a database away with its journal, which SQLite would otherwise apply to the next one."""
    names = (f"{target}.before-{number}" for number in count(1))
    aside, was_there = next(name for name in names if not Path(name).exists()), target.exists()
    for suffix in (*_SIDE_FILE_SUFFIXES, ""):
        with suppress(FileNotFoundError):
            Path(f"{target}{suffix}").rename(f"{aside}{suffix}")
    return aside if was_there else None


@contextmanager
def _temporary_file() -> Iterator[Path]:
    with TemporaryDirectory(prefix="quorumseal-") as directory:
        yield Path(directory) / "backup.db"


@contextmanager
def _draft(file: Path) -> Iterator[Path]:
    """Give an empty file beside another, to take its name if all goes well."""
    draft = file.with_name(f".{file.name}.{os.urandom(8).hex()}.draft")
    try:
        try:
            os.close(open_own_file(draft))
            yield draft
            sync_to_disk(file.parent)
        finally:
            for suffix in ("", *_SIDE_FILE_SUFFIXES):
                Path(f"{draft}{suffix}").unlink(missing_ok=True)
    except (OSError, sqlite3.OperationalError) as error:
        reason = error.strerror if isinstance(error, OSError) else error
        next_step = "See that the directory exists, has room, and may be written in."
        raise _unusable(f"nothing can be written to {file.parent}: {reason}", next_step) from None


def _damaged(file: Path, said: str) -> UserFacingError:
    return _unusable(f"{file} is damaged: {said.splitlines()[-1]}", "Name another backup.")


def _unusable(reason: str, next_step: str) -> UserFacingError:
    return UserFacingError("backup.unusable", reason, next_step)
