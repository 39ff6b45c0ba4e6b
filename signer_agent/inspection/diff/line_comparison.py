# SPDX-License-Identifier: Apache-2.0
"""Compares two texts line by line. The result is not always minimal, but it has every line that differs."""

import re
import time
from difflib import Match, SequenceMatcher
from itertools import accumulate
from typing import Final

from signer_agent.inspection.diff.model import DiffLine, Hunks
from signer_agent.inspection.formats.plain_text import MAX_LINE_BYTES, examine_text

_MAX_SECONDS: Final = 2.0
_MAX_SEARCH_STEPS: Final = 5_000_000
"""About one second of work. A step visits one pair of equal lines."""
CONTEXT_LINES: Final = 3
_BEGINNING_CHARS: Final = 120
_LINE: Final = re.compile(r".*\n|.+")
"""Only a line feed ends a line. Other separators stay within the line, where they are shown escaped."""


class _Matcher(SequenceMatcher[str]):
    """A ``SequenceMatcher`` with a deadline, because a crafted text could take hours to compare.

    After the deadline, all lines that have not been matched yet are reported as replaced. A search cannot be
    interrupted, so the same applies to a range whose search would take too many steps.
    """

    b2j: dict[str, list[int]]
    """The positions that a search visits for each line. The base class sets this."""

    def __init__(self, old: list[str], new: list[str], until: float) -> None:
        super().__init__(None, old, new)
        self._until = min(until, time.monotonic() + _MAX_SECONDS)

        steps = (len(self.b2j.get(line, ())) for line in old)
        self._steps_before = list(accumulate(steps, initial=0))

    def find_longest_match(
        self, alo: int = 0, ahi: int | None = None, blo: int = 0, bhi: int | None = None
    ) -> Match:
        steps = self._steps_before[-1 if ahi is None else ahi] - self._steps_before[alo]
        if steps > _MAX_SEARCH_STEPS or time.monotonic() > self._until:
            return Match(alo, blo, 0)
        return super().find_longest_match(alo, ahi, blo, bhi)


def list_lines(text: bytes) -> list[str]:
    """Return the lines of a file, with their endings."""
    return _LINE.findall(text.decode("utf-8", "surrogateescape"))


def is_too_long(line: str) -> bool:
    """Return whether a line has to be split or truncated."""
    return len(line.removesuffix("\n")) > MAX_LINE_BYTES


def compare_texts(old: bytes, new: bytes, *, until: float) -> Hunks:
    """Return the hunks of a diff, each with a few unchanged lines of context. Long lines are truncated."""
    return compare_pieces(list_lines(old), list_lines(new), until=until)


def compare_pieces(before: list[str], after: list[str], *, until: float) -> Hunks:
    """Return the hunks of a diff between two texts, each given as whole lines and pieces of lines."""
    numbers = list(accumulate((_ends_line(after, index) for index in range(len(after))), initial=1))

    hunks = []
    for opcodes in _Matcher(before, after, until).get_grouped_opcodes(CONTEXT_LINES):
        lines = list[DiffLine]()
        for kind, old_start, old_end, start, end in opcodes:
            if kind != "equal":
                lines += [_line("-", numbers[start], before, index) for index in range(old_start, old_end)]

            sign = " " if kind == "equal" else "+"
            lines += [_line(sign, numbers[index], after, index) for index in range(start, end)]
        hunks.append(tuple(lines))
    return tuple(hunks)


def weigh_hunks(hunks: Hunks) -> int:
    """Return how much of the diff's budget it takes to show these hunks."""
    text = "\n".join(line.text.removesuffix("\n") for hunk in hunks for line in hunk)
    _, weight = examine_text(text.encode(errors="replace"))
    return weight


def _ends_line(pieces: list[str], index: int) -> bool:
    return pieces[index].endswith("\n") or index == len(pieces) - 1


def _line(sign: str, number: int, pieces: list[str], index: int) -> DiffLine:
    text = pieces[index]
    if is_too_long(text):
        return DiffLine(sign, number, text[:_BEGINNING_CHARS], len(text))

    continues = index > 0 and not _ends_line(pieces, index - 1)
    return DiffLine(sign, number, text, continues=continues, is_unfinished=not _ends_line(pieces, index))
