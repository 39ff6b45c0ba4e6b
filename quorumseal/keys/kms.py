# SPDX-License-Identifier: Apache-2.0
"""Keys that stay in Vault or in a cloud's key service: ``hv:release/1#release-1.pem``.

The file says which key is meant, so the service is believed in nothing.  Its words are never shown: they
could repeat a token.
"""

import re
import select
import sys
import threading
import weakref
from contextlib import suppress
from subprocess import DEVNULL, PIPE, Popen
from typing import Final

from quorumseal.errors import BadSignatureError, InvalidKeyError, UserFacingError
from quorumseal.proofs.signatures.keys import PublicKey
from quorumseal.system.files import read_bytes
from quorumseal.terminal.untrusted_text import shell_quote, visible

MAX_ANSWER_SECONDS: Final = 20.0
"""Less than the coordinator waits for a release key, so that it hears why."""
_MAX_BYTES: Final = 4096
_ADDRESS: Final = re.compile(r"hv:[\w.-]+/[1-9][0-9]*|(aws|gcp|azure)kms:[!-~]+")
"""To Vault, version 0 is the newest: a rotation there would change the key."""
_PROBE: Final = b"Quorumseal asks whether this key answers."
_LOOK: Final = "Try the service's own program here, as this user; then run this again."
_LOG_IN: Final = "Log in again, with the right to sign with this key."
_FAILURES: Final = (  # by the name of the library's error
    ("^Stalled", "has not answered in time", _LOOK),
    ("VaultDown", "is sealed, or down", "Have it unsealed, and run this again."),
    ("SSL", "has a certificate that is not trusted here", "Name its authority, as in VAULT_CACERT."),
    ("Connect|Unavailable|ServiceRequest", "cannot be reached", "Check its address, such as VAULT_ADDR."),
    ("Forbidden|403|Denied|[Aa]uth|Credential|^ClientError", "does not let this machine sign", _LOG_IN),
    ("Invalid|NotFound|Disabled", "has no such key or version in use", "Check the name, and its version."),
    ("InternalServer", "has a fault, or has retired that version", _LOOK),  # Vault says the same for both
)


class KmsKey:
    """One child asks for all its signatures, since the libraries are slow to load."""

    def __init__(self, source: str) -> None:
        self.public = read_service_key(source)
        self._address, _, self._file = source.partition("#")
        self._child: Popen[bytes] | None = None
        self._turn = threading.Lock()
        self.sign(_PROBE)  # fail now, before anything is begun that needs a signature

    def sign(self, message: bytes) -> bytes:
        with self._turn:
            kind, _, answer = self._ask(message).decode(errors="replace").strip().partition(" ")
        if kind != "signature":
            raise self._explain(answer if kind == "error" else "no answer")
        with suppress(BadSignatureError, ValueError):
            self.public.verify(signature := bytes.fromhex(answer), message)
            return signature
        reason = (
            f"{shell_quote(self._address)} answers with another key than that in {shell_quote(self._file)}"
        )
        next_step = "Check the name and the version. If they are right, ask who has replaced the key."
        raise UserFacingError("key.replaced", reason, next_step)

    def _ask(self, message: bytes) -> bytes:
        if self._child is None or self._child.poll() is not None:
            # -P: no module of the present directory
            words = [sys.executable, "-P", "-m", "quorumseal.keys.kms_worker", self._address]
            self._child = Popen([*words, self.public.to_pem()], stdin=PIPE, stdout=PIPE, stderr=DEVNULL)  # noqa: S603 - our own
            self._end = weakref.finalize(self, _end_child, self._child)
        asked, answers, line = self._child.stdin, self._child.stdout, b""
        try:
            if asked and answers:
                asked.write(message.hex().encode() + b"\n")
                asked.flush()
                is_ready = any(select.select([answers], [], [], MAX_ANSWER_SECONDS))
                line = answers.readline(_MAX_BYTES) if is_ready else b"error Stalled"
        except OSError:
            pass  # it has ended, which is no answer
        finally:
            if not line.endswith(b"\n"):  # or its late answer would be taken for the next
                self._end()
        return line

    def _explain(self, error: str) -> UserFacingError:
        key, service = shell_quote(self._address), self._address.partition(":")[0]
        if error in ("ModuleNotFoundError", "UnsupportedLibraryError"):
            extra = "quorumseal[kms]" if service == "hv" else f"securesystemslib[{service}]"
            return UserFacingError("usage.install", f"The library for {key} is missing", f"Install {extra}.")
        known = (words for names, *words in _FAILURES if re.search(names, error))
        what, next_step = next(known, (f"did not sign: {visible(error)}", _LOOK))
        return UserFacingError("key.service", f"The key service of {key} {what}", next_step)


def read_service_key(source: str) -> PublicKey:
    """Return the public half, without asking the service."""
    address, _, file = source.partition("#")
    if not file or not _ADDRESS.fullmatch(address):
        reason = "A key in a service needs its address, in Vault with a version, and its public half"
        raise UserFacingError("usage.arguments", reason, "Write it like hv:release/1#release-1.pem.")
    try:
        return PublicKey.from_pem(read_bytes(file, _MAX_BYTES))
    except InvalidKeyError:
        reason = f"{shell_quote(file)} holds no public Ed25519 or P-256 key in PEM"
        raise UserFacingError("key.unusable", reason, "Make a P-256 key, and save its public half.") from None


def _end_child(child: Popen[bytes]) -> None:
    with suppress(OSError), child:
        child.kill()
