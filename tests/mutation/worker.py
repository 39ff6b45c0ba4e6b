# SPDX-License-Identifier: Apache-2.0
"""A pytest process that collects the tests once, and then runs any of them on request in a forked child.

Importing and collecting take far longer than most tests, so a new pytest for each deleted check would
dominate the run. ``Worker`` is the client. The rest of this module is the pytest plugin that serves it.
"""

import gc
import json
import os
import signal
import socket
import subprocess
import sys
import time
from collections.abc import Iterator, Sequence
from contextlib import contextmanager, suppress
from enum import StrEnum
from pathlib import Path
from tempfile import TemporaryDirectory
from typing import Any, Final, NamedTuple, TextIO

import pytest

from tests.mutation import probe

_SOCKET: Final = "MUTATION_WORKER_SOCKET"
_ACCIDENTS: Final = (TimeoutError, subprocess.TimeoutExpired, ImportError, MemoryError)


class Outcome(StrEnum):
    PASSED = "passed"
    SKIPPED = "skipped"
    FAILED = "failed"
    INCONCLUSIVE = "inconclusive"
    """The test timed out, could not import a module, or lost its process. A busy machine can cause that."""


class Result(NamedTuple):
    """What happened in one run of one test."""

    outcome: Outcome
    seconds: float
    traced: list[str]
    """The checks that refused, and the deleted check if the test reached it."""


class Worker:
    """The connection to the pytest process."""

    def __init__(self, connection: TextIO, log: Path) -> None:
        self._connection = connection
        self._log = log
        self.tests: list[str] = self._receive()

    def run(self, tests: Sequence[str], *, deleted: str = "", timeout: float) -> list[Result]:
        """Run the tests in one new process. The timeout is in seconds, and applies to each test."""
        print(json.dumps([tests, deleted, timeout]), file=self._connection, flush=True)
        results = [Result(Outcome(outcome), seconds, traced) for outcome, seconds, traced in self._receive()]
        return results + [Result(Outcome.INCONCLUSIVE, timeout, [])] * (len(tests) - len(results))

    def _receive(self) -> Any:
        if not (line := self._connection.readline()):
            sys.exit(f"pytest stopped unexpectedly, or could not collect the tests. See {self._log}.")
        return json.loads(line)


@contextmanager
def start_worker(project: Path, pytest_arguments: Sequence[str], log: Path) -> Iterator[Worker]:
    ours, theirs = socket.socketpair()
    with TemporaryDirectory(prefix="mutate-") as scratch, log.open("w") as output:
        options = ["-p", __name__, "-p", "no:cacheprovider", f"--basetemp={scratch}/tests"]
        options.append("--timeout-method=thread")  # ``_run_tests`` needs SIGALRM for its shorter timeouts.
        options.append("--tb=native")  # Other styles parse the source of every frame, which is slow.
        with theirs:
            process = subprocess.Popen(
                [sys.executable, "-m", "pytest", *options, *pytest_arguments],
                cwd=project,
                # With PYTHONPATH, the commands that tests start also import the instrumented code.
                env={**os.environ, "PYTHONPATH": str(project), _SOCKET: str(theirs.fileno())},
                stdin=subprocess.DEVNULL,
                stdout=output,
                stderr=output,
                pass_fds=[theirs.fileno()],
            )
        with process, ours, ours.makefile("rw") as connection:
            yield Worker(connection, log)


@pytest.hookimpl(tryfirst=True)
def pytest_runtestloop(session: pytest.Session) -> bool:
    if session.testsfailed:
        raise session.Interrupted("some tests could not be collected")
    items = {item.nodeid: item for item in session.items}
    gc.freeze()  # Otherwise the garbage collector of each child would copy every page of this process.
    with socket.socket(fileno=int(os.environ.pop(_SOCKET))) as server, server.makefile("rw") as connection:
        print(json.dumps([*items]), file=connection, flush=True)
        while line := connection.readline():
            tests, deleted, timeout = json.loads(line)
            results = _run_in_child([items[test] for test in tests], deleted, timeout)
            print(json.dumps(results), file=connection, flush=True)
    return True


def _run_in_child(items: Sequence[pytest.Item], deleted: str, timeout: float) -> list[Any]:
    """Return the results of the tests that finished."""
    with TemporaryDirectory(prefix="mutate-") as scratch:
        results = Path(scratch, "results")
        results.touch()
        if (child := os.fork()) == 0:
            try:
                os.setsid()
                os.environ[probe.DELETED_CHECK] = deleted
                _run_tests(items, timeout, results)
            finally:
                os._exit(0)
        try:
            os.waitpid(child, 0)
        finally:
            with suppress(ProcessLookupError):  # A test that timed out may have left servers running.
                os.killpg(child, signal.SIGKILL)
        return [json.loads(line) for line in results.read_text().splitlines()]


def _run_tests(items: Sequence[pytest.Item], timeout: float, results: Path) -> None:
    observer = _Observer()
    items[0].config.pluginmanager.register(observer)
    for index, (item, next_item) in enumerate(zip(items, [*items[1:], None], strict=True)):
        trace = results.with_name(f"trace-{index}")
        trace.touch()
        os.environ[probe.TRACE_FILE] = str(trace)
        observer.outcomes.clear()
        started = time.monotonic()
        signal.setitimer(signal.ITIMER_REAL, timeout)  # The signal ends this process.
        item.ihook.pytest_runtest_protocol(item=item, nextitem=next_item)
        worst = max(observer.outcomes, key=list(Outcome).index)
        traced = sorted(set(trace.read_text(encoding="utf-8").splitlines()))
        with results.open("a") as file:
            print(json.dumps(Result(worst, time.monotonic() - started, traced)), file=file)


class _Observer:
    """Collects the outcomes of a test's setup, call, subtests and teardown."""

    def __init__(self) -> None:
        self.outcomes: list[Outcome] = []

    @pytest.hookimpl(tryfirst=True)
    def pytest_runtest_makereport(self, call: pytest.CallInfo[None]) -> None:
        if call.excinfo is None:
            self.outcomes.append(Outcome.PASSED)
        elif call.excinfo.errisinstance((pytest.skip.Exception, pytest.xfail.Exception)):
            self.outcomes.append(Outcome.SKIPPED)
        else:
            self.outcomes.append(Outcome.INCONCLUSIVE if _is_accident(call.excinfo.value) else Outcome.FAILED)


def _is_accident(error: BaseException | None) -> bool:
    if error is None:
        return False
    return isinstance(error, _ACCIDENTS) or _is_accident(error.__cause__ or error.__context__)
