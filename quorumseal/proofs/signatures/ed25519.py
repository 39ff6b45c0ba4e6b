# SPDX-License-Identifier: Apache-2.0
"""Ed25519 (RFC 8032) with strict validation, so that every verifier accepts the same signatures.

Ed25519 libraries disagree about edge cases, so this module requires a public key to be in the prime-order
subgroup. libsodium rejects a signature if S ≥ L or if R has small order, and it recomputes R and compares the
bytes. With a public key in the prime-order subgroup, any R that passes is therefore canonical and in the
subgroup as well.
"""

from collections.abc import Callable
from typing import Final

from nacl import bindings
from nacl.exceptions import BadSignatureError as NotSignedError

from quorumseal.errors import BadSignatureError, InvalidKeyError

SPKI_PREFIX: Final = bytes.fromhex("302a300506032b6570032100")  # RFC 8410, section 4
SSH_PREFIX: Final = b"\0\0\0\x0bssh-ed25519\0\0\0\x20"  # RFC 8709, section 4
RAW_BYTES: Final = 32
SECRET_BYTES: Final = 32
_SIGNATURE_BYTES: Final = 64


def verifier(raw: bytes) -> Callable[[bytes, bytes], None]:
    """Validate a raw public key, and return a function that verifies a signature and a message with it."""
    if not bindings.crypto_core_ed25519_is_valid_point(raw):
        raise InvalidKeyError(f"this is not a canonical Ed25519 point of prime order: {raw.hex()}")

    def verify(signature: bytes, message: bytes) -> None:
        if len(signature) != _SIGNATURE_BYTES:
            raise BadSignatureError(f"the signature is malformed: it has {len(signature)} bytes")
        try:
            bindings.crypto_sign_open(signature + message, raw)
        except NotSignedError:
            raise BadSignatureError("the signature is invalid for this key and message") from None

    return verify


def signer(secret: bytes) -> Callable[[bytes], bytes]:
    """Return a function that signs messages with the private key that has this 32-byte seed."""
    _, expanded = bindings.crypto_sign_seed_keypair(secret)
    return lambda message: bindings.crypto_sign(message, expanded)[:_SIGNATURE_BYTES]


def public_of(secret: bytes) -> bytes:
    """Return the raw public key for a 32-byte seed."""
    if len(secret) != SECRET_BYTES:
        raise ValueError(f"an Ed25519 seed must have {SECRET_BYTES} bytes, got {len(secret)}")
    public, _ = bindings.crypto_sign_seed_keypair(secret)
    return public
