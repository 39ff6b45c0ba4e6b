# SPDX-License-Identifier: Apache-2.0
"""Upgrades an older database schema in one transaction, after locking the database and backing it up.

``coordinator run`` does this when it starts, so that containers and services need no second step. An upgrade
either completes or changes nothing. There are no downgrade migrations, because the backup and any agent's
copy of the log already allow a rollback.
"""

import logging
import os
from collections.abc import Iterator
from contextlib import closing, contextmanager
from pathlib import Path

from sqlalchemy import func, select

from coordinator.log.backup import write_backup
from coordinator.storage.engines import Engines
from coordinator.storage.migrations import migrate
from coordinator.storage.postgresql import WRITER_LOCK, has_other_coordinator
from coordinator.storage.sqlite import lock_file
from coordinator.storage.storage import read_version
from coordinator.storage.tables import VERSION
from quorumseal.errors import UserFacingError

_log = logging.getLogger(__name__)


def upgrade_database(database: str, organization: str, backups: Path) -> None:
    """Back up and upgrade the database if its schema is older. An interrupted upgrade is safe to repeat."""
    if read_version(database, organization) == VERSION:
        return

    with closing(Engines(database)) as engines, _exclusive_access(engines):
        version = read_version(database, organization)
        if version == VERSION:  # Another process upgraded it.
            return

        backup = backups / f"{organization}-version-{version}.backup"
        _log.info("Backing up the database (schema version %d) to %s before upgrading it.", version, backup)
        # Every attempt uses the same file name, so that a service in a restart loop does not fill the disk.
        for draft in backups.glob(f".*{backup.name}.*.draft*"):
            draft.unlink()
        write_backup(database, backup, organization, replace=True)

        with engines.writing() as connection:
            migrate(connection)
    _log.info("Upgraded the database to schema version %d.", VERSION)


@contextmanager
def _exclusive_access(engines: Engines) -> Iterator[None]:
    """Hold the writer lock during the block, or raise an error if any coordinator is running."""
    if engines.file is not None:
        with os.fdopen(lock_file(engines.file)):
            yield
        return

    with engines.reading() as connection:
        # This transaction is idle during the whole backup, so the server's own timeout must not apply.
        connection.exec_driver_sql("SET LOCAL idle_in_transaction_session_timeout = 0")
        is_locked = connection.scalar(select(func.pg_try_advisory_xact_lock(WRITER_LOCK)))
        if not is_locked or has_other_coordinator(connection):
            raise UserFacingError(
                "coordinator.running",
                "the database needs an upgrade, but another coordinator is still using it",
                "Nothing was changed. Stop all older coordinators, including standbys, and then run:",
                command="quorumseal coordinator run",
            )
        yield
