# SPDX-License-Identifier: Apache-2.0
"""Counts and lists as people say them."""

from collections.abc import Iterable
from typing import Final

MAX_LISTED_NAMES: Final = 8


def count_text(count: int, singular: str, plural: str = "") -> str:
    """Return ``1 warning`` or ``1,200 warnings``."""
    return f"{count:,} {singular if count == 1 else plural or singular + 's'}"


def names_text(
    names: Iterable[str], joint: str = "and", *, you: str | None = None, limit: int = MAX_LISTED_NAMES
) -> str:
    """Return ``you, alice and bob``, or ``nobody``.  Beyond the limit it only counts."""
    listed = sorted(names, key=lambda name: name != you)
    words = ["you" if name == you else name for name in listed]
    if len(words) > limit:
        words[limit - 1 :] = [f"{len(words) - limit + 1:,} more"]
    *most, last = words or ["nobody"]
    return f"{', '.join(most)} {joint} {last}" if most else last


def size_text(count: int) -> str:
    if count >= 1e6:
        return f"{count / 1e6:.1f} MB"
    return f"{count / 1e3:.0f} kB" if count >= 1e3 else count_text(count, "byte")
