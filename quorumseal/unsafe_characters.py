# SPDX-License-Identifier: Apache-2.0
"""Identifies invisible Unicode characters, which an attacker could use to make different texts look alike.

Screens show these characters as escape sequences, and the coordinator rejects file names that contain them.
"""

from typing import Final
from unicodedata import category

# Control, format, unassigned, private-use, and surrogate characters, as well as separators and spaces.
_CATEGORIES: Final = frozenset({"Cc", "Cf", "Cn", "Co", "Cs", "Zl", "Zp", "Zs"})

# Characters in other categories that a terminal may omit (Unicode's Default_Ignorable_Code_Point property) or
# display as blank space.
_BLANK: Final = frozenset(
    code_point
    for first, last in (
        (0x034F, 0x034F),  # combining grapheme joiner
        (0x115F, 0x1160),  # Hangul fillers
        (0x17B4, 0x17B5),  # Khmer inherent vowels
        (0x180B, 0x180F),  # Mongolian variation selectors and vowel separator
        (0x2800, 0x2800),  # Braille without a dot
        (0x3164, 0x3164),  # Hangul filler
        (0xFE00, 0xFE0F),  # variation selectors
        (0xFFA0, 0xFFA0),  # half-width Hangul filler
        (0x13441, 0x13442),  # Egyptian blanks
        (0x16FE4, 0x16FE4),  # Khitan filler
        (0x1D159, 0x1D159),  # musical note without a head
        (0xE0100, 0xE01EF),  # more variation selectors
    )
    for code_point in range(first, last + 1)
)


def is_invisible(character: str) -> bool:
    """Return whether a character may be invisible or blank. The ordinary space counts as visible."""
    return character != " " and (ord(character) in _BLANK or category(character) in _CATEGORIES)
