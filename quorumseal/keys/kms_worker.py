# SPDX-License-Identifier: Apache-2.0
"""The child that talks to a key service: its libraries may hang, swell, or log what they have sent."""

import resource
import sys
from contextlib import suppress
from typing import Final

from quorumseal.proofs.signatures.keys import PublicKey, Scheme

_MAX_MEMORY_BYTES: Final = 2 << 30


def sign(address: str, public: PublicKey, message: bytes) -> str:
    """Log in anew each time: a token may have been renewed."""
    from securesystemslib.signer import Signer, SSlibKey  # type: ignore[attr-defined]

    if public.scheme is Scheme.ED25519:
        key = SSlibKey(public.id, "ed25519", "ed25519", {"public": public.raw.hex()})
    else:
        key = SSlibKey(public.id, "ecdsa", "ecdsa-sha2-nistp256", {"public": public.to_pem().decode()})
    return Signer.from_priv_key_uri(address, key).sign(message).signature


def serve(address: str, pem: str) -> None:
    """Answer each line, a message in hex, with a line."""
    with suppress(ValueError, OSError):  # a lower limit stands
        resource.setrlimit(resource.RLIMIT_DATA, (_MAX_MEMORY_BYTES, _MAX_MEMORY_BYTES))
    for line in sys.stdin:
        try:
            answer = f"signature {sign(address, PublicKey.from_pem(pem), bytes.fromhex(line))}"
        except Exception as error:  # each library has errors of its own
            answer = f"error {type(error).__name__} {getattr(error, 'status_code', None) or ''}"
        sys.stdout.write(answer + "\n")
        sys.stdout.flush()


if __name__ == "__main__":
    serve(*sys.argv[1:])
