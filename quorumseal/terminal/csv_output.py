# SPDX-License-Identifier: Apache-2.0
"""Writes CSV that is safe to open in a spreadsheet, even if its cells contain untrusted text."""

import re
from collections.abc import Iterable
from datetime import datetime
from typing import Final

from quorumseal.frozen import format_timestamp
from quorumseal.terminal.untrusted_text import visible

type Cell = str | int | datetime | tuple[str, ...] | None

_BEFORE_FORMULA: Final = re.compile(r"(?:\A|(?<=[;,]))(?=[\s'\"]*[=+\-@|%])")
"""Matches wherever a formula could start, including after a separator.

A spreadsheet that uses semicolons as separators may ignore the quotes and split a cell in two.
"""


def csv_line(cells: Iterable[Cell]) -> str:
    """Return one line in RFC 4180 format."""
    return ",".join(f'"{_write_cell(cell)}"' for cell in cells) + "\r\n"


def _write_cell(cell: Cell) -> str:
    """Format a cell. To prevent CSV injection, put an apostrophe before anything that resembles a formula."""
    match cell:
        case None:
            return ""
        case bool():
            return "yes" if cell else "no"
        case datetime():
            return format_timestamp(cell)
        case tuple():
            text = "; ".join(cell)
        case _:
            text = str(cell).replace("\n", " ")

    printable = visible(text, limit=len(text))
    without_formulas = _BEFORE_FORMULA.sub("'", printable)
    return without_formulas.replace('"', '""')
