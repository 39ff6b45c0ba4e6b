# SPDX-License-Identifier: Apache-2.0
"""Implements ``quorumseal reject``, which rejects or vetoes a request."""

from argparse import ArgumentParser
from typing import Final

from signer_agent.releases.command_context import StatementOptions, add_statement_options, open_context
from signer_agent.releases.release_argument import add_release_argument
from signer_agent.review.rejection import reject
from signer_agent.signing.statements import read_text

ABOUT: Final = """\
Reject a release. A rejection is final, and it withdraws your approval. If your
role has a veto, it ends every open request for the version, including an
emergency that already has its approvals, and later requests show it to their
approvers. Otherwise, you reject each open request that you may. To reject only
an emergency, or a hold or revocation, name it with --request.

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
        return reject(context, options, options.reason)
