# SPDX-License-Identifier: Apache-2.0
"""Implements ``quorumseal release-key sign``, which runs on the computer that holds the release key."""

import sys
from argparse import ArgumentParser
from collections.abc import Callable, Iterator
from contextlib import contextmanager, suppress
from datetime import UTC, datetime
from functools import partial
from pathlib import Path
from typing import Final

from quorumseal.cli.options import CommandOptions, read_rfc3339_time
from quorumseal.errors import ExitCode, QuorumsealError, UserFacingError
from quorumseal.kernel.documents import MAX_DOCUMENT_BYTES, Document, read_file, write_file
from quorumseal.keys.key_loader import resolve_source, unlock_key
from quorumseal.proofs.signatures.keys import PrivateKey
from quorumseal.record.severity import Severity
from quorumseal.release_key.policy_receipts import sign_receipt
from quorumseal.release_key.signing_protocol import PolicyUpdate, PolicyUpdateAnswer, SignRequest
from quorumseal.system.settings import check_owner
from quorumseal.terminal.screen import Screen
from quorumseal.terminal.untrusted_text import quote_untrusted_name
from signer_agent.release_key.platform_signing.signing import sign_platform_files
from signer_agent.release_key.signing_host import (
    KEY_NAME,
    POLICY_NOT_RECEIVED,
    STATE_FILE_NAME,
    adopt_policy,
    handle_sign_request,
)

ABOUT: Final = """\
Sign a release with the release key if the release has all required approvals
and is still valid. This command does not need network access.

The coordinator runs this command with a bundle and a status file on standard
input. Both are verified against the root of trust that is pinned in DIR. The
coordinator also uses this command to send each new policy.

With --script, your script adds a platform signature to each approved file or
image, for example with jsign or rpmsign. In this mode, the caller cannot
introduce a new root of trust or policy, and releases that were requested
before --since are refused. Standard input and output are tar archives:

  COPYFILE_DISABLE=1 tar -cf - widget@1.0.quorumseal.json status.json \\
    -C dist . | quorumseal release-key sign DIR --script ./sign \\
    --since 2027-01-04T09:00:00Z | tar -xf - -C signed"""

_ERROR_REASONS: Final = {
    "root.not_pinned": "the release belongs to a different organization",
    "release.not_post_quantum": "the signing host's trust file requires a post-quantum proof",
    "policy.too_old": "the signing host has already seen a newer policy",
    POLICY_NOT_RECEIVED: "status.json names a policy that the coordinator has not sent to the signing host",
    "status.stale": "no witness has cosigned the log in the last two hours, by the signing host's clock",
    "clock.behind": "the signing host's clock is behind",
    "release.revoked": "the release has been revoked",
    "release.held": "the release is on hold",
    "release.revoked_key": "the release depends on a revoked key",
    "release.provisional": "the release has only an emergency (break-glass) approval",
    "release_key.outdated too_old": "the release was requested before platform signing was set up (--since)",
    "quorum.short": "a required approval is missing",
    "sign.input image": "an image reference contains characters that are unsafe to pass to a script",
    "request.file_name character": "a file name contains characters that could be interpreted as a command",
    "format.unknown": "the input must start with a bundle, followed by a status file",
}


class ReleaseKeyOptions:
    """The options that ``add_key_options`` adds."""

    key: str | None
    passphrase_file: Path | None


class Options(CommandOptions, ReleaseKeyOptions):
    """The options of ``quorumseal release-key sign``."""

    directory: Path
    script: Path | None
    since: datetime | None


def add_arguments(parser: ArgumentParser) -> None:
    add = parser.add_argument
    add("directory", type=Path, metavar="DIR", help="the directory that release-key create set up")
    add("--script", type=Path, metavar="SCRIPT", help="a script that signs one file or image per run")
    add("--since", type=read_rfc3339_time, metavar="TIME", help="when SCRIPT was set up (required with it)")
    add_key_options(parser)


def add_key_options(parser: ArgumentParser) -> None:
    """Add the options that locate and unlock the release key."""
    parser.add_argument(
        "--key",
        metavar="SOURCE",
        help="a key file, a token's fingerprint, or ADDRESS#PEM for a KMS key (default: the key in DIR)",
    )
    parser.add_argument(
        "--passphrase-file", type=Path, metavar="FILE", help="a file that contains the key's passphrase"
    )


def key_source(directory: Path, named: str | None) -> str:
    """Return the key source that ``--key`` specifies, or else the default key file in ``directory``."""
    return resolve_source(named or str(directory / KEY_NAME), Path())


def run(options: Options) -> int:
    check_owner(options.directory / STATE_FILE_NAME)
    unlock = partial(unlock_key, key_source(options.directory, options.key), options.passphrase_file)

    if options.script is None:
        answer = _answer_coordinator(options.directory, unlock)
        sys.stdout.write(write_file(answer).decode() + "\n")
        return ExitCode.DONE

    if options.since is None:
        reason = "--script requires --since, so that releases from before the script existed are not signed"
        next_step = f"Add the time when you set up the script, such as --since {datetime.now(UTC):%FT%TZ}."
        raise UserFacingError("usage.arguments", reason, next_step)

    key = unlock()
    with _explaining("If the release is valid, fetch it again, and send its bundle, status.json, and files."):
        _sign_with_script(options.script, options.since, options.directory, key)
    return ExitCode.DONE


def _answer_coordinator(directory: Path, unlock: Callable[[], PrivateKey]) -> Document:
    message = _read_message()
    if isinstance(message, PolicyUpdate):
        # The policy is stored first, so that it takes effect even while the key's token is unplugged.
        with _explaining("Audit the log. The coordinator's policy must descend from the signing host's."):
            policy = adopt_policy(message.signed, directory)
        receipt = sign_receipt(policy.digest, unlock())
        return PolicyUpdateAnswer(receipt=receipt)

    key = unlock()
    if message is None:
        reason = "The release key is ready, but standard input does not contain a request from a coordinator"
        next_step = "Add this command under [release_key] in coordinator.toml."
        raise UserFacingError("usage.settings", reason, next_step, cause="signing_command")

    with _explaining("If the release is valid, compare the clocks of both computers, and audit the log."):
        return handle_sign_request(message, directory, key, at=datetime.now(UTC))


@contextmanager
def _explaining(next_step: str) -> Iterator[None]:
    """Convert a verification error into a ``UserFacingError`` that suggests ``next_step``."""
    try:
        yield
    except UserFacingError:
        raise
    except QuorumsealError as error:
        problem = _ERROR_REASONS.get(error.code_and_cause, "the input failed verification")
        if error.code == POLICY_NOT_RECEIVED:
            next_step = 'Ask the coordinator\'s operator to run "quorumseal doctor", and then try again.'
        if error.code == "release_key.outdated":
            next_step = "Release the same files again as a new version."
        raise UserFacingError(
            error.code, f"Nothing was signed: {problem}", next_step, cause=error.cause
        ) from None


def _sign_with_script(script: Path, since: datetime, directory: Path, key: PrivateKey) -> None:
    if sys.stdin.isatty() or sys.stdout.isatty():
        reason = "With --script, standard input and standard output must be tar archives, not a terminal"
        next_step = 'For an example, run "quorumseal release-key sign --help".'
        raise UserFacingError("usage.arguments", reason, next_step)

    request, shipped, images = sign_platform_files(
        sys.stdin.buffer, sys.stdout.buffer, directory, key, script, lambda: datetime.now(UTC), since=since
    )

    approved = set(request.artifacts)
    approved_names = {subject.name for subject in approved}
    changes = []
    for subject in shipped:
        if subject in approved:
            change = "unchanged"
        elif subject.name in approved_names:
            change = "changed"
        else:
            change = "new"
        changes.append((change, quote_untrusted_name(subject.name)))

    screen = Screen(sys.stderr)
    screen.say(Severity.FACT, f"Verified {request.product} {request.version}, and ran the signing script.")
    screen.facts(changes)
    screen.facts(("image", image) for image in images)


def _read_message() -> SignRequest | PolicyUpdate | None:
    """Read the coordinator's message from standard input, or return None if there is no valid message.

    The caller must read the clock after this function returns. If the clock were read first, an attacker
    could send the message slowly, and have it verified as of a time before a revocation.
    """
    data = b"" if sys.stdin.isatty() else sys.stdin.buffer.read(MAX_DOCUMENT_BYTES + 1)
    with suppress(QuorumsealError):
        return read_file(data, SignRequest)
    with suppress(QuorumsealError):
        return read_file(data, PolicyUpdate)
    return None
