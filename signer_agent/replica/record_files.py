# SPDX-License-Identifier: Apache-2.0
"""Lists and reads the directories in which each file is the record of one digest, such as ``stops``.

Only a file whose name is a hash is a record, so a temporary file that a crash left behind is never one.

A damaged record could be the only trace of a veto that the coordinator dropped. The agent therefore never
deletes it, replaces it, or treats it as absent. It must not prevent a new stop either. A command that only
stops something warns about it and continues, and a command that relies on the records fails.
"""

from collections.abc import Callable
from pathlib import Path

from quorumseal.errors import UserFacingError
from quorumseal.system.files import list_directory
from quorumseal.terminal.untrusted_text import shell_quote

type ErrorHandler = Callable[[UserFacingError], None]
"""Receives the error about a record that cannot be read. If it returns, the other records are still read."""


def raise_error(error: UserFacingError) -> None:
    """The ``ErrorHandler`` of a caller that cannot continue without all of the records."""
    raise error


def list_hashes(directory: Path) -> list[str]:
    """Return the names of the records in a directory, including the damaged ones."""
    return list_directory(directory, "[0-9a-f]" * 64)


def has_record(file: Path) -> bool:
    """Return whether a record exists, even if a disk error keeps the file from being examined."""
    return file.name in list_hashes(file.parent)


def read_records[T](directory: Path, find: Callable[[str], T | None], on_error: ErrorHandler) -> dict[str, T]:
    """Return the records in a directory by digest. ``find`` reads the record of one digest."""
    try:
        names = list_hashes(directory)
    except UserFacingError as error:
        on_error(error)
        return {}

    records = {}
    for name in names:
        digest = f"sha256:{name}"
        try:
            record = find(digest)
        except UserFacingError as error:
            on_error(error)
            continue
        if record is not None:  # Another process may have deleted the file since it was listed.
            records[digest] = record
    return records


def damaged_record_error(file: Path, subject: str, next_step: str) -> UserFacingError:
    """Return the error that names a damaged record, with the command that its owner can use to delete it."""
    reason = f"The record of {subject} is damaged: {file.parent.name}/{file.name}"
    return UserFacingError("home.damaged", reason, next_step, command=f"rm {shell_quote(str(file))}")
