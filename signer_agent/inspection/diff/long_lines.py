# SPDX-License-Identifier: Apache-2.0
"""Splits long lines at punctuation, so that the diff can show a change to minified code.

A sandboxed process chooses the breaks, but returns only the lengths of the pieces. Even a compromised process
therefore cannot change or drop any text. Splitting changes only the display, so the file keeps its findings.
"""

import json
import re
from collections.abc import Iterator
from functools import partial
from io import StringIO
from itertools import chain
from typing import Final

from signer_agent.inspection.contents.sandboxed_reader import MAX_MEMORY_BYTES
from signer_agent.inspection.diff.line_comparison import compare_pieces, is_too_long, list_lines
from signer_agent.inspection.diff.model import DiffLine, Hunks
from signer_agent.inspection.sandbox import run_sandboxed

_MAX_PIECES: Final = 200_000
_MAX_SECONDS: Final = 2
_PIECE: Final = re.compile(r".[^;{}\n]{0,40}[^;{},\n]{0,900}[;{},]{0,50}(?:\r?\n)?")
"""A piece ends after a semicolon or a brace, or after a comma once the piece fills half a row."""
_WORD: Final = re.compile(r"\w{3,}")
"""A minifier gives variables shorter names than this, and renames many of them in every build."""


def compare_split_texts(old: bytes, new: bytes, *, until: float) -> Hunks:
    """Return the hunks of a diff in which long lines are split, or no hunks if splitting failed."""
    try:
        before = _split(list_lines(old), until)
        after = _split(list_lines(new), until)
    except ValueError, TypeError, OverflowError, RecursionError:
        return ()
    return compare_pieces(before, after, until=until)


def find_pieces_with_new_words(old: bytes, hunks: Hunks) -> Iterator[DiffLine]:
    """Yield each added piece of a long line that uses a word that the old text lacks."""
    added = [line for line in chain.from_iterable(hunks) if line.sign == "+" and line.is_piece]
    if not added:
        return

    # A set of all words in a large text would take hundreds of megabytes.
    new_words = {word for piece in added for word in _WORD.findall(piece.text)}
    new_words.difference_update(match[0] for match in _WORD.finditer(old.decode(errors="replace")))
    for piece in added:
        if not new_words.isdisjoint(_WORD.findall(piece.text)):
            yield piece


def _split(lines: list[str], until: float) -> list[str]:
    measure = partial(_measure_pieces, lines)
    answer = run_sandboxed(measure, memory_bytes=MAX_MEMORY_BYTES, cpu_seconds=_MAX_SECONDS, until=until)
    lengths = json.loads(answer)
    if len(lengths) > _MAX_PIECES:
        raise ValueError("the text has too many pieces")

    text = StringIO("".join(lines))
    pieces = [text.readline(length) for length in lengths]
    if text.read() or not all(pieces):
        raise ValueError("the pieces do not add up to the text")
    return pieces


def _measure_pieces(lines: list[str]) -> bytes:
    lengths = list[int]()
    for line in lines:
        pieces = _PIECE.findall(line) if is_too_long(line) else [line]
        lengths += map(len, pieces)
    return json.dumps(lengths).encode()
