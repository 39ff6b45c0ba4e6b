# SPDX-License-Identifier: Apache-2.0
"""Reads and writes ``shipped.txt``, the list of registry items that people have acknowledged.

Each line names exactly one item, as a JSON array: its location, name, fingerprint, and label. There are no
patterns or version ranges, because an attacker chooses the name of what they publish. The policy setting
``shipped`` contains the digest of the file, so only a quorum of administrators can change it.
"""

import json
import re
from collections.abc import Mapping
from enum import StrEnum
from typing import Final

from quorumseal.errors import FormatError

MAX_SHIPPED_BYTES: Final = 16 << 20
_TEXT: Final = r'"(?:[ !#-\[\]-~]|\\["\\]){1,1024}"'
_LINE: Final = re.compile(rf'\[{_TEXT}, {_TEXT}, "[0-9a-f]{{40,64}}", "(?:kept|bad)"\]'.encode())


class Label(StrEnum):
    """What the list says about an item."""

    KEPT = "kept"
    """The item may be served without an approval. This never overrides a revocation."""
    BAD = "bad"
    """The item is a known incident. It must be removed or, on npm, deprecated, even if it was approved."""


type ItemKey = tuple[str, str, str]
"""The location, name, and fingerprint of an item, which contain only printable ASCII characters."""
type ShippedList = Mapping[ItemKey, Label]


def read_shipped(data: bytes) -> dict[ItemKey, Label]:
    """Parse a list. Raise ``FormatError`` if a line is invalid, or if two lines name the same item."""
    shipped: dict[ItemKey, Label] = {}
    for number, line in enumerate(data.splitlines(), 1):
        if not _LINE.fullmatch(line):
            raise FormatError(f'line {number} is not ["LOCATION", "NAME", "FINGERPRINT", "kept" or "bad"]')
        location, name, fingerprint, label = json.loads(line)
        if (location, name, fingerprint) in shipped:
            raise FormatError(f"line {number} repeats an earlier item")
        shipped[location, name, fingerprint] = Label(label)
    return shipped


def write_shipped(shipped: ShippedList) -> bytes:
    """Serialize a list, with its lines in sorted order."""
    return "".join(f"{json.dumps([*key, label])}\n" for key, label in sorted(shipped.items())).encode()
