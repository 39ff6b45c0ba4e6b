# SPDX-License-Identifier: Apache-2.0
"""Decides whether a diff can show a file faithfully, and how much room the file's text takes in a diff.

The decision depends only on a file's bytes. Its name does not matter, because a program can load any file.
"""

import re
from typing import Final

from signer_agent.inspection.inventory import Obstacle

MAX_FILE_BYTES: Final = 2 << 20
MAX_LINES: Final = 30_000
"""The search for matching lines can take quadratic time."""
MAX_LINE_BYTES: Final = 1_000
"""A longer line is usually minified, or is meant to hide something."""
_LINE_WEIGHT: Final = 30
_ESCAPE_WEIGHT: Final = 12
"""How many bytes a character takes if it is shown as a code point."""
_MAX_STRAY_SHARE: Final = 0.05

_PRINTABLE: Final = b"\t\n" + bytes(range(0x20, 0x7F))
_NOT_CONTROL: Final = b"\r\f\x1b" + bytes(range(0x80, 0x100))
_OTHER_ENCODING: Final = re.compile(
    rb"(?:#|<\?xml).*coding[:=](?![ \t]*[\"']?(?:utf-?8|(?:us-)?ascii|latin-?1|iso-8859-1)(?![\w.-]))",
    re.IGNORECASE,
)
"""Matches a declaration that makes Python, pip, Ruby, or an XML parser decode a file differently than the
diff does. In UTF-7, for example, a comment can decode to a line of code."""


def examine_text(data: bytes) -> tuple[Obstacle | None, int]:
    """Return why a diff cannot fully show a file, if there is a reason, and the weight of its text.

    The caller must already have checked the file's size against ``MAX_FILE_BYTES``.
    """
    unusual = data.translate(None, _PRINTABLE)
    lines = data.count(b"\n")
    stray = len(unusual.translate(None, _NOT_CONTROL))
    if not unusual.isascii():
        stray += len(data) - len(data.decode(errors="ignore").encode())
    weight = len(data) + _LINE_WEIGHT * (lines + 1) + _ESCAPE_WEIGHT * len(unusual)

    if stray > 1 + _MAX_STRAY_SHARE * len(data):
        return Obstacle.BINARY, weight
    if lines > MAX_LINES:
        return Obstacle.TOO_LARGE, weight
    if stray:
        return Obstacle.STRAY_BYTES, weight
    if _has_long_line(data):
        return Obstacle.LONG_LINES, weight

    first_lines = data[: 2 * MAX_LINE_BYTES + 2].split(b"\n")[:2]
    if any(map(_OTHER_ENCODING.search, first_lines)):
        return Obstacle.ENCODING, weight
    return None, weight


def _has_long_line(data: bytes) -> bool:
    """Skip ahead by the longest allowed line, which is 20 times faster than splitting the text."""
    start = 0
    while len(data) - start > MAX_LINE_BYTES:
        start = data.rfind(b"\n", start, start + MAX_LINE_BYTES + 1) + 1
        if start == 0:
            return True
    return False
