# SPDX-License-Identifier: Apache-2.0
"""Copies a whole database into another one, of either kind.  What arrives is read back."""

from collections.abc import Iterator, Sequence
from hashlib import sha256
from itertools import count
from typing import Any, Final

from sqlalchemy import Connection, Row, Table, insert, inspect, select

from coordinator.storage.engines import Engines
from coordinator.storage.location import forget_location
from coordinator.storage.migrations import tables_of
from coordinator.storage.sessions import read_coordinators
from coordinator.storage.tables import attachments, identity, metadata
from quorumseal.errors import UserFacingError

_ROWS_PER_READ: Final = 256
_ATTACHMENTS_PER_READ: Final = 8
"""The largest have 16 MiB."""


def copy_database(here: Engines, there: Engines) -> str | None:
    """Copy everything as it is at one moment, even while a coordinator writes.

    Tables that PostgreSQL has there are moved to another schema, whose name is returned.
    """
    with here.reading() as source, there.writing_in_turn() as target:
        aside = _put_tables_aside(target) if there.postgresql else None
        for table in tables_of(source.execute(select(identity.c.version)).scalar_one()):
            table.create(target)
            sent = 0
            for rows in _read_rows(source, table):
                target.execute(insert(table), [row._asdict() for row in rows])
                sent += _sum_of(rows)
            if sent != sum(map(_sum_of, _read_rows(target, table))):
                raise UserFacingError(
                    "backup.unusable",
                    f"the table {table.name} did not arrive as it was sent",
                    "See what the database reports.",
                )
        forget_location(target)
    return aside


def _put_tables_aside(connection: Connection) -> str | None:
    if running := read_coordinators(connection):
        raise UserFacingError(
            "coordinator.running",
            f"the coordinator on {running[0].machine} has the database open",
            "Stop all coordinators first.",
        )
    found = inspect(connection)
    if not (tables := metadata.tables.keys() & {*found.get_table_names()}):
        return None
    taken = {*found.get_schema_names()}
    schema = next(name for name in (f"before_{number}" for number in count(1)) if name not in taken)
    connection.exec_driver_sql(f"CREATE SCHEMA {schema}")
    for table in sorted(tables):
        connection.exec_driver_sql(f"ALTER TABLE {table} SET SCHEMA {schema}")
    return schema


def _read_rows(connection: Connection, table: Table) -> Iterator[Sequence[Row[Any]]]:
    most = _ATTACHMENTS_PER_READ if table is attachments else _ROWS_PER_READ
    return connection.execute(select(table).execution_options(yield_per=most)).partitions()


def _sum_of(rows: Sequence[Row[Any]]) -> int:
    """A checksum that does not depend on their order."""
    return sum(int.from_bytes(sha256(repr(tuple(row)).encode()).digest()) for row in rows)
