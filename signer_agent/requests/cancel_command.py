# SPDX-License-Identifier: Apache-2.0
"""Implements ``quorumseal cancel``, which ends an open request without vetoing its version."""

from argparse import ArgumentParser
from typing import Final

from signer_agent.releases.command_context import StatementOptions, add_statement_options, open_context
from signer_agent.releases.release_argument import add_release_argument
from signer_agent.review.rejection import cancel
from signer_agent.signing.statements import read_text

ABOUT: Final = """\
Cancel a request that you made, or that a CI job made on your behalf. If your
role has a veto, you can also cancel someone else's request. A cancellation is
not a veto of the version. It ends only that request, and its emergency.

  quorumseal cancel widget@1.0"""


class Options(StatementOptions):
    """The options of ``quorumseal cancel``."""

    reason: str | None


def add_arguments(parser: ArgumentParser) -> None:
    add_release_argument(parser)
    help_text = "why you are canceling the request (visible to all signers and auditors)"
    parser.add_argument("--reason", type=read_text, metavar="TEXT", help=help_text)
    add_statement_options(parser)


def run(options: Options) -> int:
    with open_context(options) as context:
        return cancel(context, options, options.reason)
