# SPDX-License-Identifier: Apache-2.0
"""The width and colours of an output; wrapped lines, aligned lists and tables."""

import os
import re
from collections.abc import Iterable, Iterator, Mapping, Sequence
from enum import Enum, StrEnum, unique
from typing import Final, TextIO
from unicodedata import category, east_asian_width

from quorumseal.terminal.foreign_text import MAX_FOREIGN_CHARS, visible
from quorumseal.value import Value

PLAIN_WIDTH: Final = 100
_MIN_WIDTH: Final = 20


@unique
class Mark(Enum):
    """A sign at the head of a line, with its colour."""

    DONE = ("✓", "32")
    FAILED = ("✗", "31")
    WARNING = ("!", "33")
    WAITING = ("○", "36")
    UNKNOWN = ("?", "36")
    """Not looked into, or not proved."""
    RECORD = ("·", "2")
    """For the record: nothing to do, nothing to ask."""

    @property
    def sign(self) -> str:
        return self.value[0]


@unique
class Tone(StrEnum):
    """The style of a line; the value is the terminal's number for it."""

    STRONG = "1"
    FAINT = "2"
    ALARM = "1;97;41"


class Look(Value):
    """The width and colours of one output."""

    width: int = PLAIN_WIDTH
    colour: bool = False

    def mark(self, mark: Mark) -> str:
        return self._coloured(*mark.value)

    def tone(self, text: str, tone: Tone) -> str:
        return self._coloured(text, tone.value)

    def _coloured(self, text: str, colour: str) -> str:
        return f"\x1b[{colour}m{text}\x1b[0m" if self.colour else text


def look_of(stream: TextIO, environment: Mapping[str, str]) -> Look:
    """Return the look for a stream; no colours without a terminal or with ``NO_COLOR`` (no-color.org)."""
    on_terminal = stream.isatty()
    dumb = environment.get("TERM", "") == "dumb"
    return Look(
        width=_width(stream, environment) if on_terminal else PLAIN_WIDTH,
        colour=on_terminal and not dumb and not environment.get("NO_COLOR"),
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
"""A quotation by ``quoted``.  Wrapped, a part of it could look like a hint of ours."""
_TIE: Final = "\0"
_MIN_CELL_WIDTH: Final = 8


class Foreign(Value, kw_only=False):
    """Text from other people or programs."""

    text: str
    limit: int = MAX_FOREIGN_CHARS


Cell = str | Foreign


def cell_text(cell: Cell) -> str:
    if isinstance(cell, Foreign):
        return visible(cell.text, limit=cell.limit)
    return cell if cell.isprintable() else visible(cell, limit=len(cell))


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
        *full, line = _break_word(word, width)
        lines += full
    return [*lines, line] if line or not lines else lines


def _tie_quotation(quotation: re.Match[str]) -> str:
    return quotation[0].replace(" ", _TIE)


def render_facts(pairs: Sequence[tuple[str, Cell]], look: Look) -> list[str]:
    """Return lines with the labels in one column and the values beside it.

    A value goes below its label if that keeps a long word, such as a digest, in one piece.
    """
    indent = max((columns(label) for label, _ in pairs), default=0) + len(GAP)
    lines: list[str] = []
    for label, value in pairs:
        text, below = cell_text(value), look.width - 2 * len(GAP)
        longest = _longest([text])
        beside = look.width - indent >= (longest if longest <= below else _MIN_CELL_WIDTH)
        first, *rest = wrap(text, look.width - indent if beside else below)
        margin = " " * indent if beside else 2 * GAP
        lines += [pad(label, indent) + first] if beside else [label, margin + first]
        lines += [margin + line for line in rest]
    return [line.rstrip() for line in lines]


def render_table(header: Sequence[str], rows: Sequence[Sequence[Cell]], look: Look) -> list[str]:
    """Return rows in columns.  If they do not fit, headings wrap first, then the widest columns.

    If that is not enough, each row becomes a list.
    """
    cells = [list(header), *([cell_text(cell) for cell in row] for row in rows)]
    room = look.width - len(GAP) * (len(header) - 1)
    widths = [max(map(columns, column)) for column in zip(*cells, strict=True)]
    ours = zip(header, *rows, strict=True)  # our words stay whole: people copy ids and digests
    least = [max(_MIN_CELL_WIDTH, _longest(c for c in column if isinstance(c, str))) for column in ours]
    if sum(widths) > room:
        below = [max(map(columns, column[1:]), default=0) for column in zip(*cells, strict=True)]
        widths = [min(width, max(at)) for width, *at in zip(widths, least, below, strict=True)]
    while sum(widths) > room and (giving := [at for at, width in enumerate(widths) if width > least[at]]):
        widths[max(giving, key=widths.__getitem__)] -= 1
    lines: list[str] = []
    if sum(widths) > room:
        for row in rows:
            lines += ["", *render_facts(list(zip(header, row, strict=True)), look)]
        return lines[1:]
    for row in cells:
        wrapped = [wrap(cell, width) for cell, width in zip(row, widths, strict=True)]
        for at in range(max(map(len, wrapped))):
            parts = [cell[at] if at < len(cell) else "" for cell in wrapped]
            line = GAP.join(pad(part, width) for part, width in zip(parts, widths, strict=True))
            lines.append(line.rstrip())
    return lines


def _longest(cells: Iterable[str]) -> int:
    return max((columns(word) for cell in cells for word in cell.split(" ")), default=0)


def _break_word(word: str, width: int) -> list[str]:
    parts = [""]
    for cluster in _clusters(word):
        if parts[-1] and columns(parts[-1] + cluster) > width:
            parts.append("")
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


def pad(text: str, width: int) -> str:
    return text + " " * (width - columns(text))
