# SPDX-License-Identifier: Apache-2.0
"""The protocol between the coordinator and the signing host, which holds the release key.

The coordinator runs a command that the operator configures under ``[release_key]``, which can use SSH to
reach another computer. The request goes to the command's standard input, and the response comes from its
standard output.
"""

import os
import selectors
import signal
import time
from collections.abc import Sequence
from contextlib import suppress
from pathlib import Path
from subprocess import PIPE, Popen, TimeoutExpired
from tempfile import TemporaryFile
from typing import Final

from quorumseal.errors import QuorumsealError, UserFacingError
from quorumseal.kernel.documents import MAX_DOCUMENT_BYTES, Document, read_file, write_file
from quorumseal.kernel.root_chain import SignedPolicy
from quorumseal.proofs.signatures.dsse import Envelope
from quorumseal.proofs.signatures.encodings import Base64
from quorumseal.proofs.strict_json.objects import Inline
from quorumseal.system.settings import reading_settings
from quorumseal.terminal.untrusted_text import quote_untrusted_text

TABLE: Final = "release_key"
MAX_SECONDS: Final = 30.0
"""The timeout for the command. While the command runs, no signatures of revoked releases are withdrawn."""
_MAX_ERROR_CHARS: Final = 300
_TEST_THE_COMMAND: Final = f"As the coordinator's user, test the command under [{TABLE}] in coordinator.toml."


class SignRequest(Document):
    """A request to sign a release. The signing host derives the messages to sign from the bundle itself."""

    TYPE = "https://quorumseal.dev/release-key-question/v1"

    bundle: Base64
    status: Base64


class SignResponse(Document):
    """The signing host's response to a ``SignRequest``."""

    TYPE = "https://quorumseal.dev/release-key-answer/v1"

    signatures: tuple[Base64, ...]
    """One signature for each message, in the order in which ``messages_of`` returns the messages."""


class PolicyUpdate(Document):
    """A message in which the coordinator sends the active policy to a signing host."""

    TYPE = "https://quorumseal.dev/release-key-policy-update/v1"

    signed: Inline[SignedPolicy]


class PolicyUpdateAnswer(Document):
    """The signing host's response to a ``PolicyUpdate``."""

    TYPE = "https://quorumseal.dev/release-key-policy-update-answer/v1"

    receipt: Envelope


def read_commands(settings_file: Path) -> dict[str, Sequence[str]]:
    """Return the configured signing commands, by product name or under the default name ``command``.

    The settings file is read on every call, so that adding a key does not require a restart.
    """
    with reading_settings(settings_file, TABLE) as fields:
        return {name: tuple(fields.texts(name)) for name in fields.names()}


def read_command(settings_file: Path, product: str) -> Sequence[str]:
    """Return the signing command for a product, or the default command if the product has none."""
    commands = read_commands(settings_file)
    command = commands.get(product) or commands.get("command")
    if command:
        return command

    reason = f"The policy has a release key, but coordinator.toml has no command under [{TABLE}]"
    next_step = 'Add the settings that "quorumseal release-key create" printed to coordinator.toml.'
    raise UserFacingError("usage.settings", reason, next_step)


def request_signatures(command: Sequence[str], request: SignRequest) -> SignResponse:
    """Send a signing request to a signing host, and return the host's unverified response."""
    return _exchange(command, request, SignResponse)


def send_policy(command: Sequence[str], update: PolicyUpdate) -> Envelope:
    """Send a policy to a signing host, and return the host's unverified receipt."""
    return _exchange(command, update, PolicyUpdateAnswer).receipt


def _exchange[T: Document](command: Sequence[str], message: Document, reply: type[T]) -> T:
    try:
        exit_code, stdout, stderr = _run(command, write_file(message))
    except OSError as error:
        raise _failure(f"could not be started: {error.strerror}") from None
    except TimeoutExpired:
        raise _failure(f"did not finish within {MAX_SECONDS:.0f} seconds") from None

    if exit_code != 0:
        words = stderr[: 4 * _MAX_ERROR_CHARS].decode(errors="replace").split()
        error_text = " ".join(words).removeprefix("✗ ")
        if not error_text:
            raise _failure(f"failed with exit code {exit_code}")
        raise _failure(f"reported: {quote_untrusted_text(error_text, limit=_MAX_ERROR_CHARS)}")

    try:
        return read_file(stdout.strip(), reply)
    except QuorumsealError:
        raise invalid_response_error() from None


def invalid_response_error() -> UserFacingError:
    """Return the error for a response that is malformed, too large, or has invalid signatures."""
    reason = "The signing host's response does not contain the release key's signatures for this release"
    next_step = "Install the same version of Quorumseal on the coordinator and on the signing host."
    return UserFacingError("release_key.host", reason, next_step, cause="response")


def _failure(what: str) -> UserFacingError:
    return UserFacingError(
        "release_key.host", f"The release key's signing command {what}", _TEST_THE_COMMAND, cause="command"
    )


def _run(command: Sequence[str], request: bytes) -> tuple[int, bytes, bytes]:
    """Run a command, and return its exit code, standard output, and standard error.

    The command's whole process group is killed if the command times out or writes too much output.
    """
    with TemporaryFile() as input_file:
        input_file.write(request)
        input_file.seek(0)

        with Popen(command, stdin=input_file, stdout=PIPE, stderr=PIPE, start_new_session=True) as process:  # noqa: S603 - The operator configures this command.
            try:
                return _read_output(process, until=time.monotonic() + MAX_SECONDS)
            finally:
                if process.returncode is None:
                    # macOS raises PermissionError if only zombie processes are left in the group.
                    with suppress(ProcessLookupError, PermissionError):
                        os.killpg(process.pid, signal.SIGKILL)


def _read_output(process: Popen[bytes], *, until: float) -> tuple[int, bytes, bytes]:
    stdout = bytearray()
    stderr = bytearray()
    with selectors.DefaultSelector() as pipes:
        pipes.register(process.stdout or -1, selectors.EVENT_READ, stdout)
        pipes.register(process.stderr or -1, selectors.EVENT_READ, stderr)

        while pipes.get_map():
            if time.monotonic() > until:
                raise TimeoutExpired(process.args, MAX_SECONDS)
            for ready, _ in pipes.select(until - time.monotonic()):
                buffer = ready.data
                chunk = os.read(ready.fd, 1 << 16)
                buffer.extend(chunk)
                if len(buffer) > MAX_DOCUMENT_BYTES:
                    raise invalid_response_error()
                if not chunk:
                    pipes.unregister(ready.fileobj)

    seconds_left = max(until - time.monotonic(), 0)
    exit_code = process.wait(seconds_left)
    return exit_code, bytes(stdout), bytes(stderr)
