# SPDX-License-Identifier: Apache-2.0
"""How a command ends without success: an exit code for scripts, a sentence and a next step for people."""

import sys
from collections.abc import Iterable, Mapping
from contextlib import suppress
from datetime import datetime
from typing import Final

from quorumseal.errors import ExitCode, Fact, UserFacingError, exit_code_of
from quorumseal.record.severity import Severity
from quorumseal.terminal.layout import GAP
from quorumseal.terminal.screen import Screen
from quorumseal.terminal.times import time_text
from quorumseal.terminal.untrusted_text import as_name, shell_quote, visible

_FILE_NAMES: Final = ("document", "kept", "trust", "path")
_MAX_LISTED: Final = 5


def fill_row(rows: Iterable[tuple[str, ...]], code: str, texts: Mapping[str, str]) -> tuple[str, ...] | None:
    """Return the words of the first row for a code whose facts are all there."""
    for _, *words in (row for row in rows if row[0] == code):
        with suppress(KeyError):
            return tuple(word.format_map(texts) for word in words)
    return None


def fact_text(name: str, fact: Fact) -> str:
    match fact:
        case datetime():
            return time_text(fact)
        case tuple():
            listed, more = ", ".join(map(as_name, fact[:_MAX_LISTED])), len(fact) - _MAX_LISTED
            return f"{listed} and {more:,} more" if more > 0 else listed
        case str() if name == "name":
            return as_name(fact)
        case _:
            return shell_quote(str(fact)) if name in _FILE_NAMES else visible(str(fact))


def draw_error(error: UserFacingError) -> None:
    """Write to standard error, so that no script takes it for an answer."""
    screen = Screen(sys.stderr)
    screen.say(
        Severity.UNKNOWN if exit_code_of(error.code) is ExitCode.CANNOT_TELL else Severity.CRITICAL,
        f"{error}.",
    )
    for warning in error.warnings:
        screen.say(Severity.WARNING, warning, indent=GAP)
    screen.add(f"{error.next_step} [{error.code}]")
    if error.command:
        screen.command("", error.command)
