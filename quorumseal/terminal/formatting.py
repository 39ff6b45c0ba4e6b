# SPDX-License-Identifier: Apache-2.0
"""Formats counts, lists of names, and file sizes for display."""

from collections.abc import Iterable
from typing import Final

MAX_LISTED_NAMES: Final = 8


def count_text(count: int, singular: str, plural: str = "") -> str:
    """Format a count with the singular or plural of a noun, such as ``1 warning`` or ``1,200 warnings``."""
    plural = plural or f"{singular}s"
    noun = singular if count == 1 else plural
    return f"{count:,} {noun}"


def names_text(
    names: Iterable[str], joint: str = "and", *, you: str | None = None, limit: int = MAX_LISTED_NAMES
) -> str:
    """Format names as an English list, such as ``you, alice, and bob``. An empty list is ``nobody``.

    Args:
        names: The names to list.
        joint: The conjunction before the last name.
        you: The reader's own name, which is listed first and replaced with "you".
        limit: The maximum number of items. A longer list ends with a count, such as ``and 3 more``.
    """
    listed = sorted(names, key=lambda name: name != you)
    items = ["you" if name == you else name for name in listed]
    if len(items) > limit:
        hidden = len(items) - limit + 1
        items[limit - 1 :] = [f"{hidden:,} more"]

    if not items:
        return "nobody"
    if len(items) <= 2:
        return f" {joint} ".join(items)

    *leading, last = items
    return f"{', '.join(leading)}, {joint} {last}"


def size_text(count: int) -> str:
    """Format a number of bytes in decimal units, such as ``6 bytes``, ``196 kB``, or ``1.5 MB``."""
    if count >= 1e6:
        return f"{count / 1e6:.1f} MB"
    if count >= 1e3:
        return f"{count / 1e3:.0f} kB"
    return count_text(count, "byte")
