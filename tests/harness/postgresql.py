# SPDX-License-Identifier: Apache-2.0
"""Temporary PostgreSQL databases for tests and scripts."""

import uuid
from collections.abc import Iterator
from contextlib import contextmanager


@contextmanager
def empty_database(server: str) -> Iterator[str]:
    """Yield the URL of a new database on this server, and drop the database afterward."""
    # The driver is an optional dependency, which scripts/matrix does not install at first.
    import psycopg

    name = f"quorumseal_{uuid.uuid4().hex}"
    with psycopg.connect(server, autocommit=True) as admin:
        admin.execute(f"CREATE DATABASE {name}")
        try:
            yield f"{server.rpartition('/')[0]}/{name}"
        finally:
            admin.execute(f"DROP DATABASE {name} WITH (FORCE)")
