# SPDX-License-Identifier: Apache-2.0
"""Arithmetic in the prime-order group of Ed25519, implemented by libsodium.

Secret scalars are always represented as bytes. Arithmetic on Python integers is not constant-time, and could
leak a secret through a timing side channel.
"""

from collections.abc import Iterable, Sequence
from functools import reduce
from typing import Final

from nacl import bindings
from nacl.exceptions import CryptoError

from quorumseal.errors import QuorumsealError

ORDER: Final = 2**252 + 27742317777372353535851937790883648493
_BYTES: Final = 32
_ZERO: Final = bytes(_BYTES)

multiply_base = bindings.crypto_scalarmult_ed25519_base_noclamp
"""Multiply the base point by a scalar, which gives the public counterpart of a secret scalar."""
reduce_scalar = bindings.crypto_core_ed25519_scalar_reduce
"""Reduce a 64-byte number modulo the group order to a scalar."""
multiply_scalars = bindings.crypto_core_ed25519_scalar_mul


class ThresholdKeyError(QuorumsealError):
    """A value or request that involves a threshold key is invalid."""

    def __init__(self, detail: str) -> None:
        super().__init__("shares.refused", detail=detail)


def write_scalar(number: int) -> bytes:
    """Encode an integer as a scalar. This is not constant-time, so the integer must not be secret."""
    return (number % ORDER).to_bytes(_BYTES, "little")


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
    if len(data) != _BYTES or data == _ZERO or reduce_scalar(data + _ZERO) != data:
        raise ThresholdKeyError("a value is not a valid Ed25519 scalar")
    return data


def check_point(data: bytes) -> bytes:
    """Return ``data`` if it canonically encodes a group element other than the identity, or else raise."""
    if len(data) != _BYTES or not bindings.crypto_core_ed25519_is_valid_point(data):
        raise ThresholdKeyError("a value is not a valid point in the Ed25519 group")
    return data


def lagrange_coefficient(number: int, numbers: Iterable[int]) -> bytes:
    """Return the Lagrange coefficient at zero for participant ``number`` among participants ``numbers``."""
    numerator = denominator = 1
    for other in set(numbers) - {number}:
        numerator, denominator = numerator * other % ORDER, denominator * (other - number) % ORDER
    return write_scalar(numerator * pow(denominator, -1, ORDER))


def evaluate(coefficients: Sequence[bytes], number: int) -> bytes:
    """Evaluate a secret polynomial at a holder's participant number, using Horner's method."""
    at = write_scalar(number)
    return reduce(
        lambda value, term: add_scalars([multiply_scalars(value, at), term]), reversed(coefficients)
    )


def evaluate_public(commitments: Sequence[bytes], number: int) -> bytes:
    """Return the public counterpart of the result of ``evaluate``, using only the coefficient commitments."""
    powers = (write_scalar(number**power) for power in range(1, len(commitments)))
    return add_points([commitments[0], *map(multiply_point, powers, commitments[1:])])
