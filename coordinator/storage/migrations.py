# SPDX-License-Identifier: Apache-2.0
"""How the tables of each older version become those of the next.

To change a table, or the form of a label, paper or snapshot: raise ``tables.VERSION``, add a migration here,
and keep the tables as they were in ``tables_of``.  A migration that was released never changes, and neither
does ``identity``: by it, every version knows a newer one.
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
    """A backup keeps its database's version, so that the older program can go back to it."""
    return [*{**metadata.tables, **({"head": _HEAD_1} if version < 2 else {})}.values()]


def _give_the_head_a_constant_key(operations: "Operations") -> None:
    """The key was the size, so each commit wrote an index as well.

    The size gets another name, too.  Version 1 looks at the version only when it starts: a standby that slept
    through the upgrade would write on.  Now it fails at its first statement.
    """
    with operations.batch_alter_table("head") as head:
        head.drop_constraint("head_key", type_="primary")
        head.alter_column("size", new_column_name="entries")
        head.add_column(Column("one", Integer, nullable=False, server_default="1"))
        head.create_primary_key("head_key", ["one"])


_MIGRATIONS: Final = {1: _give_the_head_a_constant_key}
"""By the version that each begins with."""


def migrate(connection: Connection) -> None:
    """Bring the tables to this version, in the caller's transaction: both databases can take all back."""
    from alembic.migration import MigrationContext  # only who migrates waits for this import
    from alembic.operations import Operations

    if connection.dialect.name == "postgresql":  # every transaction reads it, so all others wait
        connection.exec_driver_sql("LOCK TABLE identity")
    operations = Operations(MigrationContext.configure(connection))
    for version in range(connection.execute(select(identity.c.version)).scalar_one(), VERSION):
        _MIGRATIONS[version](operations)
    connection.execute(update(identity).values(version=VERSION))
    find_organization(connection, None)  # refuses what is not whole
