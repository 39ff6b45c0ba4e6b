# SPDX-License-Identifier: Apache-2.0
"""Fuzzes the diff that ``compare --diff`` shows for a changed file."""

import io
import math
from collections.abc import Iterable
from contextlib import suppress
from typing import Final

from quorumseal.record.finding_types import warning
from quorumseal.terminal.layout import OutputStyle
from signer_agent.inspection.diff.encoding import decode_diff, encode_diff
from signer_agent.inspection.diff.highlighting import highlight_hunk
from signer_agent.inspection.diff.line_comparison import compare_texts
from signer_agent.inspection.diff.model import (
    ChangedFile,
    ChangeKind,
    DiffLine,
    ReleaseDiff,
    line_text,
)
from signer_agent.inspection.diff.screen import draw_terminal_diff
from signer_agent.inspection.formats.plain_text import MAX_LINE_BYTES
from tests.fuzz.target import Target, check_honest, check_shown, refusing

_NEXT: Final = b"\n----\n"
_MAX_BYTES: Final = 4000
"""Each character is looked at, which is slow under atheris."""


def _split(text: bytes) -> list[tuple[str, int]]:
    """Split text into lines as a diff shows them. An overlong line keeps only its start and its length."""
    lines = (line.decode(errors="surrogateescape") for line in io.BytesIO(text))
    return [
        (line[:120], len(line)) if len(line.removesuffix("\n")) > MAX_LINE_BYTES else (line, 0)
        for line in lines
    ]


def _apply(lines: Iterable[DiffLine], old: list[tuple[str, int]]) -> list[tuple[str, int]]:
    new = list[tuple[str, int]]()
    for line in lines:
        while len(new) < line.number - 1:
            new.append(old.pop(0))
        if line.sign != "+":
            check_honest(old.pop(0) == (line.text, line.too_long), line)
        if line.sign != "-":
            new.append((line.text, line.too_long))
    return new + old


def show_difference(data: bytes) -> None:
    """Diff a file, given as a line with its name and both versions."""
    first, _, texts = data[:_MAX_BYTES].partition(b"\n")
    name = first.decode(errors="surrogateescape")
    (old, _, new) = texts.partition(_NEXT)
    findings = (warning("script", "It runs a script", [f"{name}: node setup.js"]),)
    hunks = compare_texts(old, new, until=math.inf)
    file = ChangedFile(
        name=name, change=ChangeKind.CHANGED, hunks=hunks, link=name, same_as=name, warnings=findings
    )
    check_honest(_apply(file.lines, _split(old)) == _split(new), hunks)
    change = ReleaseDiff(title=name, findings=findings, files=(file,))
    check_shown(*draw_terminal_diff(change, OutputStyle()).split("\n"))

    # The review page gets the diff from its worker as data, and highlighting must not alter any text.
    check_honest(decode_diff(encode_diff(change)) == change, change)
    with suppress(ValueError):
        decode_diff(data[:_MAX_BYTES].decode(errors="replace"))
    for hunk in hunks:
        highlighted = ["".join(parts) for parts in highlight_hunk(hunk)]
        check_honest(highlighted == [line_text(line) for line in hunk], hunk)


def differences() -> list[bytes]:
    old = b"".join(b"line %d\n" % number for number in range(12))
    odd = "\tw\u0456dget\u202e\x1b[2J\r\n".encode()
    changes = old.replace(b"line 1\n", odd) + b"node setup.js", b"a" * MAX_LINE_BYTES + b"a\n"
    return [b"lib/setup.js\n%b%b%b" % (old, _NEXT, new) for new in changes]


TARGETS: Final = {"diffs": Target(refusing(show_difference), differences)}
