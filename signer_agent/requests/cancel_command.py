# SPDX-License-Identifier: Apache-2.0
"""Implements ``quorumseal cancel``, with which a requester withdraws an open request."""

from argparse import ArgumentParser
from typing import Final

from quorumseal.errors import UserFacingError
from signer_agent.releases.command_context import StatementOptions, add_statement_options, open_context
from signer_agent.releases.release_argument import add_release_argument, request_option
from signer_agent.review.rejection import reject
from signer_agent.signing.statements import read_text

ABOUT: Final = """\
Cancel a request that you made, or that a machine signer made on your behalf.
A cancellation is not a veto, so it ends only that request.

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
        ceremony = context.choose(options.release, options.request, prefer_own=True)
        if context.name not in ceremony.request.requesters:
            context.check_open(ceremony)
            reason = f"You cannot cancel {options.release} because {ceremony.request.signer} requested it"
            command = context.command(
                f"reject {ceremony.release} {request_option(ceremony.request)} --reason TEXT"
            )
            raise UserFacingError(
                "request.not_allowed", reason, "To reject it instead, run:", cause="cancel", command=command
            )
        return reject(context, ceremony, options.reason, yes=options.yes, cancels=True)
