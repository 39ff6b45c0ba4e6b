# SPDX-License-Identifier: Apache-2.0
"""Shows the diff between the local copies of a release's files and the files of the previous release.

This module's main tests are in ``tests/signer_agent/releases/test_own_checks.py`` and
``tests/signer_agent/inspection/test_review.py``.
"""

import os
import sys
from collections.abc import Iterator
from contextlib import contextmanager

from quorumseal.errors import UserFacingError
from quorumseal.frozen import plain
from quorumseal.terminal.layout import OutputStyle, detect_output_style
from signer_agent.inspection.diff.encoding import decode_diff
from signer_agent.inspection.diff.model import ReleaseDiff
from signer_agent.inspection.diff_display import (
    DiffParams,
    diff_failed_error,
    render_diff_in_worker,
    show_in_pager,
)
from signer_agent.inspection.inspector_runner import InspectionInput
from signer_agent.releases.command_context import CommandContext
from signer_agent.review.inspection import COPY_FAILED, build_inspection_input, private_directory
from signer_agent.review.review import Review


def show_release_diff(context: CommandContext, review: Review, *, as_json: bool = False) -> object:
    """Display the diff, or with ``as_json``, return the value of ``diff`` for the JSON output."""
    if as_json:
        diff = read_release_diff(context, review)
        return {"files": plain([*diff.files, *diff.summarized_files])}

    stream = sys.stderr if context.as_json else sys.stdout
    style = detect_output_style(stream, os.environ)
    show_in_pager(_ask_worker(context, review, style, as_json=False), stream)
    return None


def read_release_diff(context: CommandContext, review: Review) -> ReleaseDiff:
    """Return the diff as data. Its structure has been checked, but its text is untrusted."""
    answer = _ask_worker(context, review, OutputStyle(), as_json=True)
    try:
        return decode_diff(answer)
    except ValueError:
        raise diff_failed_error() from None


def _ask_worker(context: CommandContext, review: Review, style: OutputStyle, *, as_json: bool) -> str:
    with copy_both_versions(context, review) as inputs:
        params = DiffParams(sample=inputs, as_json=as_json, width=style.width, color=style.color)
        return render_diff_in_worker(params)


@contextmanager
def copy_both_versions(context: CommandContext, review: Review) -> Iterator[InspectionInput]:
    """Yield temporary, verified copies of the files of a release and of the previous release."""
    if not review.request.action.releases:
        reason = f"A request to {review.request.action} a release has no diff"
        raise UserFacingError("usage.arguments", reason, "Omit --diff, --html, and --save-to.")
    if review.job_error:  # Drawing a diff would download and parse the previous release.
        raise review.job_error

    with private_directory() as directory:
        try:
            inputs = build_inspection_input(
                context.agent, review.request, review.files, {}, directory, for_diff=True
            )
        except OSError:
            raise UserFacingError(
                "service.failed", COPY_FAILED, "Check the free disk space, and try again.", cause="diff"
            ) from None

        yield inputs
