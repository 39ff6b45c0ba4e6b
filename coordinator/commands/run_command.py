# SPDX-License-Identifier: Apache-2.0
"""The ``quorumseal coordinator run`` command, which runs the server in the foreground.

The command sends status notifications to systemd, for the service in ``deploy/quorumseal-
coordinator.service``.
"""

import gc
import json
import logging
import os
import signal
import socket
import sys
import time
from argparse import ArgumentParser
from contextlib import suppress
from typing import TYPE_CHECKING, Final

from coordinator.process.logging_setup import LoggingFormat, configure_logging, log_fields
from coordinator.server.settings import (
    CoordinatorSettings,
    DataDirOption,
    add_directory_option,
    in_directory,
    read_settings,
)
from quorumseal.cli.options import CommandOptions
from quorumseal.errors import ExitCode, QuorumsealError, UserFacingError, exit_code_of
from quorumseal.record.severity import Severity
from quorumseal.terminal.screen import Screen

if TYPE_CHECKING:
    from coordinator.server.coordinator import Coordinator

ABOUT: Final = """\
Run the coordinator until it receives SIGTERM or you press Ctrl+C. Requests in
progress can finish first. The application log goes to standard error.

If several coordinators share a PostgreSQL database, one is active and the
others are standbys.

A database from an older version is backed up and then upgraded automatically."""

_POLL_SECONDS: Final = 0.1
_log = logging.getLogger(__name__)


def notify_systemd(*lines: str) -> None:
    """Send lines such as ``READY=1`` to systemd. Do nothing if ``$NOTIFY_SOCKET`` is not set."""
    address = os.environ.get("NOTIFY_SOCKET", "")
    if not address.startswith(("/", "@")):
        return

    # The name of an abstract socket starts with a NUL byte, which the environment variable writes as @.
    if address.startswith("@"):
        address = "\0" + address.removeprefix("@")

    with suppress(OSError), socket.socket(socket.AF_UNIX, socket.SOCK_DGRAM) as notify_socket:
        notify_socket.sendto("\n".join(lines).encode(), os.fsencode(address))


class Options(CommandOptions, DataDirOption):
    """The options of ``quorumseal coordinator run``."""

    check: bool


def add_arguments(parser: ArgumentParser) -> None:
    parser.add_argument(
        "--check",
        action="store_true",
        help="check the settings, keys, database, and buckets, and exit; use this before a restart",
    )
    add_directory_option(parser)


def run(options: Options) -> int:
    with in_directory(options.data_dir) as directory:
        settings = read_settings(directory)
        if options.check:
            return _check(settings, as_json=options.json)
        return _serve(settings, as_json=options.json)


def _check(settings: CoordinatorSettings, *, as_json: bool) -> int:
    from coordinator.server.coordinator import check_settings

    check_settings(settings)

    if as_json:
        sys.stdout.write(json.dumps({"done": True}) + "\n")
    else:
        Screen(sys.stdout).say(Severity.FACT, "No problems were found in the coordinator's settings.")
    return ExitCode.DONE


def _serve(settings: CoordinatorSettings, *, as_json: bool) -> int:
    configure_logging(settings.log_format)
    try:
        return _serve_until_stopped(settings, as_json=as_json)
    except UserFacingError as error:
        if as_json or settings.log_format is LoggingFormat.TEXT:
            raise

        # A log collector expects JSON on every line, so an error screen would be unreadable to it.
        next_step = settings.directory.complete(error).to_json()["next_step"]
        _log.critical("%s. %s", error, next_step, extra=log_fields(reason=error))
        return exit_code_of(error.code)


def _serve_until_stopped(settings: CoordinatorSettings, *, as_json: bool) -> int:
    from coordinator.server.coordinator import running

    gc.freeze()  # Otherwise, each garbage collection would spend 0.1 seconds scanning the loaded modules.
    with running(settings) as coordinator:
        # Before this point, a signal ends the process immediately, which is as safe as a crash. A signal
        # handler must not take a lock, so this handler only appends to a list.
        signals: list[int] = []
        for stop_signal in (signal.SIGTERM, signal.SIGINT):
            signal.signal(stop_signal, lambda number, _: signals.append(number))

        _announce(settings, coordinator, as_json=as_json)
        while coordinator.is_alive and not signals:
            time.sleep(_POLL_SECONDS)
        notify_systemd("STOPPING=1")

    if isinstance(coordinator.writer.failure, QuorumsealError):
        raise coordinator.writer.failure
    if not signals:
        _log.critical(
            "A coordinator thread stopped unexpectedly. Save this log, and restart the coordinator."
        )
        return ExitCode.INTERNAL_ERROR
    return ExitCode.DONE


def _announce(settings: CoordinatorSettings, coordinator: Coordinator, *, as_json: bool) -> None:
    is_serving = coordinator.writer.is_serving
    is_created = coordinator.writer.tip is not None
    notify_systemd("READY=1")

    if as_json:  # Print a single line, so that another program can read it while the server keeps running.
        places = {"listening": coordinator.listening, "health": coordinator.monitored}
        sys.stdout.write(json.dumps({"done": True, "serving": is_serving, **places}) + "\n")
        sys.stdout.flush()
        return

    role = "active" if is_serving else "on standby"
    status = f"The coordinator for {settings.organization} is {role}"
    if settings.log_format is LoggingFormat.JSON:
        _log.info("%s at %s.", status, coordinator.listening)
        return

    screen = Screen(sys.stdout)
    screen.say(Severity.FACT, f"{status} at {coordinator.listening}.")
    if is_serving and not is_created:
        screen.say(Severity.WAITING, "The initial signers can now join. Keep the coordinator running.")
