# SPDX-License-Identifier: Apache-2.0
"""The change between two releases: a child process draws it, and a pager or a browser shows it."""

import json
import os
import shlex
import subprocess
import sys
import webbrowser
from contextlib import suppress
from enum import StrEnum
from pathlib import Path
from tempfile import NamedTemporaryFile
from typing import Final, TextIO

from quorumseal.addon_api.child_process import ask_child
from quorumseal.addon_api.inspectors import InspectionInput
from quorumseal.addon_registry import DIFF_READERS
from quorumseal.errors import QuorumsealError, UserFacingError
from quorumseal.proofs.strict_json.objects import JsonObject
from quorumseal.record.severity import Severity
from quorumseal.terminal.screen import Screen
from quorumseal.terminal.untrusted_text import shell_quote

MAX_DIFF_SECONDS: Final = 300.0
_MAX_DRAWN_BYTES: Final = 256 << 20


class DiffFormat(StrEnum):
    """How a change is drawn."""

    SCREEN = "screen"
    PAGE = "page"
    JSON = "json"

    @classmethod
    def asked(cls, *, as_page: bool, as_json: bool) -> "DiffFormat":
        return cls.PAGE if as_page else cls.JSON if as_json else cls.SCREEN


class DiffParams(JsonObject):
    """What the child reads from its standard input."""

    sample: InspectionInput
    form: DiffFormat
    width: int
    color: bool = False
    source: str | None = None
    """A git repository or a commit on this machine."""


def ask_for_diff(params: DiffParams) -> str:
    """Return the change as it is drawn."""
    if not DIFF_READERS:
        raise UserFacingError(
            "usage.install", "The change needs the add-on inspect", "Install all of Quorumseal."
        )
    question = json.dumps(params.to_json()).encode()
    try:
        return ask_child(
            DIFF_READERS[0], question, max_bytes=_MAX_DRAWN_BYTES, max_seconds=MAX_DIFF_SECONDS
        ).decode()
    except QuorumsealError:
        next_step = (
            "Check that --source names a git repository or a commit." if params.source else "Try again."
        )
        raise UserFacingError("review.diff", "The change could not be read", next_step) from None


def show_diff(drawn: str, form: DiffFormat, stream: TextIO) -> object:
    """Show a change, and return what the command's JSON says of it."""
    if form is DiffFormat.JSON:
        return {"files": json.loads(drawn)}
    if form is DiffFormat.SCREEN:
        _page(drawn, stream)
        return None
    try:
        with NamedTemporaryFile(prefix="quorumseal-change-", suffix=".html", delete=False) as file:
            file.write(drawn.encode())
    except OSError as error:
        reason = f"The page cannot be written: {error.strerror}"
        raise UserFacingError(
            "usage.file", reason, "Make room, or name another directory in TMPDIR."
        ) from None
    Screen(stream).say(Severity.FACT, f"The change is in {shell_quote(file.name)}, which only you can read")
    if sys.stdout.isatty():
        webbrowser.open(Path(file.name).as_uri())
    return {"page": file.name}


def _page(text: str, stream: TextIO) -> None:
    if stream.isatty() and os.environ.get("TERM") != "dumb":
        # Without a pager, the terminal scrolls.
        with suppress(OSError, ValueError, IndexError, subprocess.CalledProcessError):
            subprocess.run(  # noqa: S603 - the user's own choice
                shlex.split(os.environ.get("PAGER", "less -R")),
                input=text.encode(),
                stdout=stream,
                env={"LESS": "FRXPsSpace goes on, q leaves", "LESSCHARSET": "utf-8", **os.environ},
                check=True,
            )
            return
    stream.write(text)
