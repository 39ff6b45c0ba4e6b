# SPDX-License-Identifier: Apache-2.0
"""The database schema, and the checks that reject an incompatible or incomplete database."""

from typing import Final

from sqlalchemy import (
    BigInteger,
    Column,
    Connection,
    Integer,
    LargeBinary,
    MetaData,
    Table,
    Text,
    func,
    select,
)

from coordinator.storage.errors import RESTORE
from quorumseal.errors import UserFacingError
from quorumseal.system.libraries import upgrade_command
from quorumseal.terminal.untrusted_text import shell_quote

FORMAT: Final = 1
VERSION: Final = 4
"""The schema version. It also covers the formats of index keys, key-value items, and the snapshot."""
OLDEST_VERSION: Final = 4
"""The first schema version, from which the migrations start."""

metadata: Final = MetaData(naming_convention={"pk": "%(table_name)s_key"})
# SQLite uses a primary key as the row ID only if the column's type is exactly INTEGER.
_POSITION: Final = BigInteger().with_variant(Integer, "sqlite")

identity: Final = Table(
    "identity",
    metadata,
    Column("format", Integer, nullable=False),
    Column("version", Integer, nullable=False),
    # Every version must be able to read this table, so the column keeps its original spelling.
    Column("organisation", Text, key="organization", primary_key=True),
    Column("location", Text, nullable=False),
)
tip: Final = Table(
    "head",
    metadata,
    Column("entries", BigInteger, nullable=False),
    Column("checkpoint", LargeBinary, nullable=False),
    Column("snapshot", LargeBinary, nullable=False),
    Column("one", Integer, primary_key=True, autoincrement=False, server_default="1"),
)
finished_logs: Final = Table(
    "finished_logs",
    metadata,
    Column("origin", Text, primary_key=True),
    Column("first", BigInteger, nullable=False),
    Column("size", BigInteger, nullable=False),
    Column("checkpoint", LargeBinary, nullable=False),
)
entries: Final = Table(
    "entries",
    metadata,
    Column("position", _POSITION, primary_key=True, autoincrement=False),
    Column("nodes", LargeBinary, nullable=False),  # The entry's leaf hash and the subtrees that it completes.
    Column("data", LargeBinary, nullable=False),
)
labels: Final = Table(
    "labels",
    metadata,
    Column("label", LargeBinary, primary_key=True),
    Column("position", BigInteger, primary_key=True),
    sqlite_with_rowid=False,
)
attachments: Final = Table(
    "attachments",
    metadata,
    Column("digest", Text, primary_key=True),
    Column("data", LargeBinary, nullable=False),
)
# This table is the key-value store for data outside the log, such as invitations and service state.
papers: Final = Table(
    "papers",
    metadata,
    Column("kind", Text, primary_key=True),
    Column("name", Text, primary_key=True),
    Column("data", LargeBinary, nullable=False),
)
SECRETS: Final = "secrets"
"""The service name under which keys are stored. Its key-value items never leave or enter a database."""

_NAMES: Final = {
    "sqlite": "SELECT name FROM sqlite_master",
    "postgresql": "SELECT relname FROM pg_class WHERE pg_table_is_visible(oid)",
}


class OlderDatabaseError(UserFacingError):
    """The database has an older schema. Until it is upgraded, it can only be backed up."""

    def __init__(self, version: int) -> None:
        super().__init__(
            "coordinator.database_older",
            "this database was created by an older version of Quorumseal",
            "Stop all coordinators that run the older version. Then, to back up and upgrade the database:",
            command="quorumseal coordinator run",
        )
        self.version = version


def find_organization(connection: Connection, expected: str | None) -> str | None:
    """Validate the database, and return the name of its organization, or None if it has no tables.

    Raises:
        OlderDatabaseError: The database needs an upgrade.
        UserFacingError: The database is incomplete, has an unsupported format, or belongs to an organization
            other than ``expected``.
    """
    existing = set(connection.exec_driver_sql(_NAMES[connection.dialect.name]).scalars())
    required = set(metadata.tables)
    if connection.dialect.name == "postgresql":  # Restoring a dump creates the primary keys last.
        required |= {f"{name}_key" for name in metadata.tables}
    if required.isdisjoint(existing):
        return None

    if identity.name not in existing:
        raise incomplete()
    columns = select(identity.c.format, identity.c.version, identity.c.organization)
    row = connection.execute(columns).first()
    if row is None or row.version < OLDEST_VERSION:
        raise incomplete()

    if row.format != FORMAT or row.version > VERSION:
        raise newer_database()
    if expected is not None and row.organization != expected:
        raise UserFacingError(
            "coordinator.other_organization",
            f"this database belongs to {shell_quote(row.organization)}, not to {expected}",
            "Specify the database that belongs to this organization.",
        )
    if row.version < VERSION:
        raise OlderDatabaseError(row.version)

    # This check comes last, because another version can have other tables.
    if not required <= existing or not _ends_at_its_tip(connection):
        raise incomplete()
    return str(row.organization)


def newer_database() -> UserFacingError:
    """Return the error for a database whose schema is newer than this program supports."""
    return UserFacingError(
        "coordinator.database_format",
        "this database was created or upgraded by a newer version of Quorumseal",
        "Install the newer version on this server too, from its source directory.",
        command=upgrade_command(),
    )


def incomplete() -> UserFacingError:
    """Return the error for a database with missing or inconsistent data."""
    return UserFacingError(
        "coordinator.needs_restore",
        "parts of this database are missing, possibly because a restore was interrupted",
        "To restore the database again:",
        cause="incomplete",
        command=RESTORE,
    )


def _ends_at_its_tip(connection: Connection) -> bool:
    newest = select(func.coalesce(func.max(entries.c.position), -1)).scalar_subquery()
    differences = connection.execute(select(tip.c.entries - newest)).scalars()
    # There must be exactly one tip, whose size is one more than the newest entry's position.
    return list(differences) == [1]
