# SPDX-License-Identifier: Apache-2.0
"""The width and colors of an output; wrapped lines and aligned lists."""

import os
import re
from collections.abc import Iterator, Mapping, Sequence
from typing import Final, TextIO
from unicodedata import category, east_asian_width

from quorumseal.frozen import Frozen
from quorumseal.record.severity import Severity

PLAIN_WIDTH: Final = 100
_MIN_WIDTH: Final = 20


_SIGNS: Final = {
    Severity.CRITICAL: ("✗", "31"),
    Severity.WARNING: ("!", "33"),
    Severity.UNKNOWN: ("?", "36"),
    Severity.PROVED: ("✓", "32"),
    Severity.CLAIM: ("»", "2"),
    Severity.FACT: ("·", "2"),
    Severity.WAITING: ("○", "34"),
}
"""Each with its color."""


class OutputStyle(Frozen):
    """The width and colors of one output."""

    width: int = PLAIN_WIDTH
    color: bool = False

    def mark(self, severity: Severity) -> str:
        return self.tint(*_SIGNS[severity])

    def tint(self, text: str, color: str | None) -> str:
        return f"\x1b[{color}m{text}\x1b[0m" if self.color and color else text


def look_of(stream: TextIO, environment: Mapping[str, str]) -> OutputStyle:
    """Return the look for a stream; no colors without a terminal or with ``NO_COLOR`` (no-color.org)."""
    on_terminal = stream.isatty()
    dumb = environment.get("TERM", "") == "dumb"
    return OutputStyle(
        width=_width(stream, environment) if on_terminal else PLAIN_WIDTH,
        color=on_terminal and not dumb and not environment.get("NO_COLOR"),
    )


def _width(stream: TextIO, environment: Mapping[str, str]) -> int:
    columns = environment.get("COLUMNS", "")
    if columns.isascii() and columns.isdigit():
        width = int(columns[:6])
    else:
        try:
            width = os.get_terminal_size(stream.fileno()).columns
        except OSError:
            width = 0
    # the last column stays free: terminals differ in what they do once it is filled
    return max(width - 1, _MIN_WIDTH) if width else PLAIN_WIDTH


GAP: Final = "  "
_QUOTED: Final = re.compile(r"(?<!\w)'[^']+'")
"""Foreign text in quotes.  Wrapped, a part of it could look like a line of ours."""
_TIE: Final = "\0"
_MIN_VALUE_WIDTH: Final = 8


def columns(text: str) -> int:
    """Count the columns of a printable text; a vowel sign that some terminals join counts as one."""
    return len(text) if text.isascii() else sum(map(_columns_of, text))


def wrap(text: str, width: int) -> list[str]:
    """Break a text into lines of at most ``width`` columns, between words if possible."""
    if columns(text) <= width:
        return [text]
    lines: list[str] = []
    line = ""
    for word in _QUOTED.sub(_tie_quotation, text).split(" "):
        word = word.replace(_TIE, " ")
        longer = f"{line} {word}" if line else word
        if columns(longer) <= width:
            line = longer
            continue
        if line:
            lines.append(line)
        *full, line = break_word(word, width)
        lines += full
    return [*lines, line] if line or not lines else lines


def _tie_quotation(quotation: re.Match[str]) -> str:
    return quotation[0].replace(" ", _TIE)


def align(pairs: Sequence[tuple[str, str]], width: int) -> list[str]:
    """Return lines with the labels in one column and the values beside it.

    A value goes below its label if that keeps a long word, such as a digest, in one piece.
    """
    indent = max((columns(label) for label, _ in pairs), default=0) + len(GAP)
    lines: list[str] = []
    for label, text in pairs:
        if indent + max(_MIN_VALUE_WIDTH, *map(columns, text.split(" "))) <= width:
            first, *rest = wrap(text, width - indent)
            lines += [
                label + " " * (indent - columns(label)) + first,
                *(" " * indent + line for line in rest),
            ]
        else:
            lines += [*wrap(label, width), *(GAP + line for line in wrap(text, width - len(GAP)))]
    return lines


def break_word(word: str, width: int) -> list[str]:
    """Break a text wherever a line is full."""
    if word.isascii():
        return [word[start : start + width] for start in range(0, len(word) or 1, width)]
    parts, taken = [""], 0
    for cluster in _clusters(word):
        taken += columns(cluster)
        if parts[-1] and taken > width:
            parts.append("")
            taken = columns(cluster)
        parts[-1] += cluster
    return parts


def _clusters(text: str) -> Iterator[str]:
    """Yield each character with the combining marks that belong to it."""
    cluster = ""
    for each in text:
        if cluster and category(each)[0] != "M":
            yield cluster
            cluster = ""
        cluster += each
    yield cluster


def _columns_of(character: str) -> int:
    if category(character) in {"Mn", "Me"}:
        return 0
    return 2 if east_asian_width(character) in "WF" else 1
