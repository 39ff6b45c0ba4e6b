# SPDX-License-Identifier: Apache-2.0
"""The ``quorumseal coordinator backup`` command, which copies the database to a file."""

import sys
from argparse import ArgumentParser
from datetime import UTC, datetime
from pathlib import Path
from typing import Final

from coordinator.log.backup import record_backup, write_backup
from coordinator.server.settings import DataDirOption, add_directory_option, in_directory, read_settings
from quorumseal.cli.options import CommandOptions
from quorumseal.errors import ExitCode
from quorumseal.record.severity import Severity
from quorumseal.terminal.formatting import count_text
from quorumseal.terminal.screen import Screen, print_json
from quorumseal.terminal.untrusted_text import path_or_placeholder, shell_quote

ABOUT: Final = """\
Back up the SQLite or PostgreSQL database to a new file, and verify the backup.
The coordinator can keep running. Backups do not include keys, settings, or the
release files in the artifact storage."""


class Options(CommandOptions, DataDirOption):
    """The options of ``quorumseal coordinator backup``."""

    file: str


def add_arguments(parser: ArgumentParser) -> None:
    parser.add_argument("file", metavar="FILE", help="the file to create, or a directory to create it in")
    add_directory_option(parser)


def run(options: Options) -> int:
    with in_directory(options.data_dir) as directory:
        settings = read_settings(directory)
        file = Path(options.file)
        if file.is_dir():
            file /= f"{settings.organization}-{datetime.now(UTC):%Y-%m-%d-%H%M%S}.backup"

        tip = write_backup(settings.database, file, settings.organization)
        record_backup(settings.database, settings.organization, datetime.now(UTC))

    entries = 0 if tip is None else tip.state.size
    if options.json:
        print_json({"done": True, "file": str(file), "entries": entries})
        return ExitCode.DONE

    screen = Screen(sys.stdout)
    name = shell_quote(str(file))
    screen.say(Severity.FACT, f"Backed up {count_text(entries, 'log entry', 'log entries')} to {name}.")
    screen.add("Store the backup on another computer. It contains no keys, so back those up separately.")
    restore = settings.directory.command(f"coordinator restore {path_or_placeholder(str(file))}")
    screen.command("To restore this backup:", restore)
    return ExitCode.DONE
