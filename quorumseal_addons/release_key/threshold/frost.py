# SPDX-License-Identifier: Apache-2.0
"""FROST(Ed25519, SHA-512) threshold signing, as specified in RFC 9591.

Each participating key share holder commits to a pair of nonces and then computes a signature share. The
signature shares add up to an ordinary Ed25519 signature.
"""

import hashlib
from collections.abc import Callable, Mapping
from typing import Final

from quorumseal.frozen import Frozen
from quorumseal_addons.release_key.threshold.ed25519_group import (
    ThresholdKeyError,
    add_points,
    add_scalars,
    check_point,
    check_scalar,
    lagrange_coefficient,
    multiply_base,
    multiply_point,
    multiply_scalars,
    reduce_scalar,
    write_scalar,
)

_CONTEXT: Final = b"FROST-ED25519-SHA512-v1"
_POINT_BYTES: Final = 32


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
        secrets, self._secrets = self._secrets, []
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
        listed = b"".join(
            write_scalar(signer) + self.commitments[signer] for signer in sorted(self.commitments)
        )
        message, commitments = _hash(_CONTEXT, b"msg", self.message), _hash(_CONTEXT, b"com", listed)
        return self.key + message + commitments + write_scalar(number)

    def binding_factor(self, number: int) -> bytes:
        """Return the scalar that binds a participant's nonces to this message and to all commitments."""
        return reduce_scalar(_hash(_CONTEXT, b"rho", self.binding_factor_input(number)))

    def sign_share(self, number: int, share: bytes, nonces: Nonces) -> bytes:
        """Return a holder's signature share. The caller must already have authorized the message."""
        hiding, binding = nonces.spend()
        if self.commitments.get(number) != nonces.commitment:
            raise ThresholdKeyError("the nonce commitment in the request does not match this holder's nonces")
        bound = multiply_scalars(binding, self.binding_factor(number))
        return add_scalars([hiding, bound, multiply_scalars(self._challenge(number), share)])

    def check_signature_share(self, number: int, part: bytes, public_share: bytes) -> None:
        """Raise ``ThresholdKeyError`` unless ``part`` is a valid signature share of holder ``number``."""
        expected = add_points(
            [self._nonce_point(number), multiply_point(self._challenge(number), public_share)]
        )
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
