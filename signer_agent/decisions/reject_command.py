# SPDX-License-Identifier: Apache-2.0
"""``quorumseal reject``."""

from argparse import ArgumentParser
from typing import Final

from signer_agent.releases.command_context import StatementOptions, add_statement_options, open_context
from signer_agent.releases.release_argument import add_release_argument
from signer_agent.review.rejection import reject
from signer_agent.signing.text_attachments import read_text

ABOUT: Final = """\
Sign your no. It is final, and takes back a yes of yours. If your role has a
veto, it ends the request: also a break-glass that has its approvals.

  quorumseal reject widget@1.0 --reason 'The migration loses rows.'"""


class Options(StatementOptions):
    """The options of ``quorumseal reject``."""

    reason: str


def add_arguments(parser: ArgumentParser) -> None:
    add_release_argument(parser)
    parser.add_argument("--reason", type=read_text, required=True, metavar="TEXT", help="for all to read")
    add_statement_options(parser)


def run(options: Options) -> int:
    with open_context(options) as context:
        return reject(
            context, context.choose(options.release, options.request), options.reason, yes=options.yes
        )
