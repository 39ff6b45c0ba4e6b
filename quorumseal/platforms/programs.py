# SPDX-License-Identifier: Apache-2.0
"""Interprets the commands that users configure, such as their editor, and limits what programs load."""

import os
import shlex
import sys
from typing import Final

DEFAULT_EDITOR: Final = "notepad" if sys.platform == "win32" else "vi"

if sys.platform == "win32":
    import ctypes

    def exclude_current_directory_from_dll_search() -> None:
        """Keep a download from being loaded in place of a library that is missing (DLL planting)."""
        # This directory takes the place of the current one. Wine would ignore an empty string.
        ctypes.windll.kernel32.SetDllDirectoryW(os.environ.get("SYSTEMROOT", r"C:\Windows") + r"\System32")


def split_command(command: str) -> list[str]:
    """Split a command into its program and arguments. Raises ``ValueError`` if a quote is not closed."""
    # On Windows, a backslash separates directories and does not escape the next character.
    return shlex.split(command.replace("\\", "\\\\") if sys.platform == "win32" else command)
