# SPDX-License-Identifier: Apache-2.0
"""``quorumseal approval-page``."""

import sys
from argparse import ArgumentParser, ArgumentTypeError
from typing import Final

from quorumseal.cli.options import CommandOptions
from quorumseal.errors import ExitCode, UserFacingError
from quorumseal.proofs.strict_json.values import digest_of
from quorumseal.record.severity import Severity
from quorumseal.terminal.screen import Screen, print_json
from quorumseal_addons.dashboard.phone.page_file import is_coordinator_origin, write_page

ABOUT: Final = """\
Write the page on which people with a passkey join and decide, as one file.

Its host chooses what they see before they sign. So put it where the operator
of the coordinator cannot write, and two people review each change."""


class Options(CommandOptions):
    """The options of ``quorumseal approval-page``."""

    url: str


def add_arguments(parser: ArgumentParser) -> None:
    parser.add_argument(
        "url", metavar="URL", type=_read_origin, help="url in [dashboard] of coordinator.toml"
    )


def run(options: Options) -> int:
    page = write_page(options.url)
    if options.json:
        print_json({"done": True, "digest": digest_of(page), "page": page.decode()})
        return ExitCode.DONE
    if sys.stdout.isatty():
        command = f"quorumseal approval-page {options.url} > index.html"
        raise UserFacingError("usage.arguments", "The page is a file", "Write it to one:", command=command)
    sys.stdout.buffer.write(page)  # the same bytes in every locale
    sys.stdout.buffer.flush()
    screen = Screen(sys.stderr)
    screen.say(Severity.FACT, f"The page is written. It calls only {options.url}.")
    screen.add("Serve it as / of a host name of its own, where the operator cannot write.")
    screen.add('The operator then adds approval_page = "https://HOST" to [dashboard].')
    return ExitCode.DONE


def _read_origin(text: str) -> str:
    if not is_coordinator_origin(origin := text.lower().removesuffix("/")):
        raise ArgumentTypeError("write it like https://releases.acme.example, without a path")
    return origin
