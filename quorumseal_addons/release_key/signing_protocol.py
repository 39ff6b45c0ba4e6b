# SPDX-License-Identifier: Apache-2.0
"""The coordinator asks the key's machine by a command of the operator's, which may lead through ssh."""

import os
import selectors
import time
from collections.abc import Sequence
from contextlib import suppress
from pathlib import Path
from signal import SIGKILL
from subprocess import PIPE, Popen, TimeoutExpired
from tempfile import TemporaryFile
from typing import Final, TypeVar

from quorumseal.errors import QuorumsealError, UserFacingError
from quorumseal.kernel.documents import MAX_DOCUMENT_BYTES, Document, read_file, write_file
from quorumseal.kernel.root_chain import SignedPolicy
from quorumseal.proofs.signatures.dsse import Envelope
from quorumseal.proofs.signatures.encodings import Base64
from quorumseal.proofs.strict_json.objects import Inline
from quorumseal.system.settings import reading_settings
from quorumseal.terminal.untrusted_text import visible

TABLE: Final = "release_key"
MAX_SECONDS: Final = 30.0
"""Meanwhile nothing is withdrawn."""
_MAX_SAID_CHARS: Final = 300
_TRY_BY_HAND: Final = f"Try the command of [{TABLE}] in coordinator.toml by hand, as the coordinator's user."


class SignRequest(Document):
    """On the command's standard input.  It names no message: the machine works those out itself."""

    TYPE = "https://quorumseal.dev/release-key-question/v1"

    bundle: Base64
    status: Base64


class SignResponse(Document):
    """On its standard output."""

    TYPE = "https://quorumseal.dev/release-key-answer/v1"

    signatures: tuple[Base64, ...]
    """In the order of ``messages_of``."""


class PolicyUpdate(Document):
    """The active policy, which the coordinator sends in place of a question."""

    TYPE = "https://quorumseal.dev/release-key-policy-update/v1"

    signed: Inline[SignedPolicy]


class PolicyUpdateAnswer(Document):
    """The machine's answer to a ``PolicyUpdate``."""

    TYPE = "https://quorumseal.dev/release-key-policy-update-answer/v1"

    receipt: Envelope


_Reply = TypeVar("_Reply", bound=Document)


def read_commands(settings_file: Path) -> dict[str, Sequence[str]]:
    """Read the commands each time they are needed, so that a new key needs no restart."""
    with reading_settings(settings_file, TABLE) as fields:
        return {name: tuple(fields.texts(name)) for name in fields.names()}


def read_command(settings_file: Path, product: str) -> Sequence[str]:
    commands = read_commands(settings_file)
    if command := commands.get(product) or commands.get("command"):
        return command
    reason = f"The policy has a release key, but coordinator.toml has no command in [{TABLE}]"
    raise UserFacingError("usage.settings", reason, "Add the lines that release-key create has shown.")


def ask(command: Sequence[str], question: SignRequest) -> SignResponse:
    return _exchange(command, question, SignResponse)


def send_policy(command: Sequence[str], update: PolicyUpdate) -> Envelope:
    """Send a policy to a key's machine, and return its unverified receipt."""
    return _exchange(command, update, PolicyUpdateAnswer).receipt


def _exchange(command: Sequence[str], message: Document, reply: type[_Reply]) -> _Reply:
    try:
        code, answer, said = _run(command, write_file(message))
    except OSError as error:
        raise _failure(f"cannot be asked: {error.strerror}") from None
    except TimeoutExpired:
        raise _failure(f"has not ended its answer in {MAX_SECONDS:.0f} seconds") from None
    if code:
        words = " ".join(said[: 4 * _MAX_SAID_CHARS].decode(errors="replace").split()).removeprefix("✗ ")
        raise _failure(f"says: {visible(words, limit=_MAX_SAID_CHARS)}" if words else f"ends with {code}")
    try:
        return read_file(answer.strip(), reply)
    except QuorumsealError:
        raise wrong_answer() from None


def wrong_answer() -> UserFacingError:
    reason = "The answer does not have the release key's signatures of this release"
    return UserFacingError("release_key.answer", reason, "Install the same version on both machines.")


def _failure(what: str) -> UserFacingError:
    return UserFacingError("release_key.machine", f"The release key's machine {what}", _TRY_BY_HAND)


def _run(command: Sequence[str], question: bytes) -> tuple[int, bytes, bytes]:
    """End its whole process group if it takes too long or says too much."""
    with TemporaryFile() as asked:
        asked.write(question)
        asked.seek(0)
        with Popen(command, stdin=asked, stdout=PIPE, stderr=PIPE, start_new_session=True) as process:  # noqa: S603 - the operator's own
            try:
                return _listen(process, until=time.monotonic() + MAX_SECONDS)
            finally:
                if process.returncode is None:
                    with suppress(ProcessLookupError):
                        os.killpg(process.pid, SIGKILL)


def _listen(process: Popen[bytes], *, until: float) -> tuple[int, bytes, bytes]:
    answer, said = bytearray(), bytearray()
    with selectors.DefaultSelector() as pipes:
        for pipe, heard in (process.stdout, answer), (process.stderr, said):
            pipes.register(pipe or -1, selectors.EVENT_READ, heard)
        while pipes.get_map():
            if time.monotonic() > until:
                raise TimeoutExpired(process.args, MAX_SECONDS)
            for ready, _ in pipes.select(until - time.monotonic()):
                ready.data.extend(more := os.read(ready.fd, 1 << 16))
                if len(ready.data) > MAX_DOCUMENT_BYTES:
                    raise wrong_answer()
                if not more:
                    pipes.unregister(ready.fileobj)
    return process.wait(max(until - time.monotonic(), 0)), bytes(answer), bytes(said)
