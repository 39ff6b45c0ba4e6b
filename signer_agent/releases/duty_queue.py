# SPDX-License-Identifier: Apache-2.0
"""Takes a signer through several duties in one command, for ``approve`` and ``request`` without a release.

Each duty has its own review and confirmation, and the signing key is unlocked once. A thief could add a
request in the hope of one more "yes", so a queue covers only the requests that existed at its start.

This module's tests are in ``tests/signer_agent/releases/test_queues.py``.
"""

from collections.abc import Callable, Iterable, Mapping, Sequence

from quorumseal.errors import ExitCode, QuorumsealError
from quorumseal.record.severity import Severity
from quorumseal.terminal.duty_text import command_text, purpose_text
from quorumseal.terminal.formatting import names_text
from signer_agent.releases.command_context import CommandContext
from signer_agent.releases.duties import Duty
from signer_agent.releases.release_argument import ReleaseId
from signer_agent.replica.errors import explain, is_transient


def build_queue(duties: Iterable[Duty]) -> dict[ReleaseId, Duty]:
    """Return the first of these duties for each release, in the same order."""
    queue: dict[ReleaseId, Duty] = {}
    for duty in duties:
        queue.setdefault(ReleaseId(duty.record.product, duty.record.version), duty)
    return queue


def run_queue(
    context: CommandContext, queue: Mapping[ReleaseId, Duty], handle: Callable[[ReleaseId], int]
) -> int:
    """Handle each release, skip those that fail or that the signer declines, and return the exit code."""
    if len(queue) == 1:
        (release,) = queue
        return handle(release)

    screen = context.screen
    exit_code: int = ExitCode.DONE
    skipped = []
    for number, release in enumerate(queue, start=1):
        if number > 1:
            screen.line()
            screen.forget_warnings()  # The previous release may have been skipped before its prompt.
            context.agent.newly_signed.clear()
            context.agent.sync()  # A colleague may have objected during the previous review.
        screen.line(f"Release {number} of {len(queue)}: {release}. Canceling at the prompt skips it.")

        try:
            release_exit_code = handle(release)
            exit_code = max(exit_code, release_exit_code)
        except QuorumsealError as error:
            if _affects_every_release(error):
                raise
            screen.say(Severity.FACT, f"Skipped {release}: {explain(error).reason}.")
            skipped.append(release)

    if skipped:
        _draw_skipped(context, queue, skipped)
        return ExitCode.REFUSED
    return exit_code


def _affects_every_release(error: QuorumsealError) -> bool:
    """Return whether an error concerns the connection, the log, the signer's key, or the terminal."""
    return is_transient(error) or error.code.startswith(("log.", "key.", "usage.no_terminal"))


def _draw_skipped(
    context: CommandContext, queue: Mapping[ReleaseId, Duty], skipped: Sequence[ReleaseId]
) -> None:
    screen = context.screen
    screen.line()
    screen.say(Severity.WAITING, f"This command skipped {names_text(map(str, skipped))}.")

    for release in skipped:
        record = context.record(release)
        for step in record.next_steps:
            if step.request == queue[release].step.request and step.is_owed_by(context.name):
                label = f"To return to {release} and {purpose_text(step, record)}:"
                screen.command(label, command_text(step, record) + context.viewer.options)
                return
    screen.command("To see what is left to do:", context.command("list"))
