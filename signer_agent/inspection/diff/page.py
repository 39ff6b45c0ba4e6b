# SPDX-License-Identifier: Apache-2.0
"""Writes a diff as an HTML page.

The diff worker never writes markup. It returns data, which ``decode_diff`` checks and this module escapes. A
false answer can misreport the files and add quoted warnings, but it cannot change the page's verdict, the
review's findings, or the approvals, and it cannot mark anything as verified.
"""

from collections.abc import Sequence
from html import escape
from typing import Final

from markupsafe import Markup

from quorumseal.frozen import Frozen
from quorumseal.pages.standalone import render_standalone
from quorumseal.platforms.sandbox_notice import SANDBOX_NOTICE
from quorumseal.record.finding_types import Finding
from quorumseal.system.files import write_private_file
from quorumseal.terminal.untrusted_text import quote_untrusted_name, visible
from signer_agent.inspection.diff.highlighting import highlight_hunk
from signer_agent.inspection.diff.model import (
    CAVEAT,
    INCOMPLETE_FILES,
    NOTABLE_PIECES,
    ONLY_LISTED,
    SAME_CHANGE,
    ChangedFile,
    DiffLine,
    ReleaseDiff,
)
from signer_agent.inspection.diff.page_budget import fit_to_page

_ROW_TAGS: Final = {"+": "ins", "-": "del", " ": "div"}


class _FileLink(Frozen):
    """A row of the file list."""

    file: ChangedFile
    summary: str
    number: int
    """The position of the file's section in the diff, starting at 1."""


def write_page(
    path: str, change: ReleaseDiff, findings: Sequence[Finding], request: object = None
) -> tuple[Finding, ...]:
    """Write a page that only its owner can read. In a review, ``request`` is a ``RequestView``.

    Returns:
        The findings of the diff, including any warning about files that do not fit on the page.
    """
    known_codes = {finding.code for finding in findings if finding.is_warning}
    shown = fit_to_page(change)
    sections = shown.sections
    page = render_standalone(
        "review",
        change=shown,
        sections=sections,
        file_list=_group_by_package(sections),
        same_change=SAME_CHANGE,
        summary=change.summary,
        incomplete_names={file.name for file in shown.incomplete_files},
        incomplete_heading=INCOMPLETE_FILES,
        only_listed_heading=ONLY_LISTED,
        findings=findings,
        request=request,
        diff_warnings=[finding for finding in shown.warnings if finding.code not in known_codes],
        caveat=CAVEAT,
        notable_heading=NOTABLE_PIECES,
        sandbox_notice=SANDBOX_NOTICE or "",
        quote_name=quote_untrusted_name,
        draw_hunk=_draw_hunk,
    )

    with write_private_file(path, replace=True) as file:
        file.write(page)
    return shown.findings


def _group_by_package(sections: Sequence[Sequence[ChangedFile]]) -> dict[str, list[_FileLink]]:
    """Return the file list by package name, which is empty if the release has only one package.

    The groups and their rows keep the order of the diff, so the list starts with the worst warning.
    """
    groups: dict[str, list[_FileLink]] = {}
    for number, section in enumerate(sections, start=1):
        summary = section[0].summary
        for file in section:
            groups.setdefault(file.package, []).append(_FileLink(file=file, summary=summary, number=number))
    return groups


def _draw_hunk(hunk: Sequence[DiffLine]) -> Markup:
    """Return the rows of a hunk. A template would be too slow for thousands of rows."""
    rows = []
    for line, highlight in zip(hunk, highlight_hunk(hunk), strict=True):
        code = escape(highlight.before)
        if highlight.changed:
            code += f"<mark>{escape(highlight.changed)}</mark>"
        code += escape(highlight.after)

        tag = _ROW_TAGS[line.sign]
        number = "" if line.sign == "-" else f"{line.number:d}"
        if line.continues:
            number = "↪"
        rows.append(f"<{tag}><span>{number} {line.sign}</span><code>{code}</code></{tag}>")

        for finding in line.warnings:
            rows.append(f"<p>Warning for the line above: <q>{escape(visible(finding.message))}</q></p>")

    return Markup("\n".join(rows))  # noqa: S704 - every text was escaped above
