# SPDX-License-Identifier: Apache-2.0
"""The tables, and the error of a database that has others."""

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
from quorumseal.terminal.untrusted_text import shell_quote

FORMAT: Final = 1
VERSION: Final = 2
"""Of the tables, and of the labels, papers and snapshot in them.  ``migrations`` leads here."""

metadata: Final = MetaData(naming_convention={"pk": "%(table_name)s_key"})
# SQLite makes only its own INTEGER the key that rows are ordered by.
_POSITION: Final = BigInteger().with_variant(Integer, "sqlite")

identity: Final = Table(
    "identity",
    metadata,
    Column("format", Integer, nullable=False),
    Column("version", Integer, nullable=False),
    Column("organisation", Text, primary_key=True),
    Column("location", Text, nullable=False),
)
head: Final = Table(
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
    Column("nodes", LargeBinary, nullable=False),  # its leaf, and the subtrees that it completes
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
papers: Final = Table(
    "papers",
    metadata,
    Column("kind", Text, primary_key=True),
    Column("name", Text, primary_key=True),
    Column("data", LargeBinary, nullable=False),
)

_NAMES: Final = {
    "sqlite": "SELECT name FROM sqlite_master",
    "postgresql": "SELECT relname FROM pg_class WHERE pg_table_is_visible(oid)",
}
_TABLE_OF_FORMAT_0: Final = "log_head"


class OlderDatabaseError(UserFacingError):
    """Until it is upgraded, it can only be backed up or replaced."""

    def __init__(self, version: int) -> None:
        super().__init__(
            "coordinator.database_older",
            "an older quorumseal made this database",
            "Stop all older coordinators. Then this backs it up, and upgrades it:",
            command="quorumseal coordinator run",
        )
        self.version = version


def find_organization(connection: Connection, expected: str | None) -> str | None:
    """Return whose database this is, or None without tables; refuse one that no coordinator may use."""
    names = {*connection.exec_driver_sql(_NAMES[connection.dialect.name]).scalars()}
    if _TABLE_OF_FORMAT_0 in names:
        raise UserFacingError(
            "coordinator.database_format",
            "this database is of format 0, which this quorumseal does not read",
            "Name an empty database, and found the organization anew.",
        )
    whole = {*metadata.tables}
    if connection.dialect.name == "postgresql":  # a restored dump adds the keys last
        whole |= {f"{name}_key" for name in metadata.tables}
    if not whole & names:
        return None
    columns = select(identity.c.format, identity.c.version, identity.c.organisation)
    row = connection.execute(columns).first() if identity.name in names else None
    if row is None or row.version < 1:
        raise incomplete()
    if row.format != FORMAT or row.version > VERSION:
        raise newer_database()
    if expected not in (None, row.organisation):
        raise UserFacingError(
            "coordinator.other_organization",
            f"this database belongs to {shell_quote(row.organisation)}, not to {expected}",
            "Name this organization's own database.",
        )
    if row.version < VERSION:
        raise OlderDatabaseError(row.version)
    if not whole <= names or not _ends_at_its_head(connection):
        raise incomplete()
    return str(row.organisation)


def newer_database() -> UserFacingError:
    return UserFacingError(
        "coordinator.database_format",
        "a newer quorumseal made or upgraded this database",
        "Install the newer one here, too, in its checkout:",
        command="pipx install --force '.[agent,coordinator,postgresql]'",
    )


def incomplete() -> UserFacingError:
    return UserFacingError(
        "coordinator.incomplete",
        "parts of this database are missing, as after a restore that broke off",
        "Restore it again:",
        command=RESTORE,
    )


def _ends_at_its_head(connection: Connection) -> bool:
    newest = select(func.coalesce(func.max(entries.c.position), -1)).scalar_subquery()
    return [*connection.execute(select(head.c.entries - newest)).scalars()] == [1]
