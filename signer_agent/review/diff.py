# SPDX-License-Identifier: Apache-2.0
"""Shows the diff between the local copies of a release's files and the files of the previous release."""

import json
import os
import sys

from quorumseal.errors import UserFacingError
from quorumseal.terminal.layout import detect_output_style
from signer_agent.inspection.diff_display import DiffParams, render_diff_in_worker, show_in_pager
from signer_agent.releases.command_context import CommandContext
from signer_agent.review.inspection import COPY_FAILED, build_inspection_input, private_directory
from signer_agent.review.review import Review


def show_release_diff(context: CommandContext, review: Review, *, as_json: bool = False) -> object:
    """Display the diff, or with ``as_json``, return the value of ``diff`` for the JSON output."""
    if not review.request.action.releases:
        reason = f"A request to {review.request.action} a release has no diff"
        raise UserFacingError("usage.arguments", reason, "Omit --diff.")
    if review.job_error:  # Drawing a diff would download and parse the previous release.
        raise review.job_error

    stream = sys.stderr if context.as_json else sys.stdout
    style = detect_output_style(stream, os.environ)
    with private_directory() as directory:
        try:
            inputs = build_inspection_input(
                context.agent, review.request, review.files, {}, directory, for_diff=True
            )
        except OSError:
            raise UserFacingError(
                "service.failed", COPY_FAILED, "Check the free disk space, and try again.", cause="diff"
            ) from None

        params = DiffParams(sample=inputs, as_json=as_json, width=style.width, color=style.color)
        drawn = render_diff_in_worker(params)

    if as_json:
        return {"files": json.loads(drawn)}
    show_in_pager(drawn, stream)
    return None
