# SPDX-License-Identifier: Apache-2.0
"""Runs the operator's command for a target, with a time limit and a private output file.

A command has a registry's credentials, and upload tools sometimes print them. Its output therefore goes only
to a file that other users cannot read, and never to the transparency log. The agent's output quotes only the
closing message, which a command marks with ``Failed:``, ``Refused:``, or ``Waiting:``.
"""

import os
import re
import select
import signal
import subprocess
import sysconfig
import time
from collections.abc import Mapping, Sequence
from contextlib import suppress
from pathlib import Path
from threading import Event
from typing import Final, NamedTuple

MAX_OUTPUT_BYTES: Final = 1 << 20
"""The size at which an output file is renamed to ``NAME.old``, which replaces the previous such file."""
_CHUNK_BYTES: Final = 1 << 16
_MAX_MESSAGE_BYTES: Final = 8192
_CLOSING_MESSAGE: Final = re.compile(r".*\n((?:Failed|Refused|Waiting): .*)", re.DOTALL)
_POLL_SECONDS: Final = 0.1
_SUPERVISOR: Final = 'exec 3<&0; { read _ <&3; kill -KILL 0; } >/dev/null 2>&1 & exec "$@" </dev/null 3<&-'
"""A shell script that runs its arguments, and kills its process group when its standard input is closed.

Only the publisher has the other end of that pipe, so a command cannot outlive a publisher that was killed.
Otherwise, an orphaned upload could finish after the restarted publisher has withdrawn the release.
"""


class CommandResult(NamedTuple):
    """How a command ended."""

    exit_code: int | None
    """The exit code, or None if the command was stopped."""
    message: str
    """The closing message, if any. It is untrusted text, because it can repeat what a registry said."""


def search_path() -> str:
    """Return the ``PATH`` of a command, which includes ``quorumseal-target`` even under a service manager."""
    return os.pathsep.join([*os.get_exec_path(), sysconfig.get_path("scripts")])


def run_command(
    arguments: Sequence[str],
    variables: Mapping[str, str],
    directory: Path,
    output: Path,
    *,
    seconds: float,
    stop: Event | None = None,
) -> CommandResult:
    """Run a command, then kill what remains of its process group.

    Args:
        arguments: The program and its arguments, which no shell interprets.
        variables: Additional environment variables. An empty value removes the variable.
        directory: The working directory.
        output: The file to which the command's standard output and standard error are appended.
        seconds: The time limit.
        stop: An event with which another thread can stop the command early.
    """
    inherited = {name: value for name, value in os.environ.items() if name not in variables}
    environment = inherited | {name: value for name, value in variables.items() if value}

    tail = b"\n"
    ends_at = time.monotonic() + seconds
    with subprocess.Popen(  # noqa: S603 - The operator configures this command.
        ["/bin/sh", "-c", _SUPERVISOR, "sh", *arguments],
        cwd=directory,
        env=environment | {"PATH": search_path()},
        stdin=subprocess.PIPE,
        stdout=subprocess.PIPE,
        stderr=subprocess.STDOUT,
        start_new_session=True,
    ) as process:
        assert process.stdout is not None  # noqa: S101
        pipes = [process.stdout.fileno()]
        while True:
            exit_code = process.poll()
            readable, _, _ = select.select(pipes, [], [], _POLL_SECONDS)
            if readable:
                if data := os.read(pipes[0], _CHUNK_BYTES):
                    append_output(output, data)
                    tail = (tail + data)[-_MAX_MESSAGE_BYTES:]
                else:
                    pipes = []  # The output has ended, so select() only sleeps from now on.

            is_stopped = stop is not None and stop.is_set()
            if exit_code is not None or is_stopped or time.monotonic() >= ends_at:
                with suppress(ProcessLookupError, PermissionError):
                    os.killpg(process.pid, signal.SIGKILL)
                closing = _CLOSING_MESSAGE.match(tail.decode(errors="replace"))
                return CommandResult(exit_code, closing[1] if closing else "")


def append_output(output: Path, data: bytes) -> None:
    """Append to an output file. Errors are ignored, so that a full disk does not interrupt an upload."""
    with suppress(OSError):
        if output.exists() and output.stat().st_size >= MAX_OUTPUT_BYTES:
            output.replace(f"{output}.old")
        with open(output, "ab", opener=lambda path, flags: os.open(path, flags, 0o600)) as file:
            file.write(_escape_controls(data))


def _escape_controls(data: bytes) -> bytes:
    """Escape what a terminal would obey. Tools repeat a registry's text, which could hide their own lines."""
    characters = []
    for character in data.decode(errors="backslashreplace"):
        if character.isprintable() or character in "\t\n":
            characters.append(character.encode())
        else:
            characters.append(character.encode("unicode_escape"))
    return b"".join(characters)
