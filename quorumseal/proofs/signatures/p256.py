# SPDX-License-Identifier: Apache-2.0
"""ECDSA over P-256 with SHA-256, signatures in strict DER (FIPS 186-5; RFC 3279, section 2.2.3).

The ``cryptography`` package is slow to import, so it is loaded only when a P-256 key is first used. ECDSA
signatures are malleable, because every R has two valid values of S. Malleability is harmless here, because a
statement is identified by its payload and never by its signature.
"""

from collections.abc import Callable
from functools import cache
from typing import TYPE_CHECKING, Final

from quorumseal.errors import BadSignatureError, InvalidKeyError

if TYPE_CHECKING:
    from cryptography.hazmat.primitives.asymmetric.ec import ECDSA, EllipticCurvePrivateKey

SPKI_PREFIX: Final = bytes.fromhex("3059301306072a8648ce3d020106082a8648ce3d030107034200")  # RFC 5480
SSH_PREFIX: Final = b"\0\0\0\x13ecdsa-sha2-nistp256\0\0\0\x08nistp256\0\0\0\x41"  # RFC 5656, section 3.1
RAW_BYTES: Final = 65
_UNCOMPRESSED: Final = 4
_SCALAR_BYTES: Final = 32
_N: Final = 0xFFFFFFFF00000000FFFFFFFFFFFFFFFFBCE6FAADA7179E84F3B9CAC2FC632551


def verifier(raw: bytes) -> Callable[[bytes, bytes], None]:
    """Validate a raw public key, and return a function that verifies a signature and a message with it."""
    from cryptography.exceptions import InvalidSignature
    from cryptography.hazmat.primitives.asymmetric import ec, utils

    if raw[0] != _UNCOMPRESSED:
        raise InvalidKeyError(f"an uncompressed point must begin with 04, not {raw[0]:02x}")
    try:
        key = ec.EllipticCurvePublicKey.from_encoded_point(ec.SECP256R1(), raw)
    except ValueError:
        raise InvalidKeyError(f"this point is not on the curve P-256: {raw.hex()}") from None
    algorithm = _ecdsa_for_verifying()

    def verify(signature: bytes, message: bytes) -> None:
        try:
            r, s = utils.decode_dss_signature(signature)
        except ValueError:
            raise BadSignatureError("the signature is malformed: it is not two numbers in DER") from None

        is_in_range = 0 < r < _N and 0 < s < _N
        if not is_in_range or utils.encode_dss_signature(r, s) != signature:
            raise BadSignatureError("the signature is malformed: a number is out of range or not canonical")

        try:
            key.verify(signature, message, algorithm)
        except InvalidSignature:
            raise BadSignatureError("the signature is invalid for this key and message") from None

    return verify


@cache
def _ecdsa_for_verifying() -> ECDSA:
    from cryptography.hazmat.primitives.asymmetric import ec
    from cryptography.hazmat.primitives.hashes import SHA256

    class Ecdsa(ec.ECDSA):
        """``ECDSA(SHA256())`` without its constructor, which imports about 40 unneeded modules."""

        algorithm = SHA256()
        deterministic_signing = False

        def __init__(self) -> None:
            pass

    return Ecdsa()


def signer(secret: bytes) -> Callable[[bytes], bytes]:
    """Return a function that signs messages deterministically (RFC 6979) with a 32-byte private scalar."""
    from cryptography.hazmat.primitives.asymmetric import ec
    from cryptography.hazmat.primitives.hashes import SHA256

    key = _private_key(secret)
    algorithm = ec.ECDSA(SHA256(), deterministic_signing=True)
    return lambda message: key.sign(message, algorithm)


def public_of(secret: bytes) -> bytes:
    """Return the public key for a 32-byte private scalar, as an uncompressed point."""
    numbers = _private_key(secret).public_key().public_numbers()
    return bytes([_UNCOMPRESSED]) + numbers.x.to_bytes(32, "big") + numbers.y.to_bytes(32, "big")


def _private_key(secret: bytes) -> EllipticCurvePrivateKey:
    from cryptography.hazmat.primitives.asymmetric import ec

    number = int.from_bytes(secret, "big")
    if len(secret) != _SCALAR_BYTES or not 0 < number < _N:
        raise ValueError("a P-256 private key must be a 32-byte number from 1 to n - 1")
    return ec.derive_private_key(number, ec.SECP256R1())
