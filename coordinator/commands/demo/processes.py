# SPDX-License-Identifier: Apache-2.0
"""Starts each command of the demo in a process of its own.

The demo runs about 50 commands, and a new interpreter would spend most of its time on imports. On Linux, the
demo therefore imports the modules once, and each command runs in a fork. That is safe because the demo's own
process has no threads, connections, or private keys. The system libraries of macOS do not support such forks,
so there each fork starts a new interpreter.
"""

import gc
import os
import signal
import sys
import time
import traceback
from collections.abc import Iterator, Mapping, Sequence
from contextlib import ExitStack, contextmanager
from importlib import import_module
from pathlib import Path
from typing import Final, NoReturn

from quorumseal.cli.command_table import find_command, load_command
from quorumseal.cli.main import entry
from quorumseal.frozen import Frozen

STOP_SIGNALS: Final = signal.SIGHUP, signal.SIGINT, signal.SIGTERM
POLL_SECONDS: Final = 0.02

_MAX_SECONDS_TO_STOP: Final = 10
_REUSES_INTERPRETER: Final = sys.platform == "linux"
_LATE_IMPORTS: Final = "quorumseal.rpc.grpc_client", "tomlkit"
"""Many commands import these modules only while they run."""


class Launch(Frozen):
    """The description of a ``quorumseal`` command to start.

    Attributes:
        arguments: The command line, without the program's name.
        directory: The working directory.
        variables: Additional environment variables.
        streams: The file descriptors that become the standard input, output, and error.
    """

    arguments: Sequence[str]
    directory: Path
    variables: Mapping[str, str]
    streams: tuple[int, int, int]


class Process:
    """A command that has been started."""

    def __init__(self, process_id: int) -> None:
        self._id = process_id
        self._exit_code: int | None = None

    def poll(self) -> int | None:
        """Return the exit code, or None if the command is still running."""
        if self._exit_code is None:
            with _interrupts_deferred():  # The system reports the exit code only once.
                ended_id, status = os.waitpid(self._id, os.WNOHANG)
                if ended_id:
                    self._exit_code = os.waitstatus_to_exitcode(status)
        return self._exit_code

    def wait(self) -> int:
        """Wait until the command ends, and return its exit code."""
        while (exit_code := self.poll()) is None:
            time.sleep(POLL_SECONDS)
        return exit_code

    def stop(self) -> None:
        """Ask the command to stop, and kill it if it does not stop in time."""
        if self.poll() is None:
            os.kill(self._id, signal.SIGTERM)

        kill_at = time.monotonic() + _MAX_SECONDS_TO_STOP
        while self.poll() is None:
            if time.monotonic() > kill_at:
                os.kill(self._id, signal.SIGKILL)
            time.sleep(POLL_SECONDS)


def start_process(launch: Launch, cleanup: ExitStack) -> Process:
    """Start a command, which is stopped when ``cleanup`` closes."""
    if _REUSES_INTERPRETER:
        _import_modules_of(launch.arguments)

    # The fork would otherwise write the buffered output a second time.
    sys.stdout.flush()
    sys.stderr.flush()

    with _interrupts_deferred():  # An interrupt in this block would leave the process running.
        process_id = os.fork()
        if process_id == 0:
            _run_in_fork(launch)
        process = Process(process_id)
        cleanup.callback(process.stop)
    return process


def _import_modules_of(arguments: Sequence[str]) -> None:
    if name := find_command(arguments):
        load_command(name)
    for module in _LATE_IMPORTS:
        import_module(module)
    gc.freeze()  # Otherwise, the garbage collector of each fork would copy every page of this process.


def _run_in_fork(launch: Launch) -> NoReturn:
    """Run the command, and never return to the demo, whose cleanup would delete everyone's files."""
    try:
        _replace_streams(launch.streams)
        os.chdir(launch.directory)
        os.environ.update(launch.variables)
        _restore_default_signal_handlers()

        if _REUSES_INTERPRETER:
            sys.argv[1:] = launch.arguments
            entry()
        os.execv(sys.executable, [sys.executable, "-P", "-m", "quorumseal", *launch.arguments])  # noqa: S606
    except Exception:
        traceback.print_exc()
    finally:
        os._exit(1)


def _replace_streams(streams: Sequence[int]) -> None:
    for number, stream in enumerate(streams):
        os.dup2(stream, number)

    # The old objects remember properties of the demo's streams, such as whether they can seek.
    sys.stdout = os.fdopen(1, "w", buffering=1, closefd=False)
    sys.stderr = os.fdopen(2, "w", buffering=1, errors="backslashreplace", closefd=False)


def _restore_default_signal_handlers() -> None:
    for stop_signal in STOP_SIGNALS:
        signal.signal(stop_signal, signal.SIG_DFL)
    signal.signal(signal.SIGINT, signal.default_int_handler)
    signal.pthread_sigmask(signal.SIG_UNBLOCK, STOP_SIGNALS)


@contextmanager
def _interrupts_deferred() -> Iterator[None]:
    signal.pthread_sigmask(signal.SIG_BLOCK, STOP_SIGNALS)
    try:
        yield
    finally:
        signal.pthread_sigmask(signal.SIG_UNBLOCK, STOP_SIGNALS)
