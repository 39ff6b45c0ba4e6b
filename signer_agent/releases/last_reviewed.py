# SPDX-License-Identifier: Apache-2.0
"""Remembers what a signer last reviewed for each release, to prevent a bait-and-switch attack.

After a review, a requester or a policy change could replace the request with a different one for the same
version. The signer would then approve something that they have never seen, because a prompt shows only names
and no contents. The *request* is remembered until the signer decides, so that ``approve --yes`` signs no
other. Every set of *files* that the signer has seen is remembered until they confirm one at a prompt. If a
review or a rejection replaced that record, an attacker could erase it by showing a decoy.

This module's tests are in ``tests/signer_agent/releases/test_swapped_files.py``.
"""

from contextlib import suppress
from pathlib import Path
from typing import Final

from quorumseal.errors import UserFacingError
from quorumseal.kernel.statements import Request
from quorumseal.proofs.strict_json.parser_and_writer import canonical_json
from quorumseal.proofs.strict_json.values import digest_of
from quorumseal.record.severity import Severity
from quorumseal.system.files import is_present, on_os_error, replace_file
from signer_agent.releases.command_context import CommandContext
from signer_agent.releases.release_argument import ReleaseId

_FILES: Final = "reviewed-files"


def remember_reviewed(context: CommandContext, request: Request) -> None:
    """Record in the agent home directory that this request is the last one reviewed for its release."""
    _write(_file_of(context, ReleaseId.of(request)), request.digest)


def note_files(context: CommandContext, request: Request, *, is_read: bool) -> None:
    """Warn if the signer has seen other files for a release, and remember these if a person is reading."""
    seen = _read_seen(context, request)
    current = digest_files(request)
    release = ReleaseId.of(request)

    if has_seen_other_files(context, request):
        change = "" if seen[-1] == current else ", and they have changed since you last looked"
        text = f"You have seen other files for {release}{change}. Make sure that you have reviewed these."
        context.screen.say(Severity.WARNING, text)

    if is_read and request.action.releases:
        others = [digest for digest in seen if digest != current]
        _write(_file_of(context, release, _FILES), "\n".join([*others, current]))


def confirm_files(context: CommandContext, request: Request) -> None:
    """Forget all other files for a release, after the signer has approved these at a prompt."""
    if request.action.releases:
        _write(_file_of(context, ReleaseId.of(request), _FILES), digest_files(request))


def has_seen_other_files(context: CommandContext, request: Request) -> bool:
    """Return whether the signer has seen a request for the same version with different files."""
    if not request.action.releases:
        return False

    others = set(_read_seen(context, request)) - {digest_files(request)}
    return bool(others)


def digest_files(request: Request) -> str:
    """Return a digest of the names, hashes, and locations of a request's artifacts."""
    return digest_of(b"".join(sorted(canonical_json(artifact.to_json()) for artifact in request.artifacts)))


def _read_seen(context: CommandContext, request: Request) -> list[str]:
    file = _file_of(context, ReleaseId.of(request), _FILES)
    return file.read_text().split() if is_present(file) else []


def _write(file: Path, text: str) -> None:
    problem = "Cannot write to the agent home directory"
    with on_os_error(problem, "Check its permissions and free disk space.", code="usage.home"):
        file.parent.mkdir(exist_ok=True)
    replace_file(str(file), text.encode())


def forget_reviewed(context: CommandContext, release: ReleaseId) -> None:
    """Forget the last reviewed request for a release, after the signer has approved or rejected it."""
    with suppress(OSError):
        _file_of(context, release).unlink()


def check_is_last_reviewed(context: CommandContext, request: Request) -> None:
    """Raise an error if the signer last reviewed a different request for the same release."""
    release = ReleaseId.of(request)
    with suppress(OSError):  # The file does not exist if the signer has not reviewed any request.
        reviewed_digest = _file_of(context, release).read_bytes()
        if reviewed_digest != request.digest.encode():
            reason = f"Nothing was signed, because the open request for {release} is not the one you reviewed"
            command = context.command(f"review {release.argument}")
            raise UserFacingError("review.other", reason, "Review the new request first:", command=command)


def _file_of(context: CommandContext, release: ReleaseId, directory: str = "reviewed") -> Path:
    return context.agent.home.directory / directory / release.argument
