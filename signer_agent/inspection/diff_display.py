# SPDX-License-Identifier: Apache-2.0
"""Renders the diff between two releases in a child process, and displays it in a pager or a browser."""

import json
import os
import subprocess
import sys
import webbrowser
from contextlib import suppress
from enum import StrEnum
from pathlib import Path
from tempfile import NamedTemporaryFile
from typing import Final, TextIO

from quorumseal.errors import QuorumsealError, UserFacingError
from quorumseal.platforms.programs import split_command
from quorumseal.proofs.strict_json.objects import JsonObject
from quorumseal.record.severity import Severity
from quorumseal.system.files import on_os_error
from quorumseal.terminal.screen import Screen
from quorumseal.terminal.untrusted_text import shell_quote
from signer_agent.inspection.child_process import run_worker
from signer_agent.inspection.inspector_runner import InspectionInput

MAX_DIFF_SECONDS: Final = 300.0
_MAX_DIFF_BYTES: Final = 256 << 20
_WORKER: Final = "signer_agent.inspection.diff.worker"


class DiffFormat(StrEnum):
    """The output format of a diff: terminal text, an HTML page, or JSON."""

    SCREEN = "screen"
    PAGE = "page"
    JSON = "json"

    @classmethod
    def from_options(cls, *, as_page: bool, as_json: bool) -> "DiffFormat":
        """Return the format that ``--html`` and ``--json`` select. ``--html`` takes precedence."""
        return cls.PAGE if as_page else cls.JSON if as_json else cls.SCREEN


class DiffParams(JsonObject):
    """The request that the diff worker reads from its standard input."""

    sample: InspectionInput
    form: DiffFormat
    width: int
    color: bool = False


def render_diff_in_worker(params: DiffParams) -> str:
    """Run the diff worker, and return the diff in the format that ``params`` specifies."""
    request = json.dumps(params.to_json()).encode()
    try:
        return run_worker(_WORKER, request, max_bytes=_MAX_DIFF_BYTES, max_seconds=MAX_DIFF_SECONDS).decode()
    except QuorumsealError:
        raise UserFacingError(
            "service.failed", "The diff could not be generated", "Try again.", cause="diff"
        ) from None


def show_diff(rendered: str, form: DiffFormat, stream: TextIO) -> object:
    """Display a rendered diff, and return the value that represents it in the command's ``--json`` output."""
    if form is DiffFormat.JSON:
        return {"files": json.loads(rendered)}
    if form is DiffFormat.SCREEN:
        _show_in_pager(rendered, stream)
        return None
    problem = "Cannot write the diff to a temporary file"
    with (
        on_os_error(problem, "Free up disk space, or set TMPDIR to another directory."),
        NamedTemporaryFile(prefix="quorumseal-change-", suffix=".html", delete=False) as file,
    ):
        file.write(rendered.encode())
    Screen(stream).say(Severity.FACT, f"Wrote the diff to {shell_quote(file.name)}, which only you can read.")
    if sys.stdout.isatty():
        webbrowser.open(Path(file.name).as_uri())
    return {"page": file.name}


def _show_in_pager(text: str, stream: TextIO) -> None:
    if stream.isatty() and os.environ.get("TERM") != "dumb":
        # If the pager cannot be run, fall back to printing the text directly.
        with suppress(OSError, ValueError, IndexError, subprocess.CalledProcessError):
            subprocess.run(  # noqa: S603 - the user chooses the pager
                split_command(os.environ.get("PAGER", "less -R")),
                input=text.encode(),
                stdout=stream,
                env={"LESS": "FRXPsPress Space for more, or q to quit", "LESSCHARSET": "utf-8", **os.environ},
                check=True,
            )
            return
    stream.write(text)
