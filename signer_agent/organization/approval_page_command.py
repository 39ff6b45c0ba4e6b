# SPDX-License-Identifier: Apache-2.0
"""The ``quorumseal approval-page`` command, which writes the approval page to standard output."""

import sys
from argparse import ArgumentParser, ArgumentTypeError
from typing import Final

from quorumseal.cli.options import CommandOptions
from quorumseal.errors import ExitCode, UserFacingError
from quorumseal.pages.approval_page import is_coordinator_origin, write_page
from quorumseal.proofs.strict_json.values import digest_of
from quorumseal.record.severity import Severity
from quorumseal.terminal.screen import Screen, print_json

ABOUT: Final = """\
Generate the web page on which people join and approve requests with a passkey.
The page is a single HTML file, which is written to standard output.

Whoever hosts the page controls what approvers see before they sign. Host it
where the coordinator's operator cannot modify it, and require two people to
review each change."""


class Options(CommandOptions):
    """The options of ``quorumseal approval-page``."""

    url: str


def add_arguments(parser: ArgumentParser) -> None:
    """Add the command's arguments to its parser."""
    about = "the dashboard's URL, as set under [dashboard] in coordinator.toml"
    parser.add_argument("url", metavar="URL", type=_read_origin, help=about)


def run(options: Options) -> int:
    """Write the page to standard output, and instructions for hosting it to standard error."""
    page = write_page(options.url)
    if options.json:
        print_json({"done": True, "digest": digest_of(page), "page": page.decode()})
        return ExitCode.DONE

    if sys.stdout.isatty():
        command = f"quorumseal approval-page {options.url} > index.html"
        reason = "Cannot write the approval page to a terminal"
        raise UserFacingError("usage.arguments", reason, "Redirect the output to a file:", command=command)
    sys.stdout.buffer.write(page)  # Write bytes, so that the file does not depend on the locale.
    sys.stdout.buffer.flush()

    screen = Screen(sys.stderr)
    screen.say(Severity.FACT, f"Generated the approval page. It can connect only to {options.url}.")
    screen.add(
        "Serve the page at the path / of a separate host that the coordinator's operator cannot modify."
    )
    screen.add('Then ask the operator to add approval_page = "https://HOST" under [dashboard].')
    return ExitCode.DONE


def _read_origin(text: str) -> str:
    origin = text.lower().removesuffix("/")
    if not is_coordinator_origin(origin):
        raise ArgumentTypeError("expected a URL without a path, such as https://releases.acme.example")
    return origin
