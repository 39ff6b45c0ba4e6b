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

from quorumseal.record.marks import Mark
from quorumseal.terminal.foreign_text import visible
from quorumseal.terminal.layout import GAP, align, look_of, wrap

Progress: TypeAlias = Callable[[int, int], None]
"""Gets the bytes that are done, and all bytes."""

_SECONDS_BETWEEN_DRAWINGS: Final = 0.2


class Screen:
    """Lines for one stream, wrapped to its width."""

    def __init__(self, stream: TextIO) -> None:
        self._stream, self._look = stream, look_of(stream, os.environ)
        self._width = self._look.width - len(GAP)

    def say(self, mark: Mark, text: str, *, indent: str = "") -> None:
        first, *rest = wrap(_printable(text), self._width - len(indent))
        self._write([f"{indent}{self._look.mark(mark)} {first}", *(indent + GAP + line for line in rest)])

    def add(self, text: str) -> None:
        """Write under the words of the line above."""
        self._write(GAP + line for line in wrap(_printable(text), self._width))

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
    """Return a function that shows progress at the terminal, and wipes it away when all is done."""
    if not sys.stderr.isatty() or os.environ.get("TERM") == "dumb":
        return no_progress
    last, is_drawn = time.monotonic(), False

    def show(done: int, total: int) -> None:
        nonlocal last, is_drawn
        now = time.monotonic()
        if done < total and now - last < _SECONDS_BETWEEN_DRAWINGS:
            return
        text = f"{doing}: {done / 1e9:.1f} of {total / 1e9:.1f} GB" if done < total else ""
        if text or is_drawn:
            last, is_drawn = now, bool(text)  # first, or an interrupt could leave the text standing
            sys.stderr.write(f"\r\x1b[K{text}")
            sys.stderr.flush()

    return show


def _printable(text: str) -> str:
    return text if text.isprintable() else visible(text, limit=len(text))
