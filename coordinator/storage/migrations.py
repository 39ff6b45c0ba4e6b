# SPDX-License-Identifier: Apache-2.0
"""Schema migrations, each of which upgrades the database by one version.

To change a table, or the format of a label, a key-value item, or the snapshot: increase ``tables.VERSION``,
add a migration here, and keep the old table definitions in ``tables_of``. Never change a migration that has
been released. Never change the ``identity`` table either, because older programs read it to recognize a newer
database.
"""

from typing import TYPE_CHECKING, Final

from sqlalchemy import BigInteger, Column, Connection, Integer, LargeBinary, MetaData, Table, select, update

from coordinator.storage.tables import VERSION, find_organization, identity, metadata

if TYPE_CHECKING:
    from alembic.operations import Operations

_HEAD_1: Final = Table(
    "head",
    MetaData(naming_convention=metadata.naming_convention),
    Column("size", BigInteger, primary_key=True, autoincrement=False),
    Column("checkpoint", LargeBinary, nullable=False),
    Column("snapshot", LargeBinary, nullable=False),
)


def tables_of(version: int) -> list[Table]:
    """Return the tables of a schema version. Backups keep their version, so that a downgrade can use them."""
    return [*{**metadata.tables, **({"head": _HEAD_1} if version < 2 else {})}.values()]


def _give_head_a_constant_key(operations: "Operations") -> None:
    """Migrate from version 1, where the primary key was the log size and every commit updated its index.

    The size column is also renamed on purpose. A version 1 coordinator checks the schema version only at
    startup, so a standby that was suspended during the upgrade would otherwise keep writing. With the new
    name, its first SQL statement fails.
    """
    with operations.batch_alter_table("head") as head:
        head.drop_constraint("head_key", type_="primary")
        head.alter_column("size", new_column_name="entries")
        head.add_column(Column("one", Integer, nullable=False, server_default="1"))
        head.create_primary_key("head_key", ["one"])


_MIGRATIONS: Final = {1: _give_head_a_constant_key}
"""The migrations, keyed by the version that they upgrade from."""


def migrate(connection: Connection) -> None:
    """Upgrade the schema to the current version in the caller's transaction, so that it is atomic."""
    from alembic.migration import MigrationContext  # Alembic is slow to import and rarely needed.
    from alembic.operations import Operations

    # Every transaction reads this table, so locking it blocks all other transactions.
    if connection.dialect.name == "postgresql":
        connection.exec_driver_sql("LOCK TABLE identity")
    operations = Operations(MigrationContext.configure(connection))
    for version in range(connection.execute(select(identity.c.version)).scalar_one(), VERSION):
        _MIGRATIONS[version](operations)
    connection.execute(update(identity).values(version=VERSION))
    find_organization(connection, None)  # This raises an error if the result is incomplete.
