# SPDX-License-Identifier: Apache-2.0
"""Limits the lines on the review page, because a tiny archive could stall the agent and the browser."""

from typing import Final

from quorumseal.frozen import replace
from quorumseal.record.finding_types import warning
from signer_agent.inspection.diff.model import ChangedFile, DiffLine, Hunks, ReleaseDiff

_MAX_WEIGHT: Final = 4_000_000
"""A displayed character weighs 1, so this allows at most 20,000 rows."""
_MAX_LIST_WEIGHT: Final = 500_000
"""The file list has a budget of its own, which allows about 2,000 files with ordinary names."""
_MAX_ONLY_LISTED_WEIGHT: Final = 6_000_000
"""A path in an image that has no lines takes only one row, so about 20,000 of them fit."""
_MAX_UNLISTED_NAMES: Final = 10
_ROW_WEIGHT: Final = 200
_ESCAPE_WEIGHT: Final = 10
"""Outside plain ASCII, every character of a line is examined, and can become a code point."""
_PAGE_FULL: Final = warning(
    "page-full", "Some changes do not fit on this page. Read them in your terminal with --diff"
)


def fit_to_page(change: ReleaseDiff) -> ReleaseDiff:
    """Return the diff without the lines of the files that do not fit, and with a warning about those.

    Files with warnings get room first, then source, and within each group the smallest files. No file can
    take more than half of the remaining room, so that it cannot push out all later ones. Large files come
    after those, because the review has not promised to show them. The description in a Python package's
    metadata gets room last, so that it can push out neither its own header nor any code.
    """
    change = _fit_file_list(change)
    parts = [file.split_description() for file in change.files]
    files = [header for header, _ in parts]
    weights = [weigh_on_page(file.hunks, file.notable_pieces) for file in files]

    def priority(index: int) -> tuple[bool, bool, bool, bool, int]:
        file = files[index]
        return file.is_shown_anyway, not file.warnings, file.is_sbom, file.is_generated, weights[index]

    room = _MAX_WEIGHT
    omitted = []
    descriptions = []
    for index in sorted(range(len(files)), key=priority):
        if weights[index] > room / 2:
            omitted.append(files[index].quoted_name)
            files[index] = _omit_lines(files[index])
            continue

        room -= weights[index]
        _, description = parts[index]
        if description:
            descriptions.append((weigh_on_page(description.hunks, description.notable_pieces), index))

    for weight, index in sorted(descriptions):
        if weight > room / 2:
            omitted.append(files[index].quoted_name)
            files[index] = replace(files[index], warnings=(*files[index].warnings, _PAGE_FULL))
        else:
            room -= weight
            files[index] = change.files[index]

    if not omitted:
        return change
    finding = replace(_PAGE_FULL, details=tuple(omitted))
    return replace(change, files=tuple(files), findings=(*change.findings, finding))


def _fit_file_list(change: ReleaseDiff) -> ReleaseDiff:
    """Return the diff without the files for whose names there is no room, and with a warning about those."""
    room = {False: _MAX_LIST_WEIGHT, True: _MAX_ONLY_LISTED_WEIGHT}
    listed = []
    unlisted = []
    for file in change.files:
        # A chunk's old name is about as long as its new one. Counting it would push other files off the page.
        names = [name for name in (file.name, file.link, file.same_as) if name]
        weight = _ROW_WEIGHT + sum(map(_weigh_text, names))
        if weight <= room[file.is_only_listed]:
            room[file.is_only_listed] -= weight
            listed.append(file)
        else:
            unlisted.append(file)

    if not unlisted:
        return change

    message = (
        f"This page omits {len(unlisted):,} of the changed files. List them in your terminal with --diff"
    )
    first_names = [file.quoted_name for file in unlisted[:_MAX_UNLISTED_NAMES]]
    finding = warning(_PAGE_FULL.code, message, first_names)
    return replace(change, files=tuple(listed), findings=(*change.findings, finding))


def weigh_on_page(hunks: Hunks, notable_pieces: tuple[DiffLine, ...]) -> int:
    """Return how much of the page's budget the lines of a file take."""
    return sum(_weigh(line) for lines in (notable_pieces, *hunks) for line in lines)


def _weigh(line: DiffLine) -> int:
    text = line.text.removesuffix("\n").removesuffix("\r").expandtabs(4)
    rows = 1 + len(line.warnings)
    return rows * _ROW_WEIGHT + _weigh_text(text)


def _weigh_text(text: str) -> int:
    character_weight = 1 if text.isascii() and text.isprintable() else _ESCAPE_WEIGHT
    return len(text) * character_weight


def _omit_lines(file: ChangedFile) -> ChangedFile:
    return replace(
        file,
        hunks=(),
        description_line=None,
        notable_pieces=(),
        is_whole=False,
        unread=file.unread or "the page is full",
        warnings=(*file.warnings, _PAGE_FULL),
    )
