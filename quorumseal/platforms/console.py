# SPDX-License-Identifier: Apache-2.0
"""Prepares the standard streams, and controls the terminal at which the user answers prompts."""

import os
import sys
from contextlib import suppress
from typing import TextIO

if sys.platform == "win32":
    import ctypes
    import msvcrt
    from ctypes.wintypes import DWORD, HANDLE

    _ESCAPE_SEQUENCES = 1 | 4  # These are ENABLE_PROCESSED_OUTPUT and ENABLE_VIRTUAL_TERMINAL_PROCESSING.

    def _handle(stream: TextIO) -> HANDLE:
        return HANDLE(msvcrt.get_osfhandle(stream.fileno()))

    def _find_console_mode(stream: TextIO) -> int | None:
        mode = DWORD()
        is_console = ctypes.windll.kernel32.GetConsoleMode(_handle(stream), ctypes.byref(mode))
        return mode.value if is_console else None

    def _enable_escape_sequences(stream: TextIO) -> None:
        mode = _find_console_mode(stream)
        if mode is None:
            return

        is_enabled = ctypes.windll.kernel32.SetConsoleMode(_handle(stream), mode | _ESCAPE_SEQUENCES)
        if not is_enabled:
            os.environ["TERM"] = "dumb"  # An old console would print the codes of colors literally.


def prepare_output() -> None:
    """Make the standard streams able to print any text, and print the same bytes on Windows as on Unix."""
    if sys.platform == "win32":
        for name in ("stdout", "stderr"):
            # A process that pythonw.exe runs has no streams.
            if not getattr(sys, name):
                setattr(sys, name, open(os.devnull, "w"))  # noqa: SIM115
            stream = getattr(sys, name)
            stream.reconfigure(encoding="utf-8", newline="\n", errors="backslashreplace")
            _enable_escape_sequences(stream)

    # If the output's encoding lacks a symbol such as the check mark, print an escape instead of failing.
    sys.stdout.reconfigure(errors="backslashreplace")  # type: ignore[union-attr]


def is_terminal(stream: TextIO) -> bool:
    """Whether a stream is a terminal. On Windows, ``isatty`` is also true for the device NUL."""
    if sys.platform == "win32":
        return stream.isatty() and _find_console_mode(stream) is not None
    return stream.isatty()


def discard_pending_input() -> None:
    """Discard earlier input, so that a "yes" typed before the prompt appeared cannot confirm anything."""
    if sys.platform == "win32":
        ctypes.windll.kernel32.FlushConsoleInputBuffer(_handle(sys.stdin))
    else:
        with suppress(ImportError):
            import termios

            termios.tcflush(sys.stdin, termios.TCIFLUSH)
