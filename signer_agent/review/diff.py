# SPDX-License-Identifier: Apache-2.0
"""Lets a signer read the change: the release's files on this machine, beside those of the release before."""

import os
import sys

from quorumseal.addon_api.diffs import DiffFormat, DiffParams, ask_for_diff, show_diff
from quorumseal.errors import UserFacingError
from quorumseal.terminal.layout import look_of
from signer_agent.releases.command_context import CommandContext
from signer_agent.review.inspection import NO_COPY, gather_sample
from signer_agent.review.review import Review, private_directory


def show_change(
    context: CommandContext,
    review: Review,
    *,
    as_page: bool = False,
    as_json: bool = False,
    source: str | None = None,
) -> object:
    """Return what the command's JSON says of it."""
    if not review.request.action.releases:
        reason = f"A request to {review.request.action} has no change to read"
        raise UserFacingError("usage.arguments", reason, "Review it without that option.")
    if review.job_error:  # Drawing a diff would download and parse the previous release.
        raise review.job_error
    stream = sys.stderr if context.as_json else sys.stdout
    style, form = look_of(stream, os.environ), DiffFormat.asked(as_page=as_page, as_json=as_json)
    with private_directory() as directory:
        try:
            inputs = gather_sample(
                context.agent, review.request, review.files, {}, directory, for_reading=True
            )
        except OSError:
            raise UserFacingError("review.diff", NO_COPY, "Try again.") from None
        drawn = ask_for_diff(
            DiffParams(sample=inputs, form=form, width=style.width, color=style.color, source=source)
        )
    return show_diff(drawn, form, stream)
