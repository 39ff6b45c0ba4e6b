# SPDX-License-Identifier: Apache-2.0
"""Which request a signer was last shown for a release.

Between ``review`` and ``approve --yes``, that one may end, and another may open under the same name.
"""

from contextlib import suppress
from pathlib import Path

from quorumseal.cli.refusals import ExplainedError
from quorumseal.kernel.statements import Request
from signer_agent.releases.desk import Desk
from signer_agent.releases.release_argument import Release


def remember_shown(desk: Desk, request: Request) -> None:
    file = _file_of(desk, request)
    try:
        file.parent.mkdir(exist_ok=True)
        file.write_bytes(request.digest.encode())
    except OSError as error:
        reason = f"Your home cannot be written: {error.strerror}"
        raise ExplainedError("usage.home", reason, "Make room there, and run it again.") from None


def forget_shown(desk: Desk, request: Request) -> None:
    """Whoever has decided has no yes in mind any more."""
    with suppress(OSError):
        _file_of(desk, request).unlink()


def check_is_last_shown(desk: Desk, request: Request) -> None:
    with suppress(OSError):  # nothing was shown
        if _file_of(desk, request).read_bytes() != request.digest.encode():
            release = Release.of(request)
            reason = f"Nothing was signed: the open request for {release} is not the one that you reviewed"
            command = desk.command(f"review {release.word}")
            raise ExplainedError("review.other", reason, "Look at this one first:", command=command)


def _file_of(desk: Desk, request: Request) -> Path:
    return desk.agent.home.folder / "reviewed" / Release.of(request).word
