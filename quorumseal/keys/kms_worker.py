# SPDX-License-Identifier: Apache-2.0
"""The child process that ``kms`` starts to communicate with a key management service.

The client libraries run in a separate process because they might hang, use too much memory, or log the
credentials that they send.
"""

import resource
import sys
from contextlib import suppress
from typing import Final

from quorumseal.proofs.signatures.keys import PublicKey, Scheme

_MAX_MEMORY_BYTES: Final = 2 << 30


def sign(address: str, public: PublicKey, message: bytes) -> str:
    """Return a signature in hexadecimal. Each call logs in again, in case the access token was renewed."""
    from securesystemslib.signer import Signer, SSlibKey  # type: ignore[attr-defined]

    if public.scheme is Scheme.ED25519:
        key = SSlibKey(public.id, "ed25519", "ed25519", {"public": public.raw.hex()})
    else:
        key = SSlibKey(public.id, "ecdsa", "ecdsa-sha2-nistp256", {"public": public.to_pem().decode()})

    signer = Signer.from_priv_key_uri(address, key)
    return signer.sign(message).signature


def serve(address: str, pem: str) -> None:
    """Read hex-encoded messages from standard input, and write a signature or an error name for each line."""
    with suppress(ValueError, OSError):  # If the process already has a lower limit, that limit remains.
        resource.setrlimit(resource.RLIMIT_DATA, (_MAX_MEMORY_BYTES, _MAX_MEMORY_BYTES))

    for line in sys.stdin:
        try:
            signature = sign(address, PublicKey.from_pem(pem), bytes.fromhex(line))
            answer = f"signature {signature}"
        except Exception as error:  # Each client library has its own exception types.
            status_code = getattr(error, "status_code", None) or ""
            answer = f"error {type(error).__name__} {status_code}"
        sys.stdout.write(answer + "\n")
        sys.stdout.flush()


if __name__ == "__main__":
    serve(*sys.argv[1:])
