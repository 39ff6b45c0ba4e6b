# SPDX-License-Identifier: Apache-2.0
"""``quorumseal break-glass``."""

from argparse import ArgumentParser
from typing import Final

from quorumseal.kernel.policy import Action
from signer_agent.releases.release_argument import add_release_argument
from signer_agent.requests.request_command import ReleaseRequestOptions, add_release_options, request_release
from signer_agent.requests.submission import add_request_options

ABOUT: Final = """\
Release with fewer people, for a limited time. Others can veto it for some
minutes. Afterwards: report, and have it ratified with start.

  quorumseal break-glass widget@1.0.1 widget.tar.gz --reason 'Logins fail.'"""


class Options(ReleaseRequestOptions):
    """The options of ``quorumseal break-glass``."""


def add_arguments(parser: ArgumentParser) -> None:
    add_release_argument(parser)
    add_release_options(parser)
    add_request_options(parser, why="why it cannot wait", needs_why=True)


def run(options: Options) -> int:
    return request_release(options, Action.BREAK_GLASS)
