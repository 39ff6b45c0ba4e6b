# SPDX-License-Identifier: Apache-2.0
"""Upgrades a database of an older version: alone, after a backup, and in one transaction."""

import logging
import os
from collections.abc import Iterator
from contextlib import closing, contextmanager
from pathlib import Path

from sqlalchemy import func, select

from coordinator.log.backup import write_backup
from coordinator.storage.engines import Engines
from coordinator.storage.migrations import migrate
from coordinator.storage.sessions import WRITER_LOCK, has_other_coordinator
from coordinator.storage.sqlite import lock_file
from coordinator.storage.storage import read_version
from coordinator.storage.tables import VERSION
from quorumseal.errors import UserFacingError

_log = logging.getLogger(__name__)


def upgrade_database(database: str, organisation: str, backups: Path) -> None:
    """Do nothing unless it is older.  After an interruption it still is, and all is done again."""
    if read_version(database, organisation) == VERSION:
        return
    with closing(Engines(database)) as engines, _alone(engines):
        if (version := read_version(database, organisation)) == VERSION:  # another one was quicker
            return
        backup = backups / f"{organisation}-version-{version}.backup"
        _log.info("the database is of version %d: it is backed up to %s, then upgraded", version, backup)
        # One name for all attempts: a service that fails and starts again must not fill the disk.
        for draft in backups.glob(f".*{backup.name}.*.draft*"):
            draft.unlink()
        write_backup(database, backup, organisation, replace=True)
        with engines.writing() as connection:
            migrate(connection)
    _log.info("the database is of version %d now", VERSION)


@contextmanager
def _alone(engines: Engines) -> Iterator[None]:
    """Hold the writer's lock; refuse while any coordinator runs."""
    if engines.file is not None:
        with os.fdopen(lock_file(engines.file)):
            yield
        return
    with engines.reading() as connection:  # unlike one that writes, it may be silent during a long backup
        is_locked = connection.scalar(select(func.pg_try_advisory_xact_lock(WRITER_LOCK)))
        if not is_locked or has_other_coordinator(connection):
            raise UserFacingError(
                "coordinator.running",
                "the database needs an upgrade, and another coordinator still uses it",
                "Nothing was changed. Stop all older coordinators, standbys too, and then:",
                command="quorumseal coordinator run",
            )
        yield
