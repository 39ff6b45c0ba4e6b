# SPDX-License-Identifier: Apache-2.0
"""Loads and edits ``coordinator.toml`` and ``agent.toml``, and rejects settings that nothing reads.

The coordinator or the agent reads the top-level keys of its file, and each service reads its own table.
"""

import os
from collections.abc import Collection, Iterator, Mapping
from contextlib import contextmanager
from pathlib import Path
from typing import Final

from quorumseal.errors import FormatError, UserFacingError
from quorumseal.platforms.files import find_foreign_part
from quorumseal.proofs.strict_json.fields import FieldReader
from quorumseal.proofs.strict_json.parser_and_writer import JsonValue
from quorumseal.system.files import is_present, read_bytes
from quorumseal.terminal.error_screen import describe_settings_error
from quorumseal.terminal.untrusted_text import shell_quote
from quorumseal.toml_settings import parse_toml

_MAX_SETTINGS_BYTES: Final = 1 << 20


@contextmanager
def reading_settings(file: Path, table: str | None = None) -> Iterator[FieldReader]:
    """Yield a reader for one table of a settings file, or for the top-level keys if no table is given.

    A table that is not in the file is treated as empty.

    Raises:
        UserFacingError: If a setting is invalid, or if the ``with`` block leaves a setting unread.
    """
    settings = read_all_settings(file)
    top_level: JsonValue = {name: value for name, value in settings.items() if not isinstance(value, dict)}
    try:
        fields = FieldReader(top_level) if table is None else FieldReader(settings.get(table, {}), table)
        yield fields
        fields.require_all_read()
    except FormatError as error:
        raise _settings_error(file, error) from None


def default_agent_home() -> Path:
    """Return the agent home directory that is used when ``--home`` is not given."""
    return expand_home(os.environ.get("QUORUMSEAL_HOME") or "~/.quorumseal")


def expand_home(path: str) -> Path:
    """Return an absolute path. Without a home directory, ``~`` must not count as a relative path."""
    try:
        return Path(path).expanduser().absolute()
    except RuntimeError:
        reason = f"Cannot find the home directory in {shell_quote(path)}"
        raise UserFacingError("usage.home", reason, "Set HOME, or specify an absolute path.") from None


def check_owner(path: Path) -> None:
    """Refuse to work as root in a place that another user controls.

    Settings name keys, libraries, and programs, so whoever can change them could otherwise become root.
    """
    if foreign := find_foreign_part(str(path.absolute())):
        reason = f"Another user can change {shell_quote(foreign)}, so it is not safe to use it as root"
        next_step = "Run this command as that user, or use a new directory that only root can change."
        raise UserFacingError("usage.settings", reason, next_step)


def read_all_settings(file: Path) -> dict[str, JsonValue]:
    """Parse a whole settings file without validating its keys or values."""
    check_owner(file)
    try:
        return parse_toml(read_bytes(str(file), _MAX_SETTINGS_BYTES).decode())
    except UnicodeDecodeError:
        raise _settings_error(file, FormatError("the file is not UTF-8 text")) from None
    except FormatError as error:
        raise _settings_error(file, error) from None


def edit_settings(file: Path, changes: Mapping[str, object]) -> str:
    """Return the text of a settings file with some top-level values changed, without writing the file.

    A value of None removes the setting. Comments and all other settings stay as they were written. A missing
    file is treated as empty.
    """
    import tomlkit  # Most commands only read settings, and would start more slowly with this import.

    current = {}
    document = tomlkit.document()
    if is_present(file):
        current = read_all_settings(file)
        document = tomlkit.parse(read_bytes(str(file), _MAX_SETTINGS_BYTES))

    for name, value in changes.items():
        if value is None:
            document.pop(name, None)
        elif value != current.get(name):
            document[name] = value
    return document.as_string()


def require_known_tables(file: Path, known: Collection[str]) -> None:
    """Raise an error if a settings file has an unknown table, because a typo would leave a service off."""
    for name, value in read_all_settings(file).items():
        if isinstance(value, dict) and name not in known:
            reason = describe_settings_error(str(file), f"[{name}] is not a known table")
            if known:
                next_step = f"Rename the table to one of these, then restart: {', '.join(known)}."
            else:
                next_step = "Remove the table."
            raise UserFacingError("usage.settings", reason, next_step)


def _settings_error(file: Path, error: FormatError) -> UserFacingError:
    next_step = "Correct the file. If it was written for a newer version of Quorumseal, install that version."
    reason = describe_settings_error(str(file), str(error.facts["detail"]))
    return UserFacingError("usage.settings", reason, next_step)
