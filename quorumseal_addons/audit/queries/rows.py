# SPDX-License-Identifier: Apache-2.0
"""One line of an answer: a sentence for people, and cells for programs and spreadsheets."""

import re
from collections.abc import Iterable, Iterator, Mapping, Sequence
from datetime import datetime
from typing import Final, TypeAlias

from quorumseal.frozen import Frozen, Plain, instant_text, plain
from quorumseal.record.severity import Severity
from quorumseal.terminal.untrusted_text import visible

Cell: TypeAlias = str | int | datetime | tuple[str, ...] | None

_BEFORE_FORMULA: Final = re.compile(r"(?:\A|(?<=[;,]))(?=[\s'\"]*[=+\-@|%])")
"""Also after a separator: where a semicolon divides cells, a spreadsheet may not honour the quotes."""


class AuditRow(Frozen, kw_only=True):
    """``says`` and ``details`` are our words; ``wrote``, and any cell, may be somebody else's."""

    at: datetime
    mark: Severity = Severity.FACT
    says: str
    details: tuple[str, ...] = ()
    wrote: tuple[str, ...] = ()
    """Each is quoted by itself, so that a long one cannot crowd out the next."""
    cells: Mapping[str, Cell]

    @property
    def needs_explaining(self) -> bool:
        return self.mark in (Severity.CRITICAL, Severity.WARNING)

    def to_json(self) -> Plain:
        return plain({"at": self.at, "mark": self.mark, "says": self.says, **self.cells})


def texts(text: str | None) -> tuple[str, ...]:
    return (text,) if text else ()


def write_csv(columns: Sequence[str], rows: Iterable[AuditRow]) -> Iterator[str]:
    """Yield the lines of a table (RFC 4180), one for each row."""
    yield _write_line(["at", *columns, "says"])
    for row in rows:
        yield _write_line([row.at, *(row.cells[column] for column in columns), row.says])


def _write_line(cells: Iterable[Cell]) -> str:
    return ",".join(f'"{_write_cell(cell)}"' for cell in cells) + "\r\n"


def _write_cell(cell: Cell) -> str:
    """An apostrophe keeps a spreadsheet from running a formula."""
    match cell:
        case None:
            return ""
        case bool():
            return "yes" if cell else "no"
        case datetime():
            return instant_text(cell)
        case tuple():
            text = "; ".join(cell)
        case _:
            text = str(cell).replace("\n", " ")
    return _BEFORE_FORMULA.sub("'", visible(text, limit=len(text))).replace('"', '""')
