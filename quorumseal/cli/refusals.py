# SPDX-License-Identifier: Apache-2.0
"""How a command ends without success: an exit code for scripts, a sentence and a next step for people."""

import sys
from collections.abc import Iterable, Mapping
from contextlib import suppress
from datetime import datetime
from enum import IntEnum
from typing import Final

from quorumseal.record.marks import Mark
from quorumseal.refusal import Fact, Refusal
from quorumseal.terminal.foreign_text import as_name, as_word, visible
from quorumseal.terminal.layout import GAP
from quorumseal.terminal.screen import Screen
from quorumseal.terminal.times import time_text


class Exit(IntEnum):
    """The exit codes of all commands.  They never change."""

    DONE = 0
    DEFECT = 1
    USAGE = 2
    REFUSED = 3
    REVOKED = 4
    WAITING = 5
    PROVISIONAL = 6
    CANNOT_TELL = 7
    INTERRUPTED = 130


_EXITS: Final = {
    "release.revoked": Exit.REVOKED,
    "release.revoked_key": Exit.REVOKED,
    "release.held": Exit.REVOKED,
    "release.lapsed": Exit.REVOKED,
    "release.waiting": Exit.WAITING,
    "release.provisional": Exit.PROVISIONAL,
    "status.missing": Exit.CANNOT_TELL,
    "status.stale": Exit.CANNOT_TELL,
    "clock.behind": Exit.CANNOT_TELL,
    "image.unreachable": Exit.CANNOT_TELL,
    "job.issuer": Exit.CANNOT_TELL,
    "image.login": Exit.CANNOT_TELL,
    "image.reference": Exit.USAGE,
    "coordinator.unreachable": Exit.CANNOT_TELL,
}
_FILE_NAMES: Final = ("document", "kept", "trust", "path")
_MAX_LISTED: Final = 5


def exit_code_of(code: str) -> Exit:
    """Return the exit code of a refusal's code."""
    return Exit.USAGE if code.startswith("usage.") else _EXITS.get(code, Exit.REFUSED)


class CoordinatorRefusal(Refusal):
    """The coordinator's word, which proves nothing."""


class ExplainedError(Refusal):
    """A refusal in words.  These are safe to show; its facts are still foreign."""

    def __init__(
        self,
        code: str,
        reason: str,
        next_step: str,
        *,
        command: str = "",
        facts: Mapping[str, Fact] | None = None,
    ) -> None:
        super().__init__(code, **(facts or {}))
        self.reason, self.next_step = reason, next_step
        self.command = command
        """It follows the next step, on a line of its own that is never wrapped."""
        self.lead = ""
        """What the reason means for the person who asked, such as ``Do not use widget.tar.gz``."""
        self.warnings: tuple[str, ...] = ()

    def __str__(self) -> str:
        return f"{self.lead}: {self.reason}" if self.lead else self.reason

    def to_json(self) -> dict[str, object]:
        next_step = f"{self.next_step} {self.command}".rstrip()
        words = {"reason": self.reason, "next_step": next_step, "warnings": self.warnings}
        return {"code": self.code, "exit": int(exit_code_of(self.code)), **words}


def fill_row(rows: Iterable[tuple[str, ...]], code: str, texts: Mapping[str, str]) -> tuple[str, ...] | None:
    """Return the words of the first row for a code whose facts are all there."""
    for _, *words in (row for row in rows if row[0] == code):
        with suppress(KeyError):
            return tuple(each.format_map(texts) for each in words)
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
            return as_word(str(fact)) if name in _FILE_NAMES else visible(str(fact))


def draw_refusal(refusal: ExplainedError) -> None:
    """Write to standard error, so that no script takes it for an answer."""
    screen = Screen(sys.stderr)
    screen.say(Mark.UNKNOWN if exit_code_of(refusal.code) is Exit.CANNOT_TELL else Mark.ALARM, f"{refusal}.")
    for warning in refusal.warnings:
        screen.say(Mark.WARNING, warning, indent=GAP)
    screen.add(f"{refusal.next_step} [{refusal.code}]")
    if refusal.command:
        screen.command("", refusal.command)
