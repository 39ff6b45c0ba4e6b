# SPDX-License-Identifier: Apache-2.0
"""Strict Ed25519 (RFC 8032), so that every verifier gives the same answer.

A key must be in the prime-order group.  libsodium refuses S ≥ L and an R of small order, recomputes R and
compares its bytes; under such a key, an R that verifies is therefore canonical and in the group, too.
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
    """Check a public key, and return its function that verifies (signature, message)."""
    if not bindings.crypto_core_ed25519_is_valid_point(raw):
        raise InvalidKeyError(f"this is not the one spelling of an Ed25519 point of prime order: {raw.hex()}")

    def verify(signature: bytes, message: bytes) -> None:
        if len(signature) != _SIGNATURE_BYTES:
            raise BadSignatureError(f"the signature is malformed: it has {len(signature)} bytes")
        try:
            bindings.crypto_sign_open(signature + message, raw)
        except NotSignedError:
            raise BadSignatureError("the signature is invalid: another key or another message") from None

    return verify


def signer(secret: bytes) -> Callable[[bytes], bytes]:
    _, expanded = bindings.crypto_sign_seed_keypair(secret)
    return lambda message: bindings.crypto_sign(message, expanded)[:_SIGNATURE_BYTES]


def public_of(secret: bytes) -> bytes:
    if len(secret) != SECRET_BYTES:
        raise ValueError(f"an Ed25519 seed has {SECRET_BYTES} bytes, got {len(secret)}")
    public, _ = bindings.crypto_sign_seed_keypair(secret)
    return public
