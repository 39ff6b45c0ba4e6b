# SPDX-License-Identifier: Apache-2.0
"""``quorumseal reject``."""

from argparse import ArgumentParser, Namespace
from typing import Final

from signer_agent.releases.command_context import add_statement_options, open_context
from signer_agent.releases.release_argument import add_release_argument
from signer_agent.review.rejection import reject
from signer_agent.signing.text_attachments import read_text

ABOUT: Final = """\
Sign your no. It is final, and takes back a yes of yours. If your role has a
veto, it ends the request: also a break-glass that has its approvals.

  quorumseal reject widget@1.0 --reason 'The migration loses rows.'"""


def add_arguments(parser: ArgumentParser) -> None:
    add_release_argument(parser)
    parser.add_argument("--reason", type=read_text, required=True, metavar="TEXT", help="for all to read")
    add_statement_options(parser)


def run(arguments: Namespace) -> int:
    with open_context(arguments) as context:
        return reject(
            context, context.choose(arguments.release, arguments.request), arguments.reason, yes=arguments.yes
        )
