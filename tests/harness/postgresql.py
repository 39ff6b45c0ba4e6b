# SPDX-License-Identifier: Apache-2.0
"""Databases that last for one test or script."""

import uuid
from collections.abc import Iterator
from contextlib import contextmanager


@contextmanager
def empty_database(server: str) -> Iterator[str]:
    """Yield the address of a new database on this server."""
    import psycopg  # an extra, which scripts/matrix first leaves out

    name = f"quorumseal_{uuid.uuid4().hex}"
    with psycopg.connect(server, autocommit=True) as admin:
        admin.execute(f"CREATE DATABASE {name}")
        try:
            yield f"{server.rpartition('/')[0]}/{name}"
        finally:
            admin.execute(f"DROP DATABASE {name} WITH (FORCE)")
