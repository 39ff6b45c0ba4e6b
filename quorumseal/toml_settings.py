# SPDX-License-Identifier: Apache-2.0
"""The TOML parser that all settings files share.

``coordinator.toml``, ``agent.toml``, and ``policy.toml`` are all parsed by ``parse_toml`` and then read with
a ``FieldReader``, which rejects unknown keys so that a misspelled setting is never ignored. This module does
no input or output. ``quorumseal.system.settings`` loads the files of the coordinator and the agent.
"""

import tomllib
from collections.abc import Mapping
from datetime import UTC, date, datetime, time
from typing import cast

from quorumseal.errors import FormatError
from quorumseal.proofs.strict_json.parser_and_writer import JsonValue


def parse_toml(text: str, *, allow_dates: bool = False) -> dict[str, JsonValue]:
    """Parse a TOML document into values that a ``FieldReader`` can read.

    Args:
        text: The content of the settings file.
        allow_dates: Whether to convert dates and times to strings. Otherwise they become ``None``, which no
            setting accepts. A date without a time under the key ``expires`` means midnight UTC.

    Raises:
        FormatError: If the text is not valid TOML.
    """

    def convert(value: object, key: str = "") -> JsonValue:
        match value:
            case Mapping():
                return {name: convert(item, name) for name, item in value.items()}
            case list():
                return [convert(item) for item in value]
            case int() if value.bit_length() > 64:  # Python can parse hex numbers that it refuses to print.
                raise ValueError("a number has more than 64 bits")
            case date() | time() if not allow_dates:
                return None
            case datetime():
                return value.isoformat()
            case date() if key == "expires":
                return datetime.combine(value, time(), UTC).isoformat()
            case date() | time():
                return str(value)
        return cast(JsonValue, value)

    try:
        return {name: convert(value, name) for name, value in tomllib.loads(text).items()}
    except (ValueError, RecursionError) as error:
        raise FormatError(f"the file is not TOML: {error}") from None
