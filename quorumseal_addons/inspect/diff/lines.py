# SPDX-License-Identifier: Apache-2.0
"""How two texts differ.  Applied to the old one, the lines always give the new one."""

import re
import time
from collections.abc import Iterator
from difflib import Match, SequenceMatcher
from typing import Final

from quorumseal_addons.inspect.diff.model import MAX_LINE_CHARS, DiffLine

MAX_LINES: Final = 30_000
"""Of one file: the search for a common part can take their square."""
_MAX_SECONDS: Final = 2.0
_LINES_AROUND: Final = 3
_BEGINNING_CHARS: Final = 120
_LINE: Final = re.compile(r".*\n|.+")
"""Only a line feed ends it."""


class _Matcher(SequenceMatcher[str]):
    """Texts can be made to take hours.  Once time is up, what is left counts as replaced."""

    def __init__(self, old: list[str], new: list[str], until: float) -> None:
        super().__init__(None, old, new)
        self._until = min(until, time.monotonic() + _MAX_SECONDS)

    def find_longest_match(
        self, alo: int = 0, ahi: int | None = None, blo: int = 0, bhi: int | None = None
    ) -> Match:
        is_late = time.monotonic() > self._until
        return Match(alo, blo, 0) if is_late else super().find_longest_match(alo, ahi, blo, bhi)


def compare_texts(old: bytes, new: bytes, *, until: float) -> tuple[tuple[DiffLine, ...], ...]:
    """Return the lines that differ, in hunks with a few around them."""
    before, after = (_LINE.findall(each.decode("utf-8", "surrogateescape")) for each in (old, new))
    return tuple(
        tuple(line for step in hunk for line in _lines_of(before, after, *step))
        for hunk in _Matcher(before, after, until).get_grouped_opcodes(_LINES_AROUND)
    )


def _lines_of(
    before: list[str], after: list[str], kind: str, old_start: int, old_end: int, start: int, end: int
) -> Iterator[DiffLine]:
    if kind != "equal":
        yield from (_line("-", start + 1, text) for text in before[old_start:old_end])
    for number in range(start, end):
        yield _line(" " if kind == "equal" else "+", number + 1, after[number])


def _line(sign: str, number: int, text: str) -> DiffLine:
    is_long = len(text) > MAX_LINE_CHARS
    return (
        DiffLine(sign, number, text[:_BEGINNING_CHARS], len(text))
        if is_long
        else DiffLine(sign, number, text)
    )
