# SPDX-License-Identifier: Apache-2.0
"""Schema migrations, each of which upgrades the database by one version.

To change a table, or the format of an index key, a key-value item, or the snapshot: increase
``tables.VERSION``, add a migration here, and keep the old table definitions in ``_OLD_TABLES``. Never change
a migration that has been released. Never change the ``identity`` table either, because older programs read it
to recognize a newer database.
"""

from collections.abc import Callable
from typing import TYPE_CHECKING, Final

from sqlalchemy import Connection, Table, select, update

from coordinator.storage.postgresql import end_abandoned_reads
from coordinator.storage.tables import VERSION, find_organization, identity, metadata

if TYPE_CHECKING:
    from alembic.operations import Operations


_MIGRATIONS: Final[dict[int, Callable[[Operations], None]]] = {}
"""The migrations, keyed by the version that they upgrade from. None has been needed yet."""
_OLD_TABLES: Final[dict[int, dict[str, Table]]] = {}
"""For each older version, the tables that differ from the current ones, by name."""


def tables_of(version: int) -> list[Table]:
    """Return the tables of a schema version. Backups keep their version, so that a downgrade can use them."""
    tables = dict(metadata.tables)
    tables.update(_OLD_TABLES.get(version, {}))
    return list(tables.values())


def migrate(connection: Connection) -> None:
    """Upgrade the schema to the current version in the caller's transaction, so that it is atomic."""
    from alembic.migration import MigrationContext  # Alembic is slow to import and rarely needed.
    from alembic.operations import Operations

    # Every transaction reads this table, so locking it blocks all other transactions.
    if connection.dialect.name == "postgresql":
        end_abandoned_reads(connection)
        connection.exec_driver_sql("LOCK TABLE identity")

    operations = Operations(MigrationContext.configure(connection))
    stored_version = connection.execute(select(identity.c.version)).scalar_one()
    for version in range(stored_version, VERSION):
        _MIGRATIONS[version](operations)

    connection.execute(update(identity).values(version=VERSION))
    find_organization(connection, None)  # This raises an error if the result is incomplete.
