# SPDX-License-Identifier: Apache-2.0
"""The one reader of settings.  Each program, and each add-on, reads its own table to the end."""

import json
import tomllib
from collections.abc import Collection, Iterator
from contextlib import contextmanager
from pathlib import Path
from typing import Final

from quorumseal.errors import FormatError, UserFacingError
from quorumseal.proofs.strict_json.document import JsonValue
from quorumseal.proofs.strict_json.fields import FieldReader
from quorumseal.system.files import read_bytes
from quorumseal.terminal.untrusted_text import shell_quote, visible

_MAX_SETTINGS_BYTES: Final = 1 << 20


@contextmanager
def reading_settings(file: Path, table: str | None = None) -> Iterator[FieldReader]:
    """Yield the settings before the first table, or those of one table; refuse any that nobody has read."""
    whole = read_all_settings(file)
    own: JsonValue = {name: value for name, value in whole.items() if not isinstance(value, dict)}
    try:
        fields = FieldReader(own) if table is None else FieldReader(whole.get(table, {}), table)
        yield fields
        fields.require_all_read()
    except FormatError as error:
        raise _mistake(file, error) from None


def read_all_settings(file: Path) -> dict[str, JsonValue]:
    """Return them unchecked, for a look at what somebody else reads."""
    try:
        written = tomllib.loads(read_bytes(str(file), _MAX_SETTINGS_BYTES).decode())
        return dict(json.loads(json.dumps(written, default=lambda _: None)))  # no setting is a date
    except (FormatError, ValueError, RecursionError) as error:
        raise _mistake(file, error) from None


def require_known_tables(file: Path, known: Collection[str]) -> None:
    """Refuse a table that nobody reads: misspelt, it would leave its add-on off without a word."""
    for name, value in read_all_settings(file).items():
        if isinstance(value, dict) and name not in known:
            reason = f"Nothing reads the table [{visible(name)}] of {shell_quote(str(file))}"
            next_step = f"Rename it, and restart. Known: {', '.join(known)}." if known else "Remove it."
            raise UserFacingError("usage.settings", reason, next_step)


def _mistake(file: Path, error: Exception) -> UserFacingError:
    detail = error.facts["detail"] if isinstance(error, FormatError) else error
    reason = f"{shell_quote(str(file))} has a mistake: {visible(str(detail))}"
    next_step = "Correct it; or if it is for a newer Quorumseal, install that."
    return UserFacingError("usage.settings", reason, next_step)
