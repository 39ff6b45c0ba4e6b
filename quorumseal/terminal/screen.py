# SPDX-License-Identifier: Apache-2.0
"""Write a command's output: the answer first, the next step last.

Callers pass other people's text through ``foreign_text``.  Should one forget, no control character gets out.
"""

import json
import os
import sys
import time
from collections.abc import Callable, Iterable, Mapping
from typing import Final, TextIO, TypeAlias

from quorumseal.record.severity import Severity
from quorumseal.terminal.layout import GAP, OutputStyle, align, columns, look_of, wrap
from quorumseal.terminal.untrusted_text import visible

Progress: TypeAlias = Callable[[int, int], None]
"""Gets how much is done, and how much there is."""

MAX_QUOTED_LINES: Final = 12
_FENCE: Final = "│ "
_SECONDS_BETWEEN_DRAWINGS: Final = 0.2


class Screen:
    """Lines for one stream, wrapped to its width."""

    def __init__(self, stream: TextIO, style: OutputStyle | None = None) -> None:
        self._stream, self._look = stream, style or look_of(stream, os.environ)
        self._width = self._look.width - len(GAP)

    def say(self, severity: Severity, text: str, *, indent: str = "") -> None:
        first, *rest = wrap(_printable(text), self._width - len(indent))
        self._write([f"{indent}{self._look.mark(severity)} {first}", *(indent + GAP + line for line in rest)])

    def add(self, text: str, *, indent: str = "") -> None:
        """Write under the words of the line above."""
        self._write(indent + GAP + line for line in wrap(_printable(text), self._width - len(indent)))

    def line(self, text: str = "") -> None:
        """Write a heading, or an empty line."""
        self._write(wrap(_printable(text), self._look.width))

    def item(self, label: str, text: str, *, mark: Severity | None = None, indent: str = GAP) -> None:
        """Write a line of a table whose labels the caller has padded."""
        lead = indent if mark is None else f"{indent}{self._look.mark(mark)} "
        taken = len(indent) + (0 if mark is None else len(GAP)) + columns(label) + len(GAP)
        first, *rest = wrap(_printable(text), max(self._look.width - taken, self._width // 3))
        self._write([f"{lead}{_printable(label)}{GAP}{first}", *(" " * taken + line for line in rest)])

    def quote(
        self, text: str, *, indent: str = GAP, mark: Severity | None = None, max_lines: int = MAX_QUOTED_LINES
    ) -> None:
        """Write somebody else's text.  Each line has a fence, which the text itself cannot contain."""
        lead = indent if mark is None else indent + GAP
        width = max(self._look.width - len(lead) - len(_FENCE), self._width // 3)
        paragraphs = text[: max_lines * width].strip("\n").split("\n")
        lines = [
            line for paragraph in paragraphs for line in wrap(visible(paragraph, limit=len(paragraph)), width)
        ]
        if len(lines) > max_lines or len(text) > max_lines * width:
            lines[max_lines:] = ["⟨… more⟩"]
        first = indent if mark is None else f"{indent}{self._look.mark(mark)} "
        self._write((lead if number else first) + _FENCE + line for number, line in enumerate(lines))

    def command(self, label: str, command: str) -> None:
        """Write what to type next.  It is never wrapped, so that it can be pasted."""
        label, command = _printable(label), _printable(command)
        fits = not label or columns(label + GAP + command) <= self._look.width
        self._write([label + GAP + command] if fits else [*wrap(label, self._look.width), GAP + command])

    def facts(self, pairs: Iterable[tuple[str, str]]) -> None:
        printable = [(_printable(label), _printable(text)) for label, text in pairs]
        self._write(GAP + line for line in align(printable, self._width))

    def _write(self, lines: Iterable[str]) -> None:
        self._stream.write("".join(f"{line}\n" for line in lines))
        self._stream.flush()


def print_json(answer: Mapping[str, object]) -> None:
    """Write to standard output in ASCII, which is safe on a terminal."""
    sys.stdout.write(json.dumps(answer, indent=2) + "\n")
    sys.stdout.flush()


def no_progress(_done: int, _total: int) -> None:
    """Show nothing."""


def progress_meter(doing: str) -> Progress:
    """Return a function that shows bytes at the terminal, and wipes them away when all is done."""
    return _meter(lambda done, total: f"{doing}: {done / 1e9:.1f} of {total / 1e9:.1f} GB")


def count_meter(doing: str) -> Progress:
    """Return the same for things that are counted, such as entries."""
    return _meter(lambda done, total: f"{doing}: {done:,} of {total:,}")


def megabyte_meter(doing: str) -> Progress:
    """Return the same for bytes whose total is only a limit."""
    return _meter(lambda done, _limit: f"{doing}: {done / 1e6:,.0f} MB")


def endless_meter(doing: str) -> Callable[[int | None], None]:
    """Return the same where nobody knows how many there are; None ends it."""
    show = _meter(lambda done, _: f"{doing}: {done:,}")
    return lambda done: show(0, 0) if done is None else show(done, done + 1)


def _meter(word: Callable[[int, int], str]) -> Progress:
    if not sys.stderr.isatty() or os.environ.get("TERM") == "dumb":
        return no_progress
    last, is_drawn = time.monotonic(), False

    def show(done: int, total: int) -> None:
        nonlocal last, is_drawn
        now = time.monotonic()
        if done < total and now - last < _SECONDS_BETWEEN_DRAWINGS:
            return
        text = word(done, total) if done < total else ""
        if text or is_drawn:
            last, is_drawn = now, bool(text)  # first, or an interrupt could leave the text standing
            sys.stderr.write(f"\r\x1b[K{text}")
            sys.stderr.flush()

    return show


def _printable(text: str) -> str:
    return text if text.isprintable() else visible(text, limit=len(text))
