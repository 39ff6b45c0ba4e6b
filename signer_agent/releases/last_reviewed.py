# SPDX-License-Identifier: Apache-2.0
"""Which request a signer was last shown for a release.

Between ``review`` and ``approve --yes``, that one may end, and another may open under the same name.
"""

from contextlib import suppress
from pathlib import Path

from quorumseal.errors import UserFacingError
from quorumseal.kernel.statements import Request
from signer_agent.releases.command_context import CommandContext
from signer_agent.releases.release_argument import ReleaseId


def remember_shown(context: CommandContext, request: Request) -> None:
    file = _file_of(context, request)
    try:
        file.parent.mkdir(exist_ok=True)
        file.write_bytes(request.digest.encode())
    except OSError as error:
        reason = f"Your home cannot be written: {error.strerror}"
        raise UserFacingError("usage.home", reason, "Make room there, and run it again.") from None


def forget_shown(context: CommandContext, request: Request) -> None:
    """Whoever has decided has no yes in mind any more."""
    with suppress(OSError):
        _file_of(context, request).unlink()


def check_is_last_shown(context: CommandContext, request: Request) -> None:
    with suppress(OSError):  # nothing was shown
        if _file_of(context, request).read_bytes() != request.digest.encode():
            release = ReleaseId.of(request)
            reason = f"Nothing was signed: the open request for {release} is not the one that you reviewed"
            command = context.command(f"review {release.word}")
            raise UserFacingError("review.other", reason, "Look at this one first:", command=command)


def _file_of(context: CommandContext, request: Request) -> Path:
    return context.agent.home.directory / "reviewed" / ReleaseId.of(request).word
