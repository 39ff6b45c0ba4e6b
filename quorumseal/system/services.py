# SPDX-License-Identifier: Apache-2.0
"""Runs the background services of an agent or a coordinator, so that a failing service stops nothing else."""

import logging
import threading
from collections.abc import Callable, Iterator, Mapping
from contextlib import contextmanager
from typing import Final, Protocol

from quorumseal.errors import UserFacingError
from quorumseal.record.awaited_holders import WAITING

SERVICE_FAILED: Final = "service.failed"


class ErrorReporter(Protocol):
    """Keeps the current errors of an agent's or a coordinator's services."""

    def report(self, service: str, about: str, error: UserFacingError | None, /) -> bool:
        """Record a service's current error for the operator, or clear it if ``error`` is None.

        Args:
            service: The name of the service.
            about: The subject of the error, such as a release. Each subject has at most one current error.

        Returns:
            Whether the recorded error changed, so that callers can avoid logging an error repeatedly.
        """


@contextmanager
def reporting(reporter: ErrorReporter, service: str, about: str = "") -> Iterator[None]:
    """Catch any exception in the block, report it, and log it unless it is a repeat.

    If the block succeeds, the previously reported error is cleared. A service should raise
    ``UserFacingError`` when it can tell the operator how to fix the problem. Waiting for a key share holder
    is not a failure of the service, so that error is reported as it is.
    """
    try:
        yield
    except Exception as error:
        if isinstance(error, UserFacingError) and error.code == WAITING:
            # A traceback would keep a state of the log in memory for each waiting release.
            is_new = reporter.report(service, about, error.with_traceback(None))
            if is_new:
                logging.getLogger(service).info("%s: %s", about, error.reason)
            return

        subject = f"{service} for {about}" if about else service
        reason, next_step, command = _explain_failure(subject, error)
        failure = UserFacingError(SERVICE_FAILED, reason, next_step, command=command)
        is_new = reporter.report(service, about, failure)
        if is_new:
            is_expected = isinstance(error, UserFacingError)
            advice = f"{next_step} {command}".rstrip()
            logging.getLogger(service).error("%s. %s", reason, advice, exc_info=not is_expected)
    else:
        reporter.report(service, about, None)


def _explain_failure(subject: str, error: Exception) -> tuple[str, str, str]:
    """Return the reason, the next step, and the command, if any, that the operator sees for a failure."""
    if isinstance(error, UserFacingError):
        return f"{subject}: {error.reason}", error.next_step, error.command
    if isinstance(error, ModuleNotFoundError):
        return f"{subject} cannot import {error.name}", "Reinstall Quorumseal.", ""
    return f"{subject} has failed", "See the application log for details.", ""


def start_services[T: ErrorReporter](
    services: Mapping[str, Callable[[T, threading.Event], None]],
    context: T,
    stop: threading.Event,
) -> list[threading.Thread]:
    """Start one daemon thread for each named service, and return the threads.

    A service works until ``stop`` is set, and may return earlier if it has nothing to do.
    """

    def serve(name: str) -> None:
        with reporting(context, f"the {name} service"):
            try:
                services[name](context, stop)
            except UserFacingError as error:
                error.reason = f"disabled until the next restart: {error.reason}"
                raise

    threads = [threading.Thread(target=serve, args=(name,), name=name, daemon=True) for name in services]
    for thread in threads:
        thread.start()
    return threads
