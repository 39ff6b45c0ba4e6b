# SPDX-License-Identifier: Apache-2.0
"""Chooses what a finding about controlling files quotes, if it has no room for every changed line.

The choice never affects whether there is a finding, or how severe it is. An attacker can make a line look
unimportant, but the finding still counts that line, and the diff shows it (ADR 31).
"""

import re
from collections import Counter
from collections.abc import Iterable, Sequence
from enum import IntEnum, auto
from typing import Final, NamedTuple

from quorumseal.record.finding_types import MAX_FINDING_CHARS
from signer_agent.inspection.installers.tool_settings import TOOL_SETTINGS

QUOTING_CODES: Final = ("controlling-file", "install-script", "autostart")
"""The findings whose first detail names a file, and whose other details are that file's changed lines."""

_TOOL_NAMES: Final = "|".join(map(re.escape, TOOL_SETTINGS))
_DEVELOPMENT_FILE: Final = re.compile(
    rf"(?:\A|: )(?:{_TOOL_NAMES}|requirements[-_/](?:dev|docs?|tests?|typing|lint)\.(?:txt|in))"
    r"(?: \(new\))?\Z"
)
_SCRIPT_FILE: Final = re.compile(
    r"(?:setup\.py|customize\.py|\.pth|\.start|\.gyp|entry_points\.txt|DEBIAN/(?:(?:pre|post)(?:inst|rm)|config))"
    r"(?: \([^()]*\))?\Z",
    re.IGNORECASE,
)
_DEPENDENCY_OR_SCRIPT: Final = re.compile(
    r"(?:Requires-(?:Dist|Python)|(?:Pre-)?Depends):|<artifactId>|\"(?:module|url)\":"
    r"|(?:(?:optional|peer)?dependencies|scripts|bin|(?:\w+_)?requires|build-backend|backend-path)\b"
    r"|[\"']?[\w.-]++[\"']? ?= ?[\"']?[\w.]++:[a-z_]",  # An entry point, such as pip = "widget:main".
    re.IGNORECASE,
)
_CONSTRAINT_OR_URL: Final = re.compile(r"[\"']?[\w.-]++ ?(?:[<>@;\[]|[=~!]=)|.*://")
_SINGLE_WORD: Final = re.compile(r"[\"']?[\w.-]++(?:[\"'],?)?\Z")


class _Rank(IntEnum):
    """What a changed line is, starting with the most significant kind."""

    DEPENDENCY_OR_SCRIPT = auto()
    # A line of the next two kinds can be either a requirement or a development setting.
    CONSTRAINT_OR_URL = auto()
    SINGLE_WORD = auto()
    OTHER = auto()
    REMOVED = auto()
    NOT_QUOTED = auto()


class _Line(NamedTuple):
    """A changed line. The order of the fields makes the files take turns within each rank."""

    rank: _Rank
    turn: int
    file_number: int
    position: int


def quote_significant_lines(files: Sequence[Sequence[str]], limit: int) -> tuple[list[str], int]:
    """Return at most ``limit`` details, and the number of names and lines that they contain.

    Args:
        files: For each file, its name followed by its changed lines.
        limit: The number of details. A quarter of them is reserved for naming the files that are not quoted.
    """
    room = limit * 3 // 4
    positions_by_file = dict[int, list[int]]()
    for line in sorted(_list_quotable_lines(files)):
        needed = [line.position]
        if line.file_number not in positions_by_file:
            needed.append(0)  # A line means little without the name of its file.
        if len(needed) <= room:
            positions_by_file.setdefault(line.file_number, []).extend(needed)
            room -= len(needed)

    quoted = list[str]()
    for number, positions in positions_by_file.items():
        quoted += [files[number][position] for position in sorted(positions)]

    other_names = [file[0] for number, file in enumerate(files) if number not in positions_by_file]
    other_names.sort(key=lambda name: _DEVELOPMENT_FILE.search(name) is not None)
    rows = _fill_rows(other_names)[: limit - len(quoted)]
    return quoted + [", ".join(row) for row in rows], len(quoted) + sum(map(len, rows))


def _list_quotable_lines(files: Sequence[Sequence[str]]) -> Iterable[_Line]:
    """Yield each file's possible dependencies and scripts, or else its lines of the highest rank."""
    seen = set[tuple[str, ...]]()
    for number, (name, *lines) in enumerate(files):
        # The wheels for all platforms usually have the same change, which must not use up the room.
        if _DEVELOPMENT_FILE.search(name) or tuple(lines) in seen:
            continue
        seen.add(tuple(lines))

        is_script = _SCRIPT_FILE.search(name) is not None
        ranks = [_rank(line, is_script=is_script) for line in lines]
        best = min(ranks, default=_Rank.NOT_QUOTED)
        if best is _Rank.NOT_QUOTED:
            continue

        turns = Counter[_Rank]()
        for position, rank in enumerate(ranks, start=1):
            if rank is best or rank < _Rank.OTHER:
                yield _Line(rank, turns[rank], number, position)
                turns[rank] += 1


def _rank(line: str, *, is_script: bool) -> _Rank:
    sign, _, text = line.partition(" ")
    text = text.strip()
    # A carriage return can end a comment, and "#!" selects a script's interpreter.
    is_comment = text.startswith("#") and text.isprintable() and not text.startswith("#!")
    if is_comment or sign not in ("+", "-"):
        return _Rank.NOT_QUOTED
    if sign == "-":
        return _Rank.REMOVED

    text = text[:MAX_FINDING_CHARS]
    if is_script or _DEPENDENCY_OR_SCRIPT.match(text):
        return _Rank.DEPENDENCY_OR_SCRIPT
    if _CONSTRAINT_OR_URL.match(text):
        return _Rank.CONSTRAINT_OR_URL
    if _SINGLE_WORD.match(text):
        return _Rank.SINGLE_WORD
    return _Rank.OTHER


def _fill_rows(names: Iterable[str]) -> list[list[str]]:
    """Group names into rows that each fit in one detail, and that name their artifact only once."""
    rows = list[list[str]]()
    previous_artifact = None
    for name in names:
        artifact, _, path = name.rpartition(": ")
        if artifact == previous_artifact and len(", ".join([*rows[-1], path])) <= MAX_FINDING_CHARS:
            rows[-1].append(path)
        else:
            rows.append([name])
        previous_artifact = artifact
    return rows
