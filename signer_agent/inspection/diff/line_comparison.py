# SPDX-License-Identifier: Apache-2.0
"""Compares two texts line by line. The result is not always minimal, but it has every line that differs."""

import re
import time
from collections.abc import Iterator
from difflib import Match, SequenceMatcher
from typing import Final

from signer_agent.inspection.diff.model import DiffLine
from signer_agent.inspection.formats.plain_text import MAX_LINE_BYTES

_MAX_SECONDS: Final = 2.0
_CONTEXT_LINES: Final = 3
_BEGINNING_CHARS: Final = 120
_LINE: Final = re.compile(r".*\n|.+")
"""Only a line feed ends a line. Other separators stay within the line, where they are shown escaped."""


class _Matcher(SequenceMatcher[str]):
    """A ``SequenceMatcher`` with a deadline, because a crafted text could take hours to compare.

    After the deadline, all lines that have not been matched yet are reported as replaced.
    """

    def __init__(self, old: list[str], new: list[str], until: float) -> None:
        super().__init__(None, old, new)
        self._until = min(until, time.monotonic() + _MAX_SECONDS)

    def find_longest_match(
        self, alo: int = 0, ahi: int | None = None, blo: int = 0, bhi: int | None = None
    ) -> Match:
        is_late = time.monotonic() > self._until
        return Match(alo, blo, 0) if is_late else super().find_longest_match(alo, ahi, blo, bhi)


def compare_texts(old: bytes, new: bytes, *, until: float) -> tuple[tuple[DiffLine, ...], ...]:
    """Return the hunks of a diff, each with a few unchanged lines of context."""
    before, after = (_LINE.findall(data.decode("utf-8", "surrogateescape")) for data in (old, new))
    hunks = _Matcher(before, after, until).get_grouped_opcodes(_CONTEXT_LINES)
    return tuple(tuple(line for step in hunk for line in _lines_of(before, after, *step)) for hunk in hunks)


def _lines_of(
    before: list[str], after: list[str], kind: str, old_start: int, old_end: int, start: int, end: int
) -> Iterator[DiffLine]:
    if kind != "equal":
        yield from (_line("-", start + 1, text) for text in before[old_start:old_end])
    for number in range(start, end):
        yield _line(" " if kind == "equal" else "+", number + 1, after[number])


def _line(sign: str, number: int, text: str) -> DiffLine:
    if len(text.removesuffix("\n")) > MAX_LINE_BYTES:
        return DiffLine(sign, number, text[:_BEGINNING_CHARS], len(text))
    return DiffLine(sign, number, text)
