# SPDX-License-Identifier: Apache-2.0
"""Signs with keys that are stored in HashiCorp Vault or in a cloud key management service (KMS).

A key source such as ``hv:release/1#release-1.pem`` consists of the key's URI in the service and the path of
its public key. Every signature is verified against that public key, so the service cannot substitute another
key. The service's error messages are never shown, because they could contain an access token.
"""

import os
import re
import select
import sys
import threading
import weakref
from contextlib import suppress
from subprocess import DEVNULL, PIPE, Popen
from typing import Final

from quorumseal.errors import BadSignatureError, InvalidKeyError, UserFacingError
from quorumseal.platforms.support import check_unix
from quorumseal.proofs.signatures.keys import PublicKey
from quorumseal.system.files import read_bytes
from quorumseal.system.libraries import missing_library_error
from quorumseal.terminal.status_line import STATUS_LINE
from quorumseal.terminal.untrusted_text import shell_quote, visible

MAX_ANSWER_SECONDS: Final = 20.0
"""This is shorter than the coordinator's timeout for a release key, so the coordinator receives the error."""
_MAX_BYTES: Final = 4096
_KEY_URI: Final = re.compile(r"hv:[\w.-]+/[1-9][0-9]*|(aws|gcp|azure)kms:[!-~]+")
"""A Vault version must be at least 1. Version 0 means "latest", so a key rotation would change the key."""
_PROBE: Final = b"Quorumseal asks whether this key answers."
_DIAGNOSE: Final = "Test the service with its own client, as the same user on this computer, and try again."
_LOG_IN: Final = "Log in to the service again, with permission to sign with this key."
# Each row has a pattern for the name of the library's exception, a description, and a next step.
_FAILURES: Final = (
    ("^Stalled", "did not respond in time", _DIAGNOSE),
    (
        "VaultDown",
        "is sealed or down",
        "Ask the service's administrator to unseal or restart it, and try again.",
    ),
    (
        "SSL",
        "has an untrusted TLS certificate",
        "Specify the service's CA certificate, for example in VAULT_CACERT.",
    ),
    (
        "Connect|Unavailable|ServiceRequest",
        "cannot be reached",
        "Check the service's URL, for example in VAULT_ADDR.",
    ),
    ("Forbidden|403|Denied|[Aa]uth|Credential|^ClientError", "denied permission to sign", _LOG_IN),
    ("Invalid|NotFound|Disabled", "has no such active key or version", "Check the key's name and version."),
    # Vault reports a retired key version as an internal server error.
    ("InternalServer", "had an internal error, or has retired that key version", _DIAGNOSE),
)


class KmsKey:
    """A private key in a key management service. Instances are thread-safe.

    One child process is reused for all signatures, because the client libraries are slow to load.
    """

    def __init__(self, source: str) -> None:
        check_unix("Signing with a key management service")
        self.public = read_kms_public_key(source)
        self._uri, _, self._file = source.partition("#")
        read_vault_variables(source)
        self._child: Popen[bytes] | None = None
        self._lock = threading.Lock()
        self.sign(_PROBE)  # Detect an unusable key now, before starting any work that needs a signature.

    def sign(self, message: bytes) -> bytes:
        """Have the service sign a message, and verify the signature against the expected public key."""
        # The client library may run a credential helper that prompts on the terminal.
        with self._lock, STATUS_LINE.hidden():
            response = self._request_signature(message)

        kind, _, answer = response.decode(errors="replace").strip().partition(" ")
        if kind != "signature":
            raise self._explain(answer if kind == "error" else "no answer")

        with suppress(BadSignatureError, ValueError):
            signature = bytes.fromhex(answer)
            self.public.verify(signature, message)
            return signature

        reason = f"The signature from {shell_quote(self._uri)} does not match {shell_quote(self._file)}"
        next_step = "Check the key's name and version. If they are correct, find out who replaced the key."
        raise UserFacingError("key.kms", reason, next_step, cause="replaced")

    def _request_signature(self, message: bytes) -> bytes:
        """Send a message to the child process, starting the process if necessary, and return its response."""
        if self._child is None or self._child.poll() is not None:
            # The -P option prevents Python from importing modules from the current directory.
            command = [sys.executable, "-P", "-m", "quorumseal.keys.kms_worker", self._uri]
            self._child = Popen([*command, self.public.to_pem()], stdin=PIPE, stdout=PIPE, stderr=DEVNULL)  # noqa: S603 - runs our own module
            self._stop = weakref.finalize(self, _stop_child, self._child)

        requests = self._child.stdin
        responses = self._child.stdout
        line = b""
        try:
            if requests and responses:
                requests.write(message.hex().encode() + b"\n")
                requests.flush()
                is_ready = any(select.select([responses], [], [], MAX_ANSWER_SECONDS))
                if not is_ready:
                    return b"error Stalled"
                line = responses.readline(_MAX_BYTES)
        except OSError:
            pass  # The child process has exited. The caller reports the empty response as an error.
        finally:
            # Stop the child process, or its late response could be mistaken for the next response.
            if not line.endswith(b"\n"):
                self._stop()
        return line

    def _explain(self, error: str) -> UserFacingError:
        key = shell_quote(self._uri)
        service = self._uri.partition(":")[0]
        if error in ("ModuleNotFoundError", "UnsupportedLibraryError"):
            extra = "vault" if service == "hv" else service
            return missing_library_error(f"The key {key}", f"securesystemslib[{extra}]")

        subject = f"The key management service for {key}"
        for pattern, problem, next_step in _FAILURES:
            if re.search(pattern, error):
                return UserFacingError("key.kms", f"{subject} {problem}", next_step)
        return UserFacingError("key.kms", f"{subject} did not sign: {visible(error)}", _DIAGNOSE)


def read_vault_variables(source: str) -> dict[str, str]:
    """Return the environment variables that say where a key's Vault is. None of them contains a secret.

    Raises:
        UserFacingError: If the key is in Vault, but no address is set. The library would then send the token
            without TLS to a local port, on which any user can listen.
    """
    if not source.startswith("hv:"):
        return {}

    # Every command that opens a key loads this module, and the HTTP client is slow to import.
    from quorumseal.system.http_client import parse_http_url

    try:
        parse_http_url(os.environ.get("VAULT_ADDR", ""))
    except ValueError:
        reason = "The key is in Vault, but VAULT_ADDR is not set to a URL without a user name"
        raise UserFacingError("key.kms", reason, "Set VAULT_ADDR for this command or service.") from None
    return {name: os.environ[name] for name in ("VAULT_ADDR", "VAULT_CACERT") if name in os.environ}


def read_kms_public_key(source: str) -> PublicKey:
    """Return the public key from the file that a KMS key source names, without contacting the service."""
    address, _, file = source.partition("#")
    if not file or not _KEY_URI.fullmatch(address):
        reason = (
            'A KMS key must be given as its URI (including a version for Vault), "#", and its public key file'
        )
        raise UserFacingError("usage.arguments", reason, "Use the form hv:release/1#release-1.pem.")

    try:
        return PublicKey.from_pem(read_bytes(file, _MAX_BYTES))
    except InvalidKeyError:
        reason = f"{shell_quote(file)} does not contain an Ed25519 or P-256 public key in PEM format"
        next_step = "Create a P-256 key, and export its public key."
        raise UserFacingError("key.unusable", reason, next_step) from None


def _stop_child(child: Popen[bytes]) -> None:
    with suppress(OSError), child:
        child.kill()
