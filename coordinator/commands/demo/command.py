# SPDX-License-Identifier: Apache-2.0
"""The ``quorumseal try`` command, which plays the demo and cleans up after it."""

import os
import shutil
import signal
import sys
import tempfile
import webbrowser
from argparse import ArgumentParser
from collections.abc import Iterator
from contextlib import contextmanager, suppress
from pathlib import Path
from typing import Final

from coordinator.commands.demo.computers import Computers, open_computers
from coordinator.commands.demo.samples import write_sample
from coordinator.commands.demo.story import DOWNLOAD_DIRECTORY, Story
from quorumseal.cli.options import CommandOptions
from quorumseal.cli.prompts import YesOption, can_ask
from quorumseal.errors import ExitCode, UserFacingError
from quorumseal.record.severity import Severity
from quorumseal.system.files import reading
from quorumseal.terminal.screen import Screen, print_json
from quorumseal.terminal.untrusted_text import path_or_placeholder, shell_quote

ABOUT: Final = """\
Run a demo with a coordinator and five signers on this computer. A release
waits for its quorum and is verified, a tampered version is rejected, a request
times out, an emergency release is made and ratified, a standard tool checks
the threshold signature, and the audit lists the emergency. At a terminal, you
give the last approval and the rejection yourself.

If you specify a FILE, the team's first release is that file.

Because you hold every key, the releases are marked as a demo, and verify
rejects them unless you add --allow-demo. The keys are deleted at the end, and
one bundle is kept in a temporary directory. Nothing leaves this computer."""


class Options(CommandOptions, YesOption):
    """The options of ``quorumseal try``."""

    file: str | None
    explore: bool


def add_arguments(parser: ArgumentParser) -> None:
    add = parser.add_argument
    add("file", nargs="?", metavar="FILE", help="the file to release (default: a sample package)")
    add("--explore", action="store_true", help="open the dashboard afterward, and run until Ctrl+C")
    add("--yes", action="store_true", help="sign for everyone without prompting")


def run(options: Options) -> int:
    if options.file is not None:
        with reading(options.file):
            os.stat(options.file)  # noqa: PTH116 - pathlib treats "" as the current directory

    stream = sys.stderr if options.json else sys.stdout
    with _keeping_only_on_success() as kept, open_computers(kept, stream) as computers:
        download = kept / DOWNLOAD_DIRECTORY
        download.mkdir()
        if options.file:
            file = Path(options.file).absolute()
        else:
            file = write_sample(download, "widget", "1.0.0")

        is_interactive = can_ask() and not options.yes
        story = Story(computers, file, kept, is_interactive=is_interactive)
        story.play(is_sample=options.file is None)
        if options.explore:
            _explore(computers, Screen(stream), story)

    proof = " ".join(map(shell_quote, story.proof))
    verify = f"quorumseal verify {path_or_placeholder(str(file))} {proof}"
    if options.json:
        print_json(
            {
                "done": True,
                "directory": str(kept),
                "bundle": str(story.bundle),
                "review_page": str(story.review_page),
                "audit_report": str(story.audit_report),
                "verify": verify,
            }
        )
        return ExitCode.DONE

    screen = Screen(stream)
    screen.line()
    screen.say(Severity.PROVED, "The demo is complete. Its programs have stopped, and its keys are deleted.")
    _draw_pages(screen, story)
    _draw_path(screen)
    screen.command("To verify the first release again, as a user would:", verify)
    return ExitCode.DONE


def _explore(computers: Computers, screen: Screen, story: Story) -> None:
    dashboard = story.find_dashboard()
    screen.line()
    screen.say(Severity.WAITING, "The demo keeps running until you press Ctrl+C.")
    screen.command("The dashboard is at:", dashboard)
    _draw_pages(screen, story)
    _draw_path(screen)

    alice = f"quorumseal list --home {shell_quote(str(computers.directory / 'alice'))}"
    screen.command("To act as alice, or as anyone else, run commands like this in another terminal:", alice)

    with suppress(KeyboardInterrupt):
        # Without a display, a text browser would take over the terminal.
        has_display = sys.platform == "darwin" or "DISPLAY" in os.environ or "WAYLAND_DISPLAY" in os.environ
        if has_display:
            webbrowser.open(dashboard)
        signal.pause()


def _draw_pages(screen: Screen, story: Story) -> None:
    screen.command("The review page of the tampered build is at:", shell_quote(str(story.review_page)))
    screen.command("The auditor's report is at:", shell_quote(str(story.audit_report)))


def _draw_path(screen: Screen) -> None:
    if shutil.which("quorumseal") is None:
        programs = shell_quote(str(Path(sys.executable).parent))
        screen.command("To add quorumseal to your PATH:", f'export PATH={programs}:"$PATH"')


@contextmanager
def _keeping_only_on_success() -> Iterator[Path]:
    kept = Path(tempfile.mkdtemp(prefix="quorumseal-try-"))
    try:
        yield kept
    except BaseException as error:
        shutil.rmtree(kept, ignore_errors=True)
        if isinstance(error, KeyboardInterrupt | UserFacingError):
            with suppress(OSError):  # The terminal may have been closed.
                sys.stderr.write(
                    "\nThe demo ended early. Its programs have stopped, and its keys are deleted.\n"
                )
        raise
