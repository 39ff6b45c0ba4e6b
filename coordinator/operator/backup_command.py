# SPDX-License-Identifier: Apache-2.0
"""``quorumseal coordinator backup``."""

import os
import sys
from argparse import ArgumentParser
from datetime import UTC, datetime
from pathlib import Path
from typing import Final

from coordinator.log.backup import write_backup
from coordinator.server.settings import DataDirOption, add_directory_option, in_directory, read_settings
from quorumseal.cli.options import CommandOptions
from quorumseal.errors import ExitCode
from quorumseal.record.severity import Severity
from quorumseal.terminal.formatting import count_text
from quorumseal.terminal.screen import Screen, print_json
from quorumseal.terminal.untrusted_text import shell_quote

ABOUT: Final = """\
Copy the database, SQLite or PostgreSQL, into one new file, and check the copy.
The coordinator may run meanwhile. Its keys and settings are not in a backup."""


class Options(CommandOptions, DataDirOption):
    """The options of ``quorumseal coordinator backup``."""

    file: str


def add_arguments(parser: ArgumentParser) -> None:
    parser.add_argument("file", metavar="FILE", help="a new file; in a directory, it is named after the time")
    add_directory_option(parser)


def run(options: Options) -> int:
    with in_directory(options.data_dir) as directory:
        settings, file = read_settings(directory), Path(options.file)
        if os.path.isdir(file):  # noqa: PTH112 - pathlib raises where it may not look
            file /= f"{settings.organisation}-{datetime.now(UTC):%Y-%m-%d-%H%M%S}.backup"
        head = write_backup(settings.database, file, settings.organisation)
    entries = 0 if head is None else head.state.size
    if options.json:
        print_json({"done": True, "file": str(file), "entries": entries})
        return ExitCode.DONE
    screen, name = Screen(sys.stdout), shell_quote(str(file))
    screen.say(Severity.FACT, f"{name} is a backup of {count_text(entries, 'entry', 'entries')}")
    screen.add("Keep it on another machine. It has no key: copy the directory's keys apart.")
    screen.command("To go back to it:", settings.directory.command(f"coordinator restore {name}"))
    return ExitCode.DONE
