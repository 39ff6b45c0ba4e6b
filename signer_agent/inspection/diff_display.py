# SPDX-License-Identifier: Apache-2.0
"""Renders the diff between two releases in a child process, and displays it in a pager."""

import json
import os
import subprocess
from contextlib import suppress
from typing import Final, TextIO

from quorumseal.errors import QuorumsealError, UserFacingError
from quorumseal.platforms.programs import split_command
from quorumseal.proofs.strict_json.objects import JsonObject
from quorumseal.terminal.status_line import STATUS_LINE
from signer_agent.inspection.child_process import run_worker
from signer_agent.inspection.inspector_runner import InspectionInput, extra_seconds_for

MAX_DIFF_SECONDS: Final = 300.0
"""The base time limit, to which ``extra_seconds_for`` adds."""
_MAX_DIFF_BYTES: Final = 256 << 20
_WORKER: Final = "signer_agent.inspection.diff.worker"
_LESS_PROMPT: Final = r"?eThis is the end of the diff\. Press q to quit:Press Space for more, or q to quit."
"""In a prompt of ``less``, ``?eA:B.`` shows A at the end of the text, and B elsewhere."""


class DiffParams(JsonObject):
    """The request that the diff worker reads from its standard input."""

    sample: InspectionInput
    width: int
    as_json: bool = False
    color: bool = False


def render_diff_in_worker(params: DiffParams) -> str:
    """Run the diff worker, and return the diff as terminal output or as JSON."""
    request = json.dumps(params.to_json()).encode()
    seconds = MAX_DIFF_SECONDS + extra_seconds_for(params.sample)
    try:
        return run_worker(_WORKER, request, max_bytes=_MAX_DIFF_BYTES, max_seconds=seconds).decode()
    except QuorumsealError:
        raise diff_failed_error() from None


def diff_failed_error() -> UserFacingError:
    return UserFacingError("service.failed", "The diff could not be generated", "Try again.", cause="diff")


@STATUS_LINE.hidden()
def show_in_pager(text: str, stream: TextIO) -> None:
    """Show text in the user's pager if the stream is a terminal, and otherwise write it to the stream."""
    if stream.isatty() and os.environ.get("TERM") != "dumb":
        # If the pager cannot be run, fall back to printing the text directly.
        with suppress(OSError, ValueError, IndexError, subprocess.CalledProcessError):
            subprocess.run(  # noqa: S603 - the user chooses the pager
                split_command(os.environ.get("PAGER", "less -R")),
                input=text.encode(),
                stdout=stream,
                env={"LESS": f"FRXPs{_LESS_PROMPT}", "LESSCHARSET": "utf-8", **os.environ},
                check=True,
            )
            return

    stream.write(text)
