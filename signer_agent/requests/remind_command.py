# SPDX-License-Identifier: Apache-2.0
"""Implements ``quorumseal remind``, which reminds approvers of an open request."""

from argparse import ArgumentParser
from typing import Final

from quorumseal.statements.notes import Reminder
from signer_agent.releases.command_context import StatementOptions, add_statement_options, open_context
from signer_agent.releases.release_argument import add_release_argument, describe_request
from signer_agent.signing.statements import now, sign_and_send

ABOUT: Final = """\
Remind the approvers who have not responded. The reminder always appears in the
release's timeline. Approvers also receive a message if notifications are
configured on the coordinator.

  quorumseal remind widget@1.0"""


class Options(StatementOptions):
    """The options of ``quorumseal remind``."""


def add_arguments(parser: ArgumentParser) -> None:
    add_release_argument(parser)
    add_statement_options(parser)


def run(options: Options) -> int:
    with open_context(options) as context:
        ceremony = context.choose_group(options.release, options.request)[-1]
        context.check_open(ceremony)
        # A reminder has no content that the signer would need to review, so there is no confirmation prompt.
        sign_and_send(
            context.agent, Reminder(signer=context.name, signed_at=now(), request=ceremony.request.digest)
        )
        return context.finish(
            options.release, f"You signed a reminder about {describe_request(ceremony.request)}."
        )
