# SPDX-License-Identifier: Apache-2.0
"""FROST(Ed25519, SHA-512) threshold signing, as specified in RFC 9591.

Each participating key share holder commits to a pair of nonces and then computes a signature share. The
signature shares add up to an ordinary Ed25519 signature.

The arithmetic in the prime-order group of Ed25519 is implemented by libsodium. Secret scalars are always
represented as bytes. Arithmetic on Python integers is not constant-time, and could leak a secret through a
timing side channel.
"""

import hashlib
from collections.abc import Callable, Iterable, Mapping
from functools import reduce
from typing import Final

from nacl import bindings
from nacl.exceptions import CryptoError

from quorumseal.errors import QuorumsealError
from quorumseal.frozen import Frozen

ORDER: Final = 2**252 + 27742317777372353535851937790883648493
SCALAR_BYTES: Final = 32
_POINT_BYTES: Final = 32
_CONTEXT: Final = b"FROST-ED25519-SHA512-v1"
_ZERO: Final = bytes(SCALAR_BYTES)

multiply_base = bindings.crypto_scalarmult_ed25519_base_noclamp
"""Multiply the base point by a scalar, which gives the public counterpart of a secret scalar."""
reduce_scalar = bindings.crypto_core_ed25519_scalar_reduce
"""Reduce a 64-byte number modulo the group order to a scalar."""
multiply_scalars = bindings.crypto_core_ed25519_scalar_mul


class ThresholdKeyError(QuorumsealError):
    """A value or request that involves a threshold key is invalid."""

    def __init__(self, detail: str) -> None:
        super().__init__("share.bad_value", detail=detail)


def write_scalar(number: int) -> bytes:
    """Encode an integer as a scalar. The encoding is not constant-time, so the integer must be public."""
    return (number % ORDER).to_bytes(SCALAR_BYTES, "little")


def add_scalars(scalars: Iterable[bytes]) -> bytes:
    return reduce(bindings.crypto_core_ed25519_scalar_add, scalars)


def add_points(points: Iterable[bytes]) -> bytes:
    try:
        return reduce(bindings.crypto_core_ed25519_add, points)
    except CryptoError:
        raise ThresholdKeyError("a value is not a point on the Ed25519 curve") from None


def multiply_point(scalar: bytes, point: bytes) -> bytes:
    """Multiply a point by a scalar. Reject a point outside the group, and a result that is the identity."""
    try:
        return bindings.crypto_scalarmult_ed25519_noclamp(scalar, point)
    except CryptoError:
        raise ThresholdKeyError("a value is not a valid point in the Ed25519 group") from None


def check_scalar(data: bytes) -> bytes:
    """Return ``data`` if it is the canonical encoding of a nonzero scalar, and raise an error otherwise."""
    if len(data) != SCALAR_BYTES or data == _ZERO or reduce_scalar(data + _ZERO) != data:
        raise ThresholdKeyError("a value is not a valid Ed25519 scalar")
    return data


def check_point(data: bytes) -> bytes:
    """Return ``data`` if it canonically encodes a group element other than the identity, or else raise."""
    if len(data) != _POINT_BYTES or not bindings.crypto_core_ed25519_is_valid_point(data):
        raise ThresholdKeyError("a value is not a valid point in the Ed25519 group")
    return data


def lagrange_coefficient(number: int, numbers: Iterable[int]) -> bytes:
    """Return the Lagrange coefficient at zero for participant ``number`` among participants ``numbers``."""
    numerator = denominator = 1
    for other in set(numbers) - {number}:
        numerator = numerator * other % ORDER
        denominator = denominator * (other - number) % ORDER
    return write_scalar(numerator * pow(denominator, -1, ORDER))


def _hash(*parts: bytes) -> bytes:
    return hashlib.sha512(b"".join(parts)).digest()


class Nonces:
    """The secret hiding and binding nonces for one signature share, and their public commitment.

    The nonces exist only in this object and can be used only once, because reusing them would reveal the
    holder's key share.
    """

    def __init__(self, share: bytes, randomness: Callable[[int], bytes]) -> None:
        self._secrets: list[bytes] = [
            reduce_scalar(_hash(_CONTEXT, b"nonce", randomness(32), share)) for _ in ("hiding", "binding")
        ]
        self.commitment = b"".join(map(multiply_base, self._secrets))

    def spend(self) -> tuple[bytes, bytes]:
        """Return the hiding and binding nonces, and discard them so that a second call raises an error."""
        secrets = self._secrets
        self._secrets = []
        if not secrets:
            raise ThresholdKeyError("these nonces have already been used")
        return secrets[0], secrets[1]


def read_commitment(commitment: bytes) -> tuple[bytes, bytes]:
    """Validate a nonce commitment, and return its hiding point and its binding point."""
    return check_point(commitment[:_POINT_BYTES]), check_point(commitment[_POINT_BYTES:])


class SigningRound(Frozen, kw_only=False):
    """The public inputs of one FROST signature: the key, the message, and the signers' nonce commitments."""

    key: bytes
    """The group public key, against which the final signature verifies."""
    message: bytes
    commitments: Mapping[int, bytes]
    """The nonce commitment of each participating holder, by participant number."""

    def binding_factor_input(self, number: int) -> bytes:
        """Return the bytes that are hashed to derive a participant's binding factor (section 4.4)."""
        signers = sorted(self.commitments)
        listed = b"".join(write_scalar(signer) + self.commitments[signer] for signer in signers)
        message = _hash(_CONTEXT, b"msg", self.message)
        commitments = _hash(_CONTEXT, b"com", listed)
        return self.key + message + commitments + write_scalar(number)

    def binding_factor(self, number: int) -> bytes:
        """Return the scalar that binds a participant's nonces to this message and to all commitments."""
        return reduce_scalar(_hash(_CONTEXT, b"rho", self.binding_factor_input(number)))

    def sign_share(self, number: int, share: bytes, nonces: Nonces) -> bytes:
        """Return a holder's signature share. The caller must already have authorized the message."""
        hiding, binding = nonces.spend()
        if self.commitments.get(number) != nonces.commitment:
            raise ThresholdKeyError("the nonce commitment in the request does not match this holder's nonces")

        binding_term = multiply_scalars(binding, self.binding_factor(number))
        key_term = multiply_scalars(self._challenge(number), share)
        return add_scalars([hiding, binding_term, key_term])

    def check_signature_share(self, number: int, part: bytes, public_share: bytes) -> None:
        """Raise ``ThresholdKeyError`` unless ``part`` is a valid signature share of holder ``number``."""
        nonce_point = self._nonce_point(number)
        key_point = multiply_point(self._challenge(number), public_share)
        expected = add_points([nonce_point, key_point])
        if multiply_base(check_scalar(part)) != expected:
            raise ThresholdKeyError(f"the signature share of holder {number} is invalid")

    def aggregate(self, parts: Mapping[int, bytes]) -> bytes:
        """Aggregate signature shares into an ordinary Ed25519 signature, which the caller must verify."""
        return self._point + add_scalars(map(check_scalar, parts.values()))

    @property
    def _point(self) -> bytes:
        return add_points(map(self._nonce_point, self.commitments))

    def _nonce_point(self, number: int) -> bytes:
        """Return a holder's contribution to the group commitment R, the first half of the signature."""
        hiding, binding = read_commitment(self.commitments[number])
        return add_points([hiding, multiply_point(self.binding_factor(number), binding)])

    def _challenge(self, number: int) -> bytes:
        """Return the Ed25519 challenge multiplied by the holder's Lagrange coefficient."""
        challenge = reduce_scalar(_hash(self._point, self.key, self.message))
        return multiply_scalars(lagrange_coefficient(number, self.commitments), challenge)
