# SPDX-License-Identifier: Apache-2.0
"""Interprets the commands that users configure, such as their editor."""

import shlex
import sys
from typing import Final

DEFAULT_EDITOR: Final = "notepad" if sys.platform == "win32" else "vi"


def split_command(command: str) -> list[str]:
    """Split a command into its program and arguments. Raises ``ValueError`` if a quote is not closed."""
    # On Windows, a backslash separates directories and does not escape the next character.
    return shlex.split(command.replace("\\", "\\\\") if sys.platform == "win32" else command)
