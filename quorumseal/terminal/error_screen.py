# SPDX-License-Identifier: Apache-2.0
"""Fills in error message templates, and prints the error that ends a failed command."""

import re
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
from quorumseal.terminal.untrusted_text import quote_untrusted_name, shell_quote, visible

_FACTS_WITH_FILE_NAMES: Final = ("document", "kept", "trust", "path")
_MAX_LISTED: Final = 5


def fill_row(rows: Iterable[tuple[str, ...]], code: str, texts: Mapping[str, str]) -> tuple[str, ...] | None:
    """Look up an error code in a table of message templates, and fill in the templates' placeholders.

    Args:
        rows: The table. Each row contains an error code followed by templates for ``str.format``.
        code: The error code to look up.
        texts: The error's facts, already formatted for display.

    Returns:
        The messages from the first row for the code whose placeholders can all be filled, or None.
    """
    for row_code, *templates in rows:
        if row_code != code:
            continue
        with suppress(KeyError):  # The row needs a fact that this error does not have.
            return tuple(template.format_map(texts) for template in templates)

    return None


def fact_text(name: str, fact: Fact) -> str:
    """Format one of an error's facts for display, escaping it because an attacker may have chosen it."""
    match fact:
        case datetime():
            return time_text(fact)
        case tuple():
            listed = ", ".join(map(quote_untrusted_name, fact[:_MAX_LISTED]))
            more = len(fact) - _MAX_LISTED
            return f"{listed}, and {more:,} more" if more > 0 else listed
        case str() if name == "name":
            return quote_untrusted_name(fact)
        case _ if name in _FACTS_WITH_FILE_NAMES:
            return shell_quote(str(fact))
        case _:
            return visible(str(fact))


def draw_error(error: UserFacingError) -> None:
    """Print an error and its next step to standard error, so that scripts do not mistake it for a result.

    The error code comes last, unless it would separate the next step from its command. It then follows the
    reason instead.
    """
    cannot_tell = exit_code_of(error.code) is ExitCode.CANNOT_TELL
    severity = Severity.UNKNOWN if cannot_tell else Severity.CRITICAL

    reason = f"{error}."
    next_step = error.next_step
    if error.command:
        reason += f" [{error.code}]"
    else:
        next_step += f" [{error.code}]"

    screen = Screen(sys.stderr)
    screen.say(severity, reason)
    for warning in error.warnings:
        screen.say(Severity.WARNING, warning, indent=GAP)
    screen.add(next_step)
    if error.command:
        screen.command("", error.command)


def describe_settings_error(file_name: str, detail: str) -> str:
    """Return a sentence that names the settings file and the invalid key, escaped for a terminal.

    A path such as ``document.rule[0].quorum`` is shown as ``rule 1, quorum``.
    """
    detail = re.sub(r"^document(\.|(?=\[))", "", detail)
    detail = re.sub(r"^rule\[(\d+)\]\.?", lambda match: f"rule {int(match[1]) + 1}, ", detail)
    return f"Invalid setting in {shell_quote(file_name)}: {visible(detail)}"
