# SPDX-License-Identifier: Apache-2.0
"""Has a requester accept the warnings about a broken build, even if they do not approve their own request.

Other warnings are for approvers to judge. These cannot wait for them, because the request uploads the files,
which may contain a secret, and because only the requester can build them again.
"""

from quorumseal.errors import UserFacingError
from quorumseal.kernel.statements import Request
from quorumseal.record.finding_types import BROKEN_BUILD_WARNINGS
from quorumseal.replay.ceremony_state import EndReason
from signer_agent.releases.command_context import CommandContext
from signer_agent.review.approval import ApprovalOptions
from signer_agent.review.review import Review


def check_build_accepted(context: CommandContext, review: Review, options: ApprovalOptions) -> None:
    """Refuse ``--yes`` for new files that seem broken, or else keep their warnings in view at the prompt."""
    codes = {finding.code for finding in review.warnings if finding.code in BROKEN_BUILD_WARNINGS}
    unaccepted = sorted(codes - options.accepted_warnings)
    if not unaccepted or list_earlier_requesters(context, review.request):
        return

    if not options.yes:
        context.screen.question(["This build may be broken. Continue only if these are the right files."])
        return

    raise UserFacingError(
        "review.warnings",
        "Nothing was signed or uploaded, because the build may be broken, and --yes does not accept warnings",
        "Correct the mistake. To request these files anyway, run the same command again with:",
        command=f"--accept-warnings {','.join(unaccepted)}",
    )


def list_earlier_requesters(context: CommandContext, request: Request) -> set[str]:
    """Return who has requested the same files for this version, unless that request was stopped."""
    requesters = set()
    for ceremony in context.agent.ceremonies(request.product, request.version):
        earlier = ceremony.request
        was_stopped = ceremony.ending in (EndReason.CANCELED, EndReason.REJECTED)
        if earlier.action.releases and set(earlier.artifacts) == set(request.artifacts) and not was_stopped:
            requesters.add(earlier.signer)
    return requesters
