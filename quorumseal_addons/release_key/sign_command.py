# SPDX-License-Identifier: Apache-2.0
"""``quorumseal release-key sign``."""

import sys
from argparse import ArgumentParser
from collections.abc import Callable, Iterator
from contextlib import contextmanager, suppress
from datetime import UTC, datetime
from functools import partial
from pathlib import Path
from typing import Final

from quorumseal.cli.options import CommandOptions
from quorumseal.errors import ExitCode, QuorumsealError, UserFacingError
from quorumseal.kernel.documents import MAX_DOCUMENT_BYTES, Document, read_file, write_file
from quorumseal.keys.sources import resolve_source, unlock_key
from quorumseal.proofs.signatures.keys import PrivateKey
from quorumseal.record.severity import Severity
from quorumseal.rules.images import images_in
from quorumseal.terminal.screen import Screen
from quorumseal.terminal.untrusted_text import as_name
from quorumseal_addons.release_key.platform_signing.signing import sign_copies
from quorumseal_addons.release_key.policy_updates import sign_receipt
from quorumseal_addons.release_key.signing_host import KEY_NAME, POLICY_NOT_RECEIVED, adopt_policy, answer
from quorumseal_addons.release_key.signing_protocol import PolicyUpdate, PolicyUpdateAnswer, SignRequest

ABOUT: Final = """\
Sign a release with the release key, if its whole quorum has approved it and
it still stands. This needs no network.

The coordinator runs this, with a bundle and a status file on standard input.
Neither is believed: both are verified by the root that the directory pins. The
coordinator also sends each new policy in this way.

With --script, your script signs each approved file or image, as with jsign or
rpmsign. The caller cannot introduce a new root or policy. Standard input and
output are then tar archives:

  tar -c widget@1.0.quorumseal.json status.json -C dist . |
    quorumseal release-key sign DIR --script ./sign | tar -x -C signed"""

_WORDS: Final = {
    "root.not_pinned": "it is of another organisation",
    "policy.too_old": "this machine has seen a newer policy",
    POLICY_NOT_RECEIVED: "status.json names a policy that the coordinator has not sent to this machine",
    "status.stale": "no witness has vouched for the log in the last two hours, by this machine's clock",
    "clock.behind": "this machine's clock is behind",
    "release.revoked": "it is revoked",
    "release.held": "it is on hold",
    "release.revoked_key": "it rests on a revoked key",
    "release.provisional": "it is a break-glass",
    "quorum.short": "an approval is missing",
    "sign.image": "the address of an image is unfit for a script",
    "request.name_character": "a file's name could be read as a command",
    "format.unknown": "a bundle and then a status file must come first",
}


class ReleaseKeyOptions:
    """The options that ``add_key_options`` adds."""

    key: str | None
    passphrase_file: Path | None


class Options(CommandOptions, ReleaseKeyOptions):
    """The options of ``quorumseal release-key sign``."""

    directory: Path
    script: Path | None


def add_arguments(parser: ArgumentParser) -> None:
    parser.add_argument(
        "directory", type=Path, metavar="DIR", help="the directory that release-key create has made"
    )
    parser.add_argument("--script", type=Path, metavar="SCRIPT", help="it signs one file or image at a time")
    add_key_options(parser)


def add_key_options(parser: ArgumentParser) -> None:
    parser.add_argument(
        "--key",
        metavar="SOURCE",
        help="a file, a token's fingerprint, or ADDRESS#PEM in a key service (default: in DIR)",
    )
    parser.add_argument(
        "--passphrase-file", type=Path, metavar="FILE", help="it has the key file's passphrase"
    )


def key_source(directory: Path, named: str | None) -> str:
    return resolve_source(named or str(directory / KEY_NAME), Path())


def run(options: Options) -> int:
    unlock = partial(unlock_key, key_source(options.directory, options.key), options.passphrase_file)
    if options.script is None:
        sys.stdout.write(write_file(_answer_coordinator(options.directory, unlock)).decode() + "\n")
        return ExitCode.DONE
    key = unlock()
    with _explaining("If the release stands, fetch it again: send its bundle, status.json, and the files."):
        _sign_by(options.script, options.directory, key)
    return ExitCode.DONE


def _answer_coordinator(directory: Path, unlock: Callable[[], PrivateKey]) -> Document:
    message = _read_message()
    if isinstance(message, PolicyUpdate):
        # The policy is stored first, so that it takes effect even while the key's token is unplugged.
        with _explaining("Audit the log: the coordinator's policy must follow from this machine's."):
            policy = adopt_policy(message.signed, directory)
        return PolicyUpdateAnswer(receipt=sign_receipt(policy.digest, unlock()))
    key = unlock()
    if message is None:
        reason = "The release key is ready, but standard input has no question of a coordinator"
        next_step = "Name this command under [release_key] in coordinator.toml."
        raise UserFacingError("usage.question", reason, next_step)
    with _explaining("If the release stands, compare the clocks, and audit the log."):
        return answer(message, directory, key, at=datetime.now(UTC))


@contextmanager
def _explaining(next_step: str) -> Iterator[None]:
    """Turn a verifier's error into a message for the caller."""
    try:
        yield
    except UserFacingError:
        raise
    except QuorumsealError as error:
        reason = f"Nothing was signed: {_WORDS.get(error.code, 'what was sent does not verify')}"
        if error.code == POLICY_NOT_RECEIVED:
            next_step = "Ask the coordinator's operator to run quorumseal doctor, and then try again."
        raise UserFacingError(error.code, reason, next_step) from None


def _sign_by(script: Path, directory: Path, key: PrivateKey) -> None:
    if sys.stdin.isatty() or sys.stdout.isatty():
        reason = "With --script, standard input and output are tar archives"
        raise UserFacingError("usage.arguments", reason, "quorumseal release-key sign --help has an example.")
    request, shipped = sign_copies(
        sys.stdin.buffer, sys.stdout.buffer, directory, key, script, lambda: datetime.now(UTC)
    )
    screen, approved = Screen(sys.stderr), set(request.artifacts)
    screen.say(Severity.FACT, f"{request.product} {request.version} has its quorum, and the script has run")
    before = {subject.name: "changed" for subject in request.artifacts}
    screen.facts(
        ("unchanged" if subject in approved else before.get(subject.name, "made"), as_name(subject.name))
        for subject in shipped
    )
    screen.facts(("image", image.pinned) for image in images_in(request.artifacts))


def _read_message() -> SignRequest | PolicyUpdate | None:
    """The clock is read afterwards: a caller could send slowly, until after a revocation."""
    data = b"" if sys.stdin.isatty() else sys.stdin.buffer.read(MAX_DOCUMENT_BYTES + 1)
    with suppress(QuorumsealError):
        return read_file(data, SignRequest)
    with suppress(QuorumsealError):
        return read_file(data, PolicyUpdate)
    return None
