# SPDX-License-Identifier: Apache-2.0
"""Options that several commands take."""

import re
from argparse import ArgumentParser, ArgumentTypeError
from collections.abc import Sequence
from contextlib import suppress
from datetime import UTC, datetime
from itertools import pairwise
from typing import Final

from quorumseal.errors import FormatError
from quorumseal.proofs.strict_json.values import check_name
from quorumseal.terminal.times import time_text
from quorumseal.terminal.untrusted_text import shell_quote

_RFC_3339: Final = r"\d{4}-\d\d-\d\dT\d\d:\d\d:\d\d(\.\d+)?(Z|[+-]\d\d:[0-5]\d)"


class CommandOptions:
    """The options that every command has. Each command's ``Options`` class extends this class.

    ``argparse`` sets the attributes, so an options class consists only of annotations. A test checks that
    they match the command's parser. ``typed`` holds the arguments that followed ``quorumseal``, so that an
    error can suggest the same command with another option.
    """

    json: bool
    typed: tuple[str, ...]


class HomeOption(CommandOptions):
    """The ``--home`` option, which selects the agent home directory."""

    home: str | None


class AgentOptions(HomeOption):
    """The options that open an agent. ``source`` (``--from``) and ``out`` name air-gap transfer files."""

    source: str | None
    out: str | None


class AtOption:
    """The option that ``add_at_option`` adds."""

    at: datetime | None


def add_at_option(parser: ArgumentParser) -> None:
    parser.add_argument("--at", type=_read_time, metavar="TIME", help="judge as of this time, not of now")


def at_warnings(at: datetime | None) -> tuple[str, ...]:
    """Return what a screen must say if ``--at`` was given."""
    return () if at is None else (f"Judged as of {time_text(at)}, because of --at.",)


def read_name(text: str) -> str:
    """Read an argument that names a person, a role, a product or an organization."""
    try:
        return check_name(text)
    except FormatError:
        raise ArgumentTypeError(
            f"{shell_quote(text)} is no name: use a-z, 0-9 and . _ - between them"
        ) from None


def _read_time(text: str) -> datetime:
    with suppress(ValueError, OverflowError):
        if re.fullmatch(_RFC_3339, text.upper(), re.ASCII):
            return datetime.fromisoformat(text.upper()).astimezone(UTC)
    raise ArgumentTypeError("write a time like 2027-01-04T09:00:00Z")


class DiffOptions:
    """The options that ``add_diff_options`` adds."""

    diff: bool
    html: bool
    repository: str | None


def add_diff_options(parser: ArgumentParser) -> None:
    parser.add_argument("--diff", action="store_true", help="read the lines that changed, in a pager")
    parser.add_argument("--html", action="store_true", help="the same, as a private file for your browser")
    parser.add_argument(
        "--source", dest="repository", metavar="DIR|COMMIT", help="what this git repository lacks comes first"
    )


def home_option(typed: Sequence[str]) -> str:
    """Return the ``--home`` of a command line, as the next command needs it."""
    words = [
        part for word in typed for part in (word.split("=", 1) if word.startswith("--home=") else [word])
    ]
    return next((f" --home {shell_quote(home)}" for name, home in pairwise(words) if name == "--home"), "")
