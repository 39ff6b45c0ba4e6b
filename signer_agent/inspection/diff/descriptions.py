# SPDX-License-Identifier: Apache-2.0
"""Separates the header of a Python package's metadata from the description, which a diff shows last.

The description is usually a whole README. If it stayed with a header that has a warning, an approver would
have to page through it to reach the code.

A requester could try to pass off a change to the header as part of the description. The two headers are
therefore compared only with each other. A line that enters or leaves the header is then a change to the
header, even if the line itself is the same and only the header's end has moved.
"""

import re
from collections.abc import Iterable
from typing import Final, NamedTuple

from quorumseal.frozen import replace
from signer_agent.inspection.diff.model import DiffLine
from signer_agent.inspection.installers.exemptions import PYTHON_HEADER_END

_METADATA: Final = re.compile(r"[^/]*\.dist-info/METADATA|(?:[^/].*\.egg-info/)?PKG-INFO")
_OTHER_LINE_BREAK: Final = re.compile(r"\r(?!\n)|[\v\f\x1c-\x1e\x85\u2028\u2029]")
"""Some programs end a line at these characters, and others do not."""


class TextPart(NamedTuple):
    """The old and the new version of a part of a file."""

    old: bytes
    new: bytes
    lines_before: int = 0
    """The number of lines that precede this part in the new file."""

    def renumber(self, lines: Iterable[DiffLine]) -> tuple[DiffLine, ...]:
        """Return lines of this part with the numbers that they have in the whole file."""
        if not self.lines_before:
            return tuple(lines)
        return tuple(replace(line, number=self.lines_before + line.number) for line in lines)


def is_python_metadata(name: str) -> bool:
    """Return whether a path in a package is that of its ``METADATA`` or ``PKG-INFO``."""
    return _METADATA.fullmatch(name) is not None


def split_metadata(old: bytes, new: bytes) -> list[TextPart]:
    """Return the header and the description, or the whole file if either header has no clear end."""
    old_header = _find_header(old) if old else b""
    new_header = _find_header(new)
    if old_header is None or new_header is None:
        return [TextPart(old, new)]

    description = TextPart(
        old.removeprefix(old_header), new.removeprefix(new_header), new_header.count(b"\n")
    )
    return [TextPart(old_header, new_header), description]


def _find_header(data: bytes) -> bytes | None:
    """Return the header with the blank line after it, unless programs could disagree about its end."""
    text = data.decode(errors="surrogateescape")
    end = PYTHON_HEADER_END.search(text)
    if end is None:
        return None

    header = text[: end.end()]
    if header.isspace() or _OTHER_LINE_BREAK.search(header):
        return None
    return header.encode(errors="surrogateescape")
