# SPDX-License-Identifier: Apache-2.0
"""``quorumseal remind``."""

from argparse import ArgumentParser
from typing import Final

from quorumseal.rules.notes import Reminder
from signer_agent.releases.command_context import StatementOptions, add_statement_options, open_context
from signer_agent.releases.release_argument import add_release_argument, subject_words
from signer_agent.signing.statements import now, sign_and_send

ABOUT: Final = """\
Remind those who have not decided. The reminder stands in the release's record;
whether it also reaches them as a message is up to the coordinator's add-ons.

  quorumseal remind widget@1.0"""


class Options(StatementOptions):
    """The options of ``quorumseal remind``."""


def add_arguments(parser: ArgumentParser) -> None:
    add_release_argument(parser)
    add_statement_options(parser)


def run(options: Options) -> int:
    with open_context(options) as context:
        ceremony_state = context.choose(options.release, options.request, prefer_own=True)
        context.check_open(ceremony_state)
        # It says nothing but "please decide", so there is nothing to show first.
        sign_and_send(
            context.agent,
            Reminder(signer=context.name, signed_at=now(), request=ceremony_state.request.digest),
        )
        return context.finish(
            options.release, f"You signed a reminder of {subject_words(ceremony_state.request)}."
        )
