# SPDX-License-Identifier: Apache-2.0
"""Copies a whole database to another SQLite or PostgreSQL database, and verifies the copy by reading it."""

from collections.abc import Collection, Iterator, Sequence
from hashlib import sha256
from itertools import count
from typing import Any, Final

from sqlalchemy import Connection, Row, Table, insert, inspect, select

from coordinator.storage.engines import Engines
from coordinator.storage.migrations import tables_of
from coordinator.storage.postgresql import end_abandoned_reads, read_coordinators
from coordinator.storage.restore_detection import forget_location
from coordinator.storage.tables import SECRETS, attachments, identity, metadata, papers
from quorumseal.errors import UserFacingError

_ROWS_PER_READ: Final = 256
_ATTACHMENTS_PER_READ: Final = 8
"""A single attachment can be as large as 16 MiB, so only a few are read at a time."""


def copy_database(source_engines: Engines, target_engines: Engines) -> str | None:
    """Copy a consistent snapshot of all tables. A coordinator can keep writing to the source meanwhile.

    If the target is a PostgreSQL database that already has coordinator tables, they are moved to a new
    schema, and the name of that schema is returned. Otherwise, the result is None.
    """
    with source_engines.reading() as source, target_engines.writing_serialized() as target:
        old_schema = None
        if target_engines.postgresql:
            old_schema = _move_tables_aside(target)

        version = source.execute(select(identity.c.version)).scalar_one()
        for table in tables_of(version):
            _copy_table(table, source, target)
        forget_location(target)
    return old_schema


def _copy_table(table: Table, source: Connection, target: Connection) -> None:
    """Create and fill a table in the target, and verify the copy by reading it back."""
    table.create(target)

    source_checksum = 0
    for rows in read_rows(source, table):
        values = [dict(zip(table.c.keys(), row, strict=True)) for row in rows]
        target.execute(insert(table), values)
        source_checksum += _checksum(rows)

    target_checksum = sum(_checksum(rows) for rows in read_rows(target, table))
    if source_checksum != target_checksum:
        raise UserFacingError(
            "backup.unusable",
            f"the copy of the table {table.name} does not match the original",
            "Check the database server's log for errors.",
        )


def copy_key_values(source_engines: Engines, target_engines: Engines, *, omitted: Collection[str]) -> None:
    """Copy key-value items, except the omitted kinds, into an SQLite database, replacing existing items."""
    with source_engines.reading() as source, target_engines.writing() as target:
        for rows in read_rows(source, papers):
            wanted = [row._asdict() for row in rows if row.kind not in omitted]
            if wanted:
                target.execute(insert(papers).prefix_with("OR REPLACE"), wanted)


def _move_tables_aside(connection: Connection) -> str | None:
    if running := read_coordinators(connection):
        raise UserFacingError(
            "coordinator.running",
            f"the coordinator on {running[0].machine} is still connected to the database",
            "Stop all coordinators first.",
        )
    end_abandoned_reads(connection)

    inspector = inspect(connection)
    tables = metadata.tables.keys() & set(inspector.get_table_names())
    if not tables:
        return None

    taken = set(inspector.get_schema_names())
    candidates = (f"before_{number}" for number in count(1))
    schema = next(name for name in candidates if name not in taken)

    connection.exec_driver_sql(f"CREATE SCHEMA {schema}")
    for table in sorted(tables):
        connection.exec_driver_sql(f"ALTER TABLE {table} SET SCHEMA {schema}")
    return schema


def read_rows(connection: Connection, table: Table) -> Iterator[Sequence[Row[Any]]]:
    """Yield a table's rows in batches, except for the keys among the key-value items."""
    batch_size = _ATTACHMENTS_PER_READ if table is attachments else _ROWS_PER_READ
    query = select(table).execution_options(yield_per=batch_size)

    for rows in connection.execute(query).partitions():
        wanted = list(rows)
        if table is papers:
            # This is not left to SQL, because an edited backup can have a view that changes while it is read.
            wanted = [row for row in rows if row.kind != f"service {SECRETS}"]
        if wanted:
            yield wanted


def _checksum(rows: Sequence[Row[Any]]) -> int:
    """Return a checksum of the rows that does not depend on their order."""
    hashes = (sha256(repr(tuple(row)).encode()).digest() for row in rows)
    return sum(int.from_bytes(row_hash) for row_hash in hashes)
