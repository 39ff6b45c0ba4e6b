# SPDX-License-Identifier: Apache-2.0
"""The prime-order group of Ed25519, as libsodium computes in it.

Secret scalars stay bytes: Python's own numbers take a time that depends on their value.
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
"""Return a scalar times the base point: the public half of a secret."""
reduce_scalar = bindings.crypto_core_ed25519_scalar_reduce
"""Return 64 bytes as a scalar."""
multiply_scalars = bindings.crypto_core_ed25519_scalar_mul


class ThresholdKeyError(QuorumsealError):
    """Something about a key in shares does not hold."""

    def __init__(self, detail: str) -> None:
        super().__init__("shares.refused", detail=detail)


def write_scalar(number: int) -> bytes:
    """Return a public number as a scalar."""
    return (number % ORDER).to_bytes(_BYTES, "little")


def add_scalars(scalars: Iterable[bytes]) -> bytes:
    return reduce(bindings.crypto_core_ed25519_scalar_add, scalars)


def add_points(points: Iterable[bytes]) -> bytes:
    try:
        return reduce(bindings.crypto_core_ed25519_add, points)
    except CryptoError:
        raise ThresholdKeyError("these are no points of Ed25519's curve") from None


def multiply_point(scalar: bytes, point: bytes) -> bytes:
    """Return a point times a scalar; refuse points outside the group, and the identity as the result."""
    try:
        return bindings.crypto_scalarmult_ed25519_noclamp(scalar, point)
    except CryptoError:
        raise ThresholdKeyError("this is no point of Ed25519's group") from None


def check_scalar(data: bytes) -> bytes:
    """Refuse zero, and any second spelling of a scalar."""
    if len(data) != _BYTES or data == _ZERO or reduce_scalar(data + _ZERO) != data:
        raise ThresholdKeyError("this is no scalar of Ed25519")
    return data


def check_point(data: bytes) -> bytes:
    """Refuse points outside the group, the identity, and any second spelling of a point."""
    if len(data) != _BYTES or not bindings.crypto_core_ed25519_is_valid_point(data):
        raise ThresholdKeyError("this is no point of Ed25519's group")
    return data


def find_weight(number: int, numbers: Iterable[int]) -> bytes:
    """Return the factor of one holder's share when these holders sign (Lagrange, at zero)."""
    above = below = 1
    for other in set(numbers) - {number}:
        above, below = above * other % ORDER, below * (other - number) % ORDER
    return write_scalar(above * pow(below, -1, ORDER))


def evaluate(coefficients: Sequence[bytes], number: int) -> bytes:
    """Return the value of a secret polynomial at a holder's number (Horner)."""
    at = write_scalar(number)
    return reduce(
        lambda value, each: add_scalars([multiply_scalars(value, at), each]), reversed(coefficients)
    )


def evaluate_public(commitments: Sequence[bytes], number: int) -> bytes:
    """Return that value times the base point, computed from the public halves of the coefficients."""
    powers = (write_scalar(number**power) for power in range(1, len(commitments)))
    return add_points([commitments[0], *map(multiply_point, powers, commitments[1:])])
