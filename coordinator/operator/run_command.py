# SPDX-License-Identifier: Apache-2.0
"""``quorumseal coordinator run``."""

import gc
import json
import logging
import signal
import sys
import time
from argparse import ArgumentParser
from typing import TYPE_CHECKING, Final

from coordinator.process.logging_setup import configure_logging
from coordinator.server.settings import (
    CoordinatorSettings,
    DataDirOption,
    add_directory_option,
    in_directory,
    read_settings,
)
from coordinator.server.systemd import notify_systemd
from quorumseal.cli.options import CommandOptions
from quorumseal.errors import ExitCode, QuorumsealError
from quorumseal.record.severity import Severity
from quorumseal.terminal.screen import Screen

if TYPE_CHECKING:
    from coordinator.server.coordinator import Coordinator

ABOUT: Final = """\
Serve the organization until SIGTERM or Ctrl-C, which let calls finish.

Of several coordinators on one PostgreSQL database one serves, and the others
stand by. The running log goes to standard error.

A database of an older version is first backed up, and then upgraded."""

_SECONDS_BETWEEN_LOOKS: Final = 0.1
_log = logging.getLogger(__name__)


class Options(CommandOptions, DataDirOption):
    """The options of ``quorumseal coordinator run``."""


def add_arguments(parser: ArgumentParser) -> None:
    add_directory_option(parser)


def run(options: Options) -> int:
    with in_directory(options.data_dir) as directory:
        return _serve(read_settings(directory), as_json=options.json)


def _serve(settings: CoordinatorSettings, *, as_json: bool) -> int:
    configure_logging(settings.log_format)
    from coordinator.server.coordinator import running

    gc.freeze()  # each garbage collection would spend 0.1 s on the loaded modules
    with running(settings) as coordinator:
        # Until here a signal ends it at once, which is as safe as a crash.  A handler may take no lock.
        signals: list[int] = []
        for each in (signal.SIGTERM, signal.SIGINT):
            signal.signal(each, lambda number, _: signals.append(number))
        _announce(settings, coordinator, as_json=as_json)
        while coordinator.is_alive and not signals:
            time.sleep(_SECONDS_BETWEEN_LOOKS)
        notify_systemd("STOPPING=1")
    if isinstance(coordinator.writer.failure, QuorumsealError):
        raise coordinator.writer.failure
    if not signals:
        _log.critical("A part of the coordinator has ended. Keep this running log, and start it again")
        return ExitCode.INTERNAL_ERROR
    return ExitCode.DONE


def _announce(settings: CoordinatorSettings, coordinator: "Coordinator", *, as_json: bool) -> None:
    is_serving, is_founded = coordinator.writer.is_serving, coordinator.writer.head is not None
    said = f"The coordinator of {settings.organisation} {'serves' if is_serving else 'stands by'}"
    notify_systemd("READY=1")
    if as_json:  # on one line, for a program that reads while this one runs
        places = {"listening": coordinator.listening, "health": coordinator.monitored}
        sys.stdout.write(json.dumps({"done": True, "serving": is_serving, **places}) + "\n")
        sys.stdout.flush()
        return
    screen = Screen(sys.stdout)
    screen.say(Severity.FACT, f"{said} on {coordinator.listening}")
    if is_serving and not is_founded:
        screen.say(Severity.WAITING, "Leave it running. The founders can join now.")
