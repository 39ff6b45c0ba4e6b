# SPDX-License-Identifier: Apache-2.0
"""Reads the schema version of an SQLite database that must not be modified."""

import sqlite3
from contextlib import closing, suppress
from pathlib import Path


def find_schema_version(file: Path, query: str) -> int | None:
    """Return the number that ``query`` selects, or None if the file cannot be read right now.

    An ordinary connection merges the write-ahead log into the database when it closes, even if it only
    read. A read-only connection does not, but it creates a missing log unless it is marked as immutable.
    """
    with suppress(OSError, sqlite3.Error):
        real = file.resolve()
        options = "mode=ro" if Path(f"{real}-wal").exists() else "mode=ro&immutable=1"
        with closing(sqlite3.connect(f"{real.as_uri()}?{options}", uri=True, timeout=0)) as connection:
            match connection.execute(query).fetchone():
                case (int(version),):
                    return version
    return None
