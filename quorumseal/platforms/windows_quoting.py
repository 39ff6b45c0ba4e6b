# SPDX-License-Identifier: Apache-2.0
"""Quotes an argument of a command that a Windows user will paste into PowerShell or into cmd.

We cannot know which of the two shells the user has, so a crafted file name must not inject a command into
either. Single quotes would be unsafe, because cmd does not recognize them. The argument is therefore put in
double quotes, and each character that is special there in either shell is written as a PowerShell expression
such as ``$([char]0x25)``. PowerShell turns the expression back into the character. To cmd, the expression is
harmless text, so such a command fails there.
"""

import re
from typing import Final

_PLAIN: Final = re.compile(r"(?![@-])[\w@+=:./\\-]+|--?[a-z-]+", re.ASCII)
_SPECIAL: Final = frozenset("$`%\u2018\u2019\u201c\u201d\u201e")
"""PowerShell also accepts typographic quotation marks as quotes."""


def quote_for_windows(text: str, *, ascii_only: bool) -> str:
    """Quote text if necessary. With ``ascii_only``, all characters except printable ASCII are escaped."""
    if _PLAIN.fullmatch(text):
        return text

    # A program's argument parser would read a final backslash and the closing quote as a literal quote.
    final_backslashes = len(text) - len(text.rstrip("\\"))
    text += "\\" * final_backslashes
    escaped = "".join(_escape(character, ascii_only=ascii_only) for character in text)
    return f'"{escaped}"'


def _escape(character: str, *, ascii_only: bool) -> str:
    if character == '"':
        # Windows PowerShell 5.1 passes a quote on unescaped, which would split the argument. No Windows file
        # name contains a quote, so it is enough to display it.
        return "⟨U+0022⟩"

    is_printable_ascii = " " <= character <= "~"
    if character in _SPECIAL or (ascii_only and not is_printable_ascii):
        code_units = character.encode("utf-16-be", "surrogatepass").hex(" ", 2).split()
        return "".join(f"$([char]0x{int(unit, 16):X})" for unit in code_units)
    return character
