# SPDX-License-Identifier: Apache-2.0
"""Keeps a temporary page where a browser can read it, and starts the browser.

This module's main tests are in ``tests/signer_agent/releases/test_temporary_page.py`` and
``tests/signer_agent/releases/test_review_page.py``.
"""

import os
import subprocess
import sys
from collections.abc import Iterator
from contextlib import contextmanager, suppress
from pathlib import Path
from tempfile import TemporaryDirectory
from threading import Thread
from typing import Final

from signer_agent.inspection.child_process import minimal_environment

_DESKTOP_VARIABLES: Final = (
    "BROWSER", "DISPLAY", "WAYLAND_DISPLAY", "XAUTHORITY", "DBUS_SESSION_BUS_ADDRESS", "DESKTOP_SESSION",
    "KDE_FULL_SESSION", "KDE_SESSION_VERSION", "XDG_CONFIG_DIRS", "XDG_CONFIG_HOME", "XDG_CURRENT_DESKTOP",
    "XDG_DATA_DIRS", "XDG_RUNTIME_DIR", "XDG_SESSION_TYPE", "WSL_INTEROP", "PROGRAMFILES", "SYSTEMDRIVE",
)  # fmt: skip
"""What a browser needs to reach the desktop. Without ``TERM``, Python does not choose a text browser."""
_OPEN: Final = "import sys, webbrowser; webbrowser.open(sys.argv[1])"
_DELETE_AT_END_OF_INPUT: Final = """
import shutil, signal, sys
signal.signal(signal.SIGTERM, signal.SIG_IGN)
sys.stdin.read()
shutil.rmtree(sys.argv[1], ignore_errors=True)
"""


@contextmanager
def temporary_page_path() -> Iterator[str]:
    """Yield a path in a private directory, which is deleted however this process ends.

    A process cannot clean up after it is killed, or after its terminal is closed. A second process therefore
    waits for the end of a pipe from this one, and then deletes the directory.
    """
    # A browser in Snap or Flatpak has its own /tmp, and cannot read hidden directories.
    home = os.path.expanduser("~")
    parent = home if sys.platform == "linux" and os.access(home, os.W_OK) else None

    with TemporaryDirectory(prefix="quorumseal-review-", dir=parent, ignore_cleanup_errors=True) as created:
        directory = os.path.abspath(created)
        with _start_detached(_DELETE_AT_END_OF_INPUT, directory, stdin=subprocess.PIPE):
            yield os.path.join(directory, "review.html")


def open_in_browser(path: str) -> None:
    """Try to open a file in the user's browser, without waiting for it."""
    if "SSH_CONNECTION" in os.environ:  # The user is not sitting at this computer's screen.
        return

    with suppress(OSError):
        launcher = _start_detached(_OPEN, Path(path).as_uri(), stdin=subprocess.DEVNULL)
        Thread(target=launcher.wait, daemon=True).start()


def _start_detached(program: str, argument: str, *, stdin: int) -> subprocess.Popen[bytes]:
    """Start a Python program that has neither our terminal nor the credentials in our environment."""
    return subprocess.Popen(  # noqa: S603 - the program is a constant
        [sys.executable, "-P", "-S", "-c", program, argument],
        env=minimal_environment(_DESKTOP_VARIABLES),
        cwd=os.sep,
        stdin=stdin,
        stdout=subprocess.DEVNULL,
        stderr=subprocess.DEVNULL,
        start_new_session=True,
        creationflags=getattr(subprocess, "CREATE_NO_WINDOW", 0),
    )
