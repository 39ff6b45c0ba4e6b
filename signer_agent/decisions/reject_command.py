# SPDX-License-Identifier: Apache-2.0
"""Implements ``quorumseal reject``, which rejects or vetoes a request."""

from argparse import ArgumentParser
from typing import Final

from signer_agent.releases.command_context import StatementOptions, add_statement_options, open_context
from signer_agent.releases.release_argument import add_release_argument
from signer_agent.review.rejection import reject
from signer_agent.signing.statements import read_text

ABOUT: Final = """\
Reject a request. A rejection is final, and it withdraws any approval that you
gave to the same request. If your role has a veto, your rejection ends the
request, even if it is a break-glass release that already has its approvals.
A veto also ends the other open requests for the version, and later requests
show it to their approvers. A break-glass veto spares regular requests.

The command says whether the rejection is confirmed. Exit code 0 means that it
is logged. Exit code 5 means that a machine has yet to receive it.

  quorumseal reject widget@1.0 --reason 'The migration loses rows.'"""


class Options(StatementOptions):
    """The options of ``quorumseal reject``."""

    reason: str


def add_arguments(parser: ArgumentParser) -> None:
    add_release_argument(parser)
    help_text = "why you are rejecting the request (visible to all signers and auditors)"
    parser.add_argument("--reason", type=read_text, required=True, metavar="TEXT", help=help_text)
    add_statement_options(parser)


def run(options: Options) -> int:
    with open_context(options) as context:
        return reject(
            context, context.choose(options.release, options.request), options.reason, yes=options.yes
        )
