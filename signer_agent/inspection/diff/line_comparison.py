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
        if time.monotonic() > self._until:
            return Match(alo, blo, 0)
        return super().find_longest_match(alo, ahi, blo, bhi)


def compare_texts(old: bytes, new: bytes, *, until: float) -> tuple[tuple[DiffLine, ...], ...]:
    """Return the hunks of a diff, each with a few unchanged lines of context."""
    before = _LINE.findall(old.decode("utf-8", "surrogateescape"))
    after = _LINE.findall(new.decode("utf-8", "surrogateescape"))

    hunks = []
    for opcodes in _Matcher(before, after, until).get_grouped_opcodes(_CONTEXT_LINES):
        lines = list[DiffLine]()
        for opcode in opcodes:
            lines += _lines_of(before, after, *opcode)
        hunks.append(tuple(lines))
    return tuple(hunks)


def _lines_of(
    before: list[str], after: list[str], kind: str, old_start: int, old_end: int, start: int, end: int
) -> Iterator[DiffLine]:
    if kind != "equal":
        for text in before[old_start:old_end]:
            yield _line("-", start + 1, text)

    sign = " " if kind == "equal" else "+"
    for index in range(start, end):
        yield _line(sign, index + 1, after[index])


def _line(sign: str, number: int, text: str) -> DiffLine:
    if len(text.removesuffix("\n")) > MAX_LINE_BYTES:
        return DiffLine(sign, number, text[:_BEGINNING_CHARS], len(text))
    return DiffLine(sign, number, text)
