# SPDX-License-Identifier: Apache-2.0
"""Queries about PostgreSQL's streaming replication.

Replication at a lower layer, such as a managed service's replicated storage, cannot be detected here.
"""

import secrets
from typing import Final

from sqlalchemy import Connection, delete, insert

from coordinator.storage.tables import papers

_IS_SYNCHRONOUS: Final = """
    SELECT current_setting('synchronous_standby_names') <> ''
    AND current_setting('synchronous_commit') NOT IN ('off', 'local')"""
_COUNT_REPLICAS: Final = f"""
    SELECT count(*) FROM pg_stat_replication
    WHERE sync_state IS DISTINCT FROM 'async' OR NOT ({_IS_SYNCHRONOUS})"""  # noqa: S608 - constants


def is_synchronous(connection: Connection) -> bool:
    """Return whether the database waits for a replica to receive each commit before it reports success."""
    return connection.dialect.name == "postgresql" and bool(
        connection.exec_driver_sql(_IS_SYNCHRONOUS).scalar()
    )


def count_replicas(connection: Connection) -> int:
    """Return the number of connected replicas. With synchronous replication, asynchronous ones are excluded.

    A user without ``pg_read_all_stats`` cannot see a replica's state. In that case, every replica is counted.
    """
    if connection.dialect.name != "postgresql":
        return 0
    return int(connection.exec_driver_sql(_COUNT_REPLICAS).scalar_one())


def force_replication(connection: Connection) -> None:
    """Make this transaction's commit wait until everything that it has read is replicated.

    PostgreSQL can expose a commit that no replica has, for example after it terminated the session that was
    waiting for the replica. Only a transaction that writes data waits for the replica, so this function
    inserts and deletes a row. Because replication preserves order, all earlier commits are then replicated
    too.
    """
    if connection.dialect.name == "postgresql":
        probe = {"kind": "replication probe", "name": secrets.token_hex(16)}
        connection.execute(insert(papers), {**probe, "data": b""})
        connection.execute(delete(papers).filter_by(**probe))
