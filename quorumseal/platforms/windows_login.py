# SPDX-License-Identifier: Apache-2.0
"""Starts a Python program at each login, through the user's ``Run`` key in the Windows registry.

Unlike a service or a scheduled task that starts at login, this needs no administrator rights. Windows lists
the program under "Startup apps", where the user can turn it off.
"""

import errno
import os
import subprocess
import sys
from collections.abc import Sequence
from typing import Final

_RUN_KEY: Final = r"Software\Microsoft\Windows\CurrentVersion\Run"
_MAX_COMMAND_CHARS: Final = 260

if sys.platform == "win32":
    import winreg

    def start_now_and_at_login(name: str, arguments: Sequence[str]) -> str:
        """Run Python with these arguments and without a window. Return the path of the registry value."""
        python = os.path.join(os.path.dirname(sys.executable), "pythonw.exe")
        # With the path in quotes, Windows cannot mistake "C:\Program Files\..." for C:\Program.exe.
        command = f'"{python}" {subprocess.list2cmdline(arguments)}'
        if len(command) > _MAX_COMMAND_CHARS:
            raise OSError(errno.ENAMETOOLONG, "the command is too long for Windows")
        # A process locks its working directory against deletion, so it must not keep the user's current one.
        subprocess.Popen(command, cwd=os.path.dirname(python), creationflags=subprocess.DETACHED_PROCESS)  # noqa: S603 - runs our own module
        with winreg.CreateKey(winreg.HKEY_CURRENT_USER, _RUN_KEY) as key:
            winreg.SetValueEx(key, name, 0, winreg.REG_SZ, command)
        return f"HKCU\\{_RUN_KEY}\\{name}"
