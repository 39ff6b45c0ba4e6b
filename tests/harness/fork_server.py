# SPDX-License-Identifier: Apache-2.0
"""A fork server that starts commands quickly, because imports take most of a command's running time.

The server imports all commands once, and forks for each command. The command still runs in a separate
process, which becomes a child of the test and has its own working directory, environment, and pipes.
"""

import atexit
import ctypes
import functools
import gc
import json
import os
import runpy
import socket
import subprocess
import sys
import threading
import traceback
from contextlib import suppress
from importlib import import_module
from typing import Any, Final, NoReturn

_SET_CHILD_SUBREAPER: Final = 36
_MAX_ORDER_BYTES: Final = 1 << 20
_READ_AT_START: Final = ("PYTHON", "LD_", "LC_", "LANG", "TZ", "GRPC")
_IMPORTED_LATE: Final = (
    *("quorumseal.cli.main", "quorumseal.error_messages", "quorumseal.consumer.verification"),
    *("quorumseal.wire.grpc_client", "signer_agent.review.inspection", "coordinator.server.coordinator"),
    *("sqlalchemy.dialects.sqlite", "sqlalchemy.dialects.postgresql"),
)
_ONE_AT_A_TIME: Final = threading.Lock()


def can_fork(added: dict[str, str]) -> bool:
    """Return whether a fork would behave like a new process that starts with these additional variables."""
    return sys.platform == "linux" and not any(name.startswith(_READ_AT_START) for name in added)


class ForkedProcess(subprocess.Popen[str]):
    """A ``Popen`` for ``python -m quorumseal ...`` whose process is started by the fork server."""

    def _execute_child(self, *given: Any) -> None:
        words, directory, environment, pipes = given[0], given[5], given[6], given[10:16]
        order = json.dumps([words[3:], str(directory), environment]).encode()
        prctl = ctypes.CDLL(None).prctl
        with _ONE_AT_A_TIME:
            origin = _origin()
            # Adopt the orphaned process, so that the test can signal it and wait for it.
            prctl(_SET_CHILD_SUBREAPER, 1, 0, 0, 0)
            try:
                socket.send_fds(origin, [order], [pipes[0], pipes[3], pipes[5]])
                self.pid, self._child_created = int(origin.recv(20)), True
            except BaseException:
                # Use a new server from now on, so that a late reply cannot reach the next test.
                _origin.cache_clear()
                raise
            finally:
                prctl(_SET_CHILD_SUBREAPER, 0, 0, 0, 0)
        self._close_pipe_fds(*pipes)  # type: ignore[attr-defined]


@functools.cache
def _origin() -> socket.socket:
    ours, theirs = socket.socketpair(type=socket.SOCK_SEQPACKET)
    with theirs:
        program = [sys.executable, "-P", __file__]
        environment = {name: value for name, value in os.environ.items() if name.startswith(_READ_AT_START)}
        process = subprocess.Popen(program, stdin=theirs.fileno(), stdout=subprocess.DEVNULL, env=environment)
    atexit.register(process.wait)
    atexit.register(ours.close)
    return ours


def _serve() -> None:
    gc.disable()
    commands = import_module("quorumseal.cli.command_table").COMMANDS.values()
    for module in (*(command.module for command in commands), *_IMPORTED_LATE):
        # The module may need an add-on that `scripts/without` removed.
        with suppress(ModuleNotFoundError):
            import_module(module)
    gc.freeze()
    gc.enable()
    assert len(os.listdir("/proc/self/task")) == 1, "a fork would lack the other threads"  # noqa: PTH208
    line = socket.socket(fileno=0)
    while (asked := socket.recv_fds(line, _MAX_ORDER_BYTES, 3))[0]:
        order, streams, *_ = asked
        told, telling = os.pipe()
        if (parent := os.fork()) == 0:
            if (child := os.fork()) == 0:
                _become(*json.loads(order), streams=streams, others=[told, telling])
            os.write(telling, str(child).encode())
            os._exit(0)
        for descriptor in (*streams, telling):
            os.close(descriptor)
        os.waitpid(parent, 0)
        line.send(os.read(told, 20))
        os.close(told)


def _become(
    words: list[str], directory: str, environment: dict[str, str], *, streams: list[int], others: list[int]
) -> NoReturn:
    try:
        for number, stream in enumerate(streams):
            os.dup2(stream, number)
        for descriptor in (*streams, *others):
            os.close(descriptor)
        sys.stdin = open(0, closefd=False)  # noqa: SIM115
        sys.stdout = open(1, "w", closefd=False)  # noqa: SIM115
        sys.stderr = open(2, "w", buffering=1, errors="backslashreplace", closefd=False)  # noqa: SIM115
        os.chdir(directory)
        # Keep the variables that were set during the imports.
        os.environ.update({**environment, **os.environ})
        sys.argv[1:] = words
        runpy.run_module("quorumseal", run_name="__main__")
    except BaseException:
        traceback.print_exc()
    finally:
        os._exit(1)


if __name__ == "__main__":
    _serve()
