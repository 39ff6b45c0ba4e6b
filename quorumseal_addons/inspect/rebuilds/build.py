# SPDX-License-Identifier: Apache-2.0
"""Runs the operator's build command for one release, in an empty folder."""

import os
import threading
import time
from collections.abc import Mapping, Sequence
from contextlib import suppress
from pathlib import Path
from shutil import copyfileobj, rmtree
from signal import SIGKILL
from subprocess import DEVNULL, STDOUT, Popen
from tempfile import TemporaryDirectory, TemporaryFile
from typing import Final

from quorumseal.cli.files import open_plain_file
from quorumseal.cli.refusals import ExplainedError
from quorumseal.kernel.statements import Request
from quorumseal.refusal import quoted
from quorumseal.terminal.foreign_text import as_name, visible

MAX_BUILD_SECONDS: Final = 2 * 60 * 60
_MAX_OUTPUT_BYTES: Final = 300
_POLL_SECONDS: Final = 0.05


def build(command: Sequence[str], request: Request, commit: str, into: Path, stop: threading.Event) -> None:
    """Put the files that the request names, as the build made them, ``into`` a folder."""
    try:
        with TemporaryDirectory(prefix="quorumseal-build-", ignore_cleanup_errors=True) as folder:
            # Variables: no text of a request can become part of a command.  The agent's own could hold
            # passphrases, and lead to its home, to tokens and to other keys.
            variables = {
                "PATH": os.environ.get("PATH", os.defpath),
                "HOME": folder,
                "QUORUMSEAL_PRODUCT": request.product,
                "QUORUMSEAL_VERSION": request.version,
                "QUORUMSEAL_COMMIT": commit,
            }
            _run(command, folder, variables, stop)
            _collect(request, Path(folder), into)
    except OSError as error:  # such as a full disk
        raise _failure(visible(f"{error.filename or command[0]}: {error.strerror}")) from None


def _run(command: Sequence[str], folder: str, variables: Mapping[str, str], stop: threading.Event) -> None:
    until = time.monotonic() + MAX_BUILD_SECONDS
    with TemporaryFile() as output:
        with Popen(  # noqa: S603 - the operator's own
            command,
            cwd=folder,
            env=variables,
            stdin=DEVNULL,
            stdout=output,
            stderr=STDOUT,
            start_new_session=True,
        ) as process:
            while process.poll() is None and time.monotonic() < until and not stop.wait(_POLL_SECONDS):
                pass
            code = process.poll()
            with suppress(ProcessLookupError):
                os.killpg(process.pid, SIGKILL)  # what a build leaves running could change its files later
        output.seek(max(output.seek(0, os.SEEK_END) - _MAX_OUTPUT_BYTES, 0))
        last = output.read().decode(errors="replace").strip()
    if code is None:
        raise _failure("the build was stopped" if stop.is_set() else "the build took too long")
    if code:
        raise _failure(f"the command ended with {code}: {quoted(last, limit=_MAX_OUTPUT_BYTES)}")


def _collect(request: Request, built: Path, into: Path) -> None:
    """All at once, so that the agent never hashes half a file."""
    into.parent.mkdir(parents=True, exist_ok=True)
    with TemporaryDirectory(dir=into.parent, prefix=".building-") as draft:
        for name in (each.name for each in request.artifacts):
            if not (built / name).is_file():
                raise _failure(f"the build left no {as_name(name)}")
            copy = Path(draft, "files", name)
            copy.parent.mkdir(parents=True, exist_ok=True)
            with open_plain_file(str(built / name), follow_link=False) as source, copy.open("wb") as file:
                copyfileobj(source, file)
        rmtree(into, ignore_errors=True)
        Path(draft, "files").rename(into)


def _failure(reason: str) -> ExplainedError:
    return ExplainedError("rebuild.failed", reason, "It is tried again; mend the command in [rebuild].")
