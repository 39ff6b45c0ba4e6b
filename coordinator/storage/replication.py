# SPDX-License-Identifier: Apache-2.0
"""What a coordinator can find out about PostgreSQL's streaming replication.

Replication below PostgreSQL, such as a managed service's replicated storage, is invisible here.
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
    """Return whether a commit waits until a replica has it."""
    return connection.dialect.name == "postgresql" and bool(
        connection.exec_driver_sql(_IS_SYNCHRONOUS).scalar()
    )


def count_replicas(connection: Connection) -> int:
    """Return how many replicas are connected, without those that cannot confirm a synchronous commit.

    A user without ``pg_read_all_stats`` cannot see the state of a replica, so every replica counts then.
    """
    if connection.dialect.name != "postgresql":
        return 0
    return int(connection.exec_driver_sql(_COUNT_REPLICAS).scalar_one())


def force_replication(connection: Connection) -> None:
    """Make this transaction's commit wait until everything that it has read is replicated.

    PostgreSQL can expose a commit that no replica has, for example after it ended the session that waited for
    the replica.  Only a transaction that really writes waits for the replica, and replication is in order.
    """
    if connection.dialect.name == "postgresql":
        probe = {"kind": "replication probe", "name": secrets.token_hex(16)}
        connection.execute(insert(papers), {**probe, "data": b""})
        connection.execute(delete(papers).filter_by(**probe))
