# SPDX-License-Identifier: Apache-2.0
"""Renders a diff for the terminal.

Every line from a file is printed after a vertical bar, and that character is escaped within the line itself.
A malicious file therefore cannot imitate Quorumseal's own output.
"""

from io import StringIO
from itertools import groupby
from typing import Final

from quorumseal.record.severity import Severity
from quorumseal.terminal.layout import GAP, OutputStyle, break_word, columns
from quorumseal.terminal.record_screen import draw_findings
from quorumseal.terminal.screen import Screen
from quorumseal.terminal.untrusted_text import visible
from signer_agent.inspection.diff.model import (
    CAVEAT,
    INCOMPLETE_FILES,
    NOTABLE_PIECES,
    ChangedFile,
    DiffLine,
    ReleaseDiff,
    line_text,
)

_GUTTER = " │ "
_CONTINUATION = " ┆ "
_COLORS: Final = {"+": "94", "-": "2"}
"""Added lines are blue instead of the usual green, because green is reserved for verified facts."""


def draw_terminal_diff(change: ReleaseDiff, style: OutputStyle) -> str:
    """Return the terminal output for a diff: a summary, the warnings, a file list, and then each file."""
    text = StringIO()
    screen = Screen(text, style)
    screen.say(change.severity, f"{visible(change.title)}: {change.summary}")
    screen.add(CAVEAT)
    draw_findings(screen, change.warnings)

    if incomplete := change.incomplete_files:
        screen.say(Severity.UNKNOWN, f"{INCOMPLETE_FILES}:", indent=GAP)
        for file in incomplete:
            screen.say(file.severity, file.quoted_name, indent=GAP * 2)

    if len(change.files) > 1:
        _draw_file_list(screen, change, style)
    for file in change.files:
        screen.line()
        _draw_file(text, file, style)

    return text.getvalue() + "\n"


def _draw_file_list(screen: Screen, change: ReleaseDiff, style: OutputStyle) -> None:
    for heading, files in groupby(change.files, key=_choose_heading):
        screen.line()
        screen.line(heading)
        for file in files:
            _draw_name(screen, file, style, indent=GAP)


def _choose_heading(file: ChangedFile) -> str:
    if file.warnings:
        return "Files with warnings"
    if file.is_generated:
        return "Files that look generated (they can differ from the source)"
    return "Files"


def _draw_file(text: StringIO, file: ChangedFile, style: OutputStyle) -> None:
    screen = Screen(text, style)
    _draw_name(screen, file, style)
    for severity, message in file.remarks:
        screen.say(severity, visible(message, limit=len(message)), indent=GAP)

    if file.notable_pieces:
        screen.add(f"{NOTABLE_PIECES}:")
        text.writelines(_draw_line(piece, style) for piece in file.notable_pieces)
        screen.add("All changes:")

    for hunk in file.hunks:
        first = hunk[0]
        if first.continues:
            text.write(style.tint(f"{GAP}within line {first.number}", "2") + "\n")
        elif first.number > 1:
            text.write(style.tint(f"{GAP}line {first.number}", "2") + "\n")

        for line in hunk:
            text.write(_draw_line(line, style))
            for finding in line.warnings:
                screen.say(finding.severity, visible(finding.message), indent=GAP)


def _draw_name(screen: Screen, file: ChangedFile, style: OutputStyle, *, indent: str = "") -> None:
    name = file.quoted_name
    room = style.width - len(indent + GAP) - columns(name) - len(file.summary)
    screen.say(file.severity, name + " " * max(room, len(GAP)) + file.summary, indent=indent)


def _draw_line(line: DiffLine, style: OutputStyle) -> str:
    """Render one line. A long line wraps and keeps its spaces, so padding cannot push code out of view."""
    parts = break_word(line_text(line), style.width - len(line.sign + _GUTTER))

    rows = []
    for index, part in enumerate(parts):
        gutter = _CONTINUATION if index > 0 or line.continues else _GUTTER
        rows.append(style.tint(line.sign + gutter + part, _COLORS.get(line.sign)) + "\n")
    return "".join(rows)
