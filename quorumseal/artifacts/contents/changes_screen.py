# SPDX-License-Identifier: Apache-2.0
"""Draws what is new in an artifact."""

from collections.abc import Sequence
from typing import Final

from quorumseal.artifacts.contents.change import Change, Weight
from quorumseal.terminal import Mark, Screen

MARKS: Final = {Weight.DANGER: Mark.FAILED, Weight.QUESTION: Mark.WARNING, Weight.RECORD: Mark.RECORD}
NOT_CLEARED: Final = "Only known signs of attack were looked for; the rest was not looked into"
"""The calmest verdict.  There is no all-clear: a requester can try until no sign is left."""
_MAX_CHANGES: Final = 12
_MAX_NAMES: Final = 3
_MAX_NAME_CHARS: Final = 300
_MAX_NAME_LINES: Final = 4


def draw_changes(screen: Screen, changes: Sequence[Change]) -> None:
    """Draw the worst changes; ``--json`` has all."""
    for change in changes[:_MAX_CHANGES]:
        screen.item(MARKS[change.weight], change.text + (":" if change.names else ""))
        for name in change.names[:_MAX_NAMES]:
            # Empty lines could move the verdict off the screen.
            lines = "\n".join(filter(str.strip, name.splitlines()))
            screen.quote(lines, limit=_MAX_NAME_CHARS, max_lines=_MAX_NAME_LINES)
        if (more := len(change.names) - _MAX_NAMES) > 0:
            screen.note(f"and {more} more")
    if rest := changes[_MAX_CHANGES:]:
        screen.item(MARKS[rest[0].weight], f"and {len(rest)} more: --json has all")
