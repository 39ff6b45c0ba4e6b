# SPDX-License-Identifier: Apache-2.0
"""Implements ``quorumseal extend``, which moves the deadline of an open request."""

from argparse import ArgumentParser
from datetime import timedelta
from typing import Final

from quorumseal.cli.prompts import confirm
from quorumseal.errors import UserFacingError
from quorumseal.kernel.policy import Action
from quorumseal.record.severity import Severity
from quorumseal.statements.notes import Extension
from quorumseal.statements.policy_settings import require_settings
from quorumseal.terminal.times import time_text
from signer_agent.releases.command_context import (
    StatementOptions,
    add_duration_option,
    add_statement_options,
    open_context,
)
from signer_agent.releases.release_argument import add_release_argument
from signer_agent.replica.descriptions import describe_request
from signer_agent.signing.statements import check_draft, now, sign_and_send

ABOUT: Final = """\
Extend the deadline of an open request that you made or can approve. The time
is added to the current deadline. A ratification cannot be extended past the
time at which its break-glass release expires.

  quorumseal extend widget@1.0
  quorumseal extend widget@1.0 --deadline 2d"""


class Options(StatementOptions):
    """The options of ``quorumseal extend``."""

    deadline: timedelta | None


def add_arguments(parser: ArgumentParser) -> None:
    add_release_argument(parser)
    add_duration_option(parser, "--deadline", "add this much time instead of the policy's deadline")
    add_statement_options(parser)


def run(options: Options) -> int:
    with open_context(options) as context:
        ceremony = context.choose_group(options.release, options.request)[0]
        context.check_open(ceremony)

        settings = require_settings(context.agent.state.policy)
        added = settings.deadline if options.deadline is None else options.deadline
        deadline = ceremony.deadline + added
        ratify_by = context.record(options.release).verdict.ratify_by
        if options.deadline is None:
            # Only the default is shortened to fit. A duration that the user chose is never changed.
            for limit in (ceremony.request.expires, ratify_by):
                if limit and limit > ceremony.deadline:
                    deadline = min(deadline, limit)

        draft = Extension(
            signer=context.name, signed_at=now(), request=ceremony.request.digest, deadline=deadline
        )
        if ratify_by and ratify_by < deadline and ceremony.request.action is Action.RELEASE:
            reason = (
                f"The ratification is due by {time_text(ratify_by)}, when the break-glass release expires"
            )
            next_step = "An extension cannot postpone that. To see who has not approved yet, run:"
            command = context.command(f"show {options.release.argument}")
            raise UserFacingError("request.deadline", reason, next_step, cause="extension", command=command)
        check_draft(context.agent, draft)

        subject = describe_request(ceremony.request)
        later = time_text(deadline)
        context.screen.say(Severity.WAITING, f"The deadline for {subject} is {time_text(ceremony.deadline)}.")
        context.screen.line(f"Extend the deadline to {later}?")
        confirm(yes=options.yes)

        sign_and_send(context.agent, draft)
        return context.finish(options.release, f"You extended the deadline to {later}.")
