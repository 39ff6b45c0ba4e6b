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
_SAMPLE_BYTES: Final = 64 << 10
_LINE_WEIGHT: Final = 30
_ESCAPE_WEIGHT: Final = 12
"""How many bytes a character takes if it is shown as a code point."""
_MAX_STRAY_SHARE: Final = 0.05

_PRINTABLE: Final = b"\t\n" + bytes(range(0x20, 0x7F))
_NOT_CONTROL: Final = b"\r\f\x1b" + bytes(range(0x80, 0x100))
_COMMENT_OR_XML: Final = re.compile(rb"#|<\?xml", re.IGNORECASE)
_LEADING_COMMENT_OR_XML: Final = re.compile(
    rb"(?:\A|\r)(?:\xef\xbb\xbf)?[ \t\f\v]*(?:#|<\?xml)", re.IGNORECASE
)
_OTHER_ENCODING: Final = re.compile(
    rb"coding[:=](?![ \t]*[\"']?(?:utf-?8|(?:us-)?ascii|latin-?1|iso-8859-1)(?![\w.-]))",
    re.IGNORECASE,
)
"""Matches a declaration that makes Python, pip, Ruby, or an XML parser decode a file differently than the
diff does. In UTF-7, for example, a comment can decode to a line of code."""


def examine_text(data: bytes) -> tuple[tuple[Obstacle, ...], int]:
    """Return the reasons why a diff cannot fully show a file, and the weight of its text.

    The caller must already have limited the file's size, which this function does not judge.
    """
    unusual = data.translate(None, _PRINTABLE)
    lines = data.count(b"\n")
    stray = len(unusual.translate(None, _NOT_CONTROL))
    if not unusual.isascii():
        stray += len(data) - len(data.decode(errors="ignore").encode())
    weight = len(data) + _LINE_WEIGHT * (lines + 1) + _ESCAPE_WEIGHT * len(unusual)

    if stray > 1 + _MAX_STRAY_SHARE * len(data):
        return (Obstacle.BINARY,), weight

    obstacles = []
    if lines > MAX_LINES:
        obstacles.append(Obstacle.TOO_LARGE)
    if any(map(_declares_other_encoding, data.split(b"\n", 2)[:2])):
        obstacles.append(Obstacle.ENCODING)
    if stray:
        obstacles.append(Obstacle.STRAY_BYTES)
    if _has_long_line(data):
        obstacles.append(Obstacle.LONG_LINES)
    return tuple(obstacles), weight


def is_binary_start(data: bytes) -> bool:
    """Return whether the first bytes of a file are those of a binary."""
    obstacles, _ = examine_text(data[:_SAMPLE_BYTES])
    return Obstacle.BINARY in obstacles


def _declares_other_encoding(line: bytes) -> bool:
    """Search the whole line, as Python does. With a single pattern, that would take quadratic time."""
    if len(line) > MAX_LINE_BYTES:
        # Minified code often has both "#" and "encoding:" somewhere in its only line.
        start = _LEADING_COMMENT_OR_XML.search(line)
    else:
        start = _COMMENT_OR_XML.search(line)
    return start is not None and _OTHER_ENCODING.search(line, start.end()) is not None


def _has_long_line(data: bytes) -> bool:
    """Skip ahead by the longest allowed line, which is 20 times faster than splitting the text."""
    start = 0
    while len(data) - start > MAX_LINE_BYTES:
        start = data.rfind(b"\n", start, start + MAX_LINE_BYTES + 1) + 1
        if start == 0:
            return True
    return False
