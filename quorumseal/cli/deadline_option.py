# SPDX-License-Identifier: Apache-2.0
"""The ``--deadline`` option. It has its own module so that ``verify`` does not load the calendar rules."""

from argparse import ArgumentParser, ArgumentTypeError

from quorumseal.errors import FormatError
from quorumseal.statements.calendar import Duration, read_duration


def add_deadline_option(parser: ArgumentParser, about: str, *, required: bool = False) -> None:
    """Add ``--deadline``. The help text consists of ``about``, followed by examples of durations."""
    about += ", such as 12h, 2d, or 3bd (business days)"
    parser.add_argument("--deadline", type=_read_span, required=required, metavar="TIME", help=about)


def _read_span(text: str) -> Duration:
    try:
        return read_duration(text)
    except FormatError as error:
        raise ArgumentTypeError(str(error.facts["detail"])) from None
