# SPDX-License-Identifier: Apache-2.0
"""Renders a diff for the terminal.

Every line from a file is printed after a vertical bar, and that character is escaped within the line itself.
A malicious file therefore cannot imitate Quorumseal's own output.
"""

from collections import defaultdict
from collections.abc import Iterator, Sequence
from io import StringIO
from typing import Final, NamedTuple

from quorumseal.record.severity import Severity
from quorumseal.terminal.finding_lines import draw_findings
from quorumseal.terminal.layout import GAP, OutputStyle, break_word, columns
from quorumseal.terminal.screen import Screen
from quorumseal.terminal.untrusted_text import quote_untrusted_name, visible
from signer_agent.inspection.diff.model import (
    CAVEAT,
    INCOMPLETE_FILES,
    NOTABLE_PIECES,
    ONLY_LISTED,
    SAME_CHANGE,
    ChangedFile,
    DiffLine,
    ReleaseDiff,
    line_text,
)

_GUTTER = " │ "
_CONTINUATION = " ┆ "
_COLORS: Final = {"+": "94", "-": "2"}
"""Added lines are blue instead of the usual green, because green is reserved for verified facts."""


class _Row(NamedTuple):
    """A line that names a file, in the file list or above a change."""

    file: ChangedFile
    name: str
    summary: str


def draw_terminal_diff(change: ReleaseDiff, style: OutputStyle) -> str:
    """Return the terminal output for a diff: a summary, the warnings, a file list, and each change."""
    text = StringIO()
    screen = Screen(text, style)
    screen.say(change.severity, f"{visible(change.title)}: {change.summary}")
    screen.add(CAVEAT)
    draw_findings(screen, change.warnings)

    if incomplete := change.incomplete_files:
        screen.say(Severity.UNKNOWN, f"{INCOMPLETE_FILES}:", indent=GAP)
        for file in incomplete:
            screen.say(file.severity, file.quoted_name, indent=GAP * 2)
    if change.bulk_gaps:
        screen.say(Severity.UNKNOWN, change.bulk_gaps, indent=GAP)

    # The list of an image's files could be so long that nobody would reach the first change.
    sections = change.sections
    in_packages = [section for section in sections if not all(file.is_in_image for file in section)]
    if len(sections) > 1:
        _draw_file_list(screen, in_packages, style)
    for section in sections:
        screen.line()
        _draw_section(text, section, style)

    if only_listed := change.only_listed_files:
        screen.line()
        screen.line(ONLY_LISTED)
        for file in only_listed:
            _draw_section(text, [file], style)

    return text.getvalue() + "\n"


def _draw_file_list(screen: Screen, sections: Sequence[Sequence[ChangedFile]], style: OutputStyle) -> None:
    rows = [row for section in sections for row in _list_rows(section)]
    by_heading = defaultdict[str, list[_Row]](list)
    for row in rows:
        by_heading[_choose_heading(row.file)].append(row)

    for heading, group in by_heading.items():
        screen.line()
        screen.line(heading)
        for row in group:
            _draw_name(screen, row, style, indent=GAP)


def _list_rows(section: Sequence[ChangedFile]) -> Iterator[_Row]:
    """Yield a row of the file list for each path, so that a harmless name cannot stand for another one."""
    by_path = defaultdict[str, list[ChangedFile]](list)
    for file in section:
        by_path[file.path.removeprefix("src/")].append(file)

    summary = section[0].summary
    for path, copies in by_path.items():
        is_one_in_each_package = len({file.package for file in copies}) == len(copies)
        if len(copies) > 1 and is_one_in_each_package:
            worst = min(copies, key=lambda file: (file.severity.rank, file.is_generated))
            yield _Row(worst, quote_untrusted_name(path), f"{len(copies)} copies, {summary}")
        else:
            for file in copies:
                yield _Row(file, file.quoted_name, summary)


def _choose_heading(file: ChangedFile) -> str:
    if file.warnings:
        return "Files with warnings"
    if file.is_generated:
        return "Files that look generated (they can differ from the source)"
    return "Files"


def _draw_section(text: StringIO, section: Sequence[ChangedFile], style: OutputStyle) -> None:
    screen = Screen(text, style)
    file, *copies = section
    _draw_name(screen, _Row(file, file.quoted_name, file.summary), style)
    for copy in copies:
        _draw_name(screen, _Row(copy, copy.quoted_name, SAME_CHANGE), style)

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


def _draw_name(screen: Screen, row: _Row, style: OutputStyle, *, indent: str = "") -> None:
    room = style.width - len(indent + GAP) - columns(row.name) - len(row.summary)
    screen.say(row.file.severity, row.name + " " * max(room, len(GAP)) + row.summary, indent=indent)


def _draw_line(line: DiffLine, style: OutputStyle) -> str:
    """Render one line. A long line wraps and keeps its spaces, so padding cannot push code out of view."""
    parts = break_word(line_text(line), style.width - len(line.sign + _GUTTER))

    rows = []
    for index, part in enumerate(parts):
        gutter = _CONTINUATION if index > 0 or line.continues else _GUTTER
        rows.append(style.tint(line.sign + gutter + part, _COLORS.get(line.sign)) + "\n")
    return "".join(rows)
