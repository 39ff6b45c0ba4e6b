# SPDX-License-Identifier: Apache-2.0
"""Implements ``quorumseal break-glass``, which requests a temporary emergency release."""

from argparse import ArgumentParser
from typing import Final

from quorumseal.kernel.policy import Action
from signer_agent.releases.release_argument import add_release_argument
from signer_agent.requests.release_request import ReleaseRequestOptions, add_release_options, request_release
from signer_agent.requests.submission import add_request_options

ABOUT: Final = """\
Request a temporary emergency release under the policy's break-glass rule,
which usually requires fewer approvals. Other signers can veto the release
during a short veto window. Afterward, submit an incident report with
"quorumseal report", and request the regular approvals with "quorumseal
request" before the release expires.

  quorumseal break-glass widget@1.0.1 widget.tar.gz --reason 'Logins fail.'"""


class Options(ReleaseRequestOptions):
    """The options of ``quorumseal break-glass``."""


def add_arguments(parser: ArgumentParser) -> None:
    add_release_argument(parser)
    add_release_options(parser)
    add_request_options(parser, reason_help="why the release cannot wait", requires_reason=True)


def run(options: Options) -> int:
    return request_release(options, Action.BREAK_GLASS)
