# SPDX-License-Identifier: Apache-2.0
"""Strict Ed25519 (RFC 8032), so that every verifier gives the same answer.

A key must be in the prime-order group.  libsodium refuses S ≥ L and an R of small order, recomputes R and
compares its bytes; under such a key, an R that verifies is therefore canonical and in the group, too.
"""

from collections.abc import Callable
from typing import Final

from nacl import bindings
from nacl.exceptions import BadSignatureError as NotSignedError

from quorumseal.refusal import BadSignatureError, InvalidKeyError

SPKI_PREFIX: Final = bytes.fromhex("302a300506032b6570032100")  # RFC 8410, section 4
SSH_PREFIX: Final = b"\0\0\0\x0bssh-ed25519\0\0\0\x20"  # RFC 8709, section 4
RAW_BYTES: Final = 32
SECRET_BYTES: Final = 32
_SIGNATURE_BYTES: Final = 64
_P: Final = 2**255 - 19
_L: Final = 2**252 + 27742317777372353535851937790883648493
_ORDER_8: Final = 0x7A03AC9277FDC74EC6CC392CFA53202A0F67100D760B3CBA4FD84D3D706A17C7
# The eight points of small order by their y; p and p + 1 are other encodings of 0 and 1.
_SMALL_ORDER_Y: Final = frozenset({0, 1, _P - 1, _ORDER_8, _P - _ORDER_8, _P, _P + 1})


def verifier(raw: bytes) -> Callable[[bytes, bytes], None]:
    """Check a public key, and return its function that verifies (signature, message)."""
    if not bindings.crypto_core_ed25519_is_valid_point(raw):
        raise _key_error(raw)

    def verify(signature: bytes, message: bytes) -> None:
        if len(signature) != _SIGNATURE_BYTES:
            raise BadSignatureError(f"{len(signature)} bytes are no Ed25519 signature")
        try:
            bindings.crypto_sign_open(signature + message, raw)
        except NotSignedError:
            raise _signature_error(signature) from None

    return verify


def signer(secret: bytes) -> Callable[[bytes], bytes]:
    _, expanded = bindings.crypto_sign_seed_keypair(secret)
    return lambda message: bindings.crypto_sign(message, expanded)[:_SIGNATURE_BYTES]


def public_of(secret: bytes) -> bytes:
    if len(secret) != SECRET_BYTES:
        raise ValueError(f"an Ed25519 seed has {SECRET_BYTES} bytes, got {len(secret)}")
    public, _ = bindings.crypto_sign_seed_keypair(secret)
    return public


def _y_of(point: bytes) -> int:
    return int.from_bytes(point, "little") & (2**255 - 1)


def _key_error(raw: bytes) -> InvalidKeyError:
    # Small order first: some encodings of those points are not canonical either.
    if _y_of(raw) in _SMALL_ORDER_Y:
        return InvalidKeyError(f"this Ed25519 key has a small order: {raw.hex()}")
    if _y_of(raw) >= _P:
        return InvalidKeyError(f"this Ed25519 key has another spelling: {raw.hex()}")
    return InvalidKeyError(f"this Ed25519 key is not in the group: {raw.hex()}")


def _signature_error(signature: bytes) -> BadSignatureError:
    if int.from_bytes(signature[32:], "little") >= _L:
        return BadSignatureError("the signature's S is not below the group's order")
    if _y_of(signature[:32]) in _SMALL_ORDER_Y:
        return BadSignatureError("the signature is weak by design: it could fit several keys or messages")
    return BadSignatureError("the signature is invalid: another key or another message")
