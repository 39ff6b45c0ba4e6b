# SPDX-License-Identifier: Apache-2.0
"""Remembers which request a signer last reviewed for each release, to prevent a bait-and-switch attack.

Between ``review`` and ``approve --yes``, a requester could cancel the reviewed request and open a different
one for the same version. The signer would then approve a request that they have never seen.
"""

from contextlib import suppress
from pathlib import Path

from quorumseal.errors import UserFacingError
from quorumseal.kernel.statements import Request
from quorumseal.system.files import on_os_error
from signer_agent.releases.command_context import CommandContext
from signer_agent.releases.release_argument import ReleaseId


def remember_reviewed(context: CommandContext, request: Request) -> None:
    """Record in the agent home directory that this request is the last one reviewed for its release."""
    file = _file_of(context, request)
    problem = "Cannot write to the agent home directory"
    with on_os_error(problem, "Check its permissions and free disk space.", code="usage.home"):
        file.parent.mkdir(exist_ok=True)
        file.write_bytes(request.digest.encode())


def forget_reviewed(context: CommandContext, request: Request) -> None:
    """Forget the last reviewed request for a release, after the signer has approved or rejected it."""
    with suppress(OSError):
        _file_of(context, request).unlink()


def check_is_last_reviewed(context: CommandContext, request: Request) -> None:
    """Raise an error if the signer last reviewed a different request for the same release."""
    with suppress(OSError):  # The file does not exist if the signer has not reviewed any request.
        if _file_of(context, request).read_bytes() != request.digest.encode():
            release = ReleaseId.of(request)
            reason = f"Nothing was signed, because the open request for {release} is not the one you reviewed"
            command = context.command(f"review {release.argument}")
            raise UserFacingError("review.other", reason, "Review the new request first:", command=command)


def _file_of(context: CommandContext, request: Request) -> Path:
    return context.agent.home.directory / "reviewed" / ReleaseId.of(request).argument
