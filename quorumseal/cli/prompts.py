# SPDX-License-Identifier: Apache-2.0
"""Questions to whoever sits at the terminal.  They go to standard error, so ``--json`` stays clean."""

import sys
from argparse import ArgumentParser
from collections.abc import Callable
from contextlib import suppress
from typing import Final

from quorumseal.errors import UserFacingError
from quorumseal.system.files import read_bytes

_MAX_PASSPHRASE_BYTES: Final = 4096


def add_yes_option(parser: ArgumentParser) -> None:
    parser.add_argument("--yes", action="store_true", help="do not ask; it overrides no warning")


def can_ask() -> bool:
    return sys.stdin is not None and sys.stdin.isatty()


def ask(prompt: str) -> str:
    """Return a line that was typed after the prompt appeared."""
    if not can_ask():
        next_step = "Run it at a terminal, or add --yes."
        raise UserFacingError("usage.no_terminal", "Nothing was signed: there is nobody to ask", next_step)
    _drop_typed_ahead()
    sys.stderr.write(prompt)
    sys.stderr.flush()
    return sys.stdin.readline().strip()


def confirm(*, yes: bool, show_change: Callable[[], None] | None = None) -> None:
    """Return only if the person wants to sign what the screen has shown."""
    prompt = f"yes signs · {'d shows the change · ' if show_change else ''}Enter leaves: "
    while not yes and (answer := ask(prompt).lower()) != "yes":
        if answer != "d" or show_change is None:
            raise declined()
        show_change()


def declined() -> UserFacingError:
    return UserFacingError("dialogue.declined", "Nothing was signed", "Run it again when you are ready.")


def read_passphrase(file: str | None, prompt: str) -> bytes:
    """Return the first line of a file, or else what is typed unseen."""
    if file is not None:
        return read_bytes(file, _MAX_PASSPHRASE_BYTES).partition(b"\n")[0].removesuffix(b"\r")
    if not can_ask():
        next_step = "Run it at a terminal, or name a passphrase_file in the settings."
        raise UserFacingError(
            "usage.no_terminal", "The key needs a passphrase, and there is nobody to ask", next_step
        )
    from getpass import getpass

    with suppress(EOFError):
        return getpass(prompt).encode()
    raise declined()


def _drop_typed_ahead() -> None:
    """A yes that was typed or pasted before the screen stood is no answer to it."""
    with suppress(ImportError):
        import termios

        termios.tcflush(sys.stdin, termios.TCIFLUSH)
