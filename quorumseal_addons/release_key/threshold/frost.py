# SPDX-License-Identifier: Apache-2.0
"""FROST(Ed25519, SHA-512) of RFC 9591: holders of shares make one ordinary signature together."""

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
    find_weight,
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
    """Two secret numbers for one part of one signature.

    They are in this object alone and can be spent once: a second signature with them would give the share
    away.
    """

    def __init__(self, share: bytes, randomness: Callable[[int], bytes]) -> None:
        self._secrets: list[bytes] = [
            reduce_scalar(_hash(_CONTEXT, b"nonce", randomness(32), share)) for _ in ("hiding", "binding")
        ]
        self.commitment = b"".join(map(multiply_base, self._secrets))

    def spend(self) -> tuple[bytes, bytes]:
        secrets, self._secrets = self._secrets, []
        if not secrets:
            raise ThresholdKeyError("these nonces were used before")
        return secrets[0], secrets[1]


def read_commitment(both: bytes) -> tuple[bytes, bytes]:
    """Return the two points of a commitment, hiding and binding."""
    return check_point(both[:_POINT_BYTES]), check_point(both[_POINT_BYTES:])


class SigningRound(Frozen, kw_only=False):
    """A message, and the holders who sign it together.  All of it is public."""

    key: bytes
    """The public key of all holders together."""
    message: bytes
    commitments: Mapping[int, bytes]
    """To each signing holder's nonces, by the holder's number."""

    def binding_factor_input(self, number: int) -> bytes:
        listed = b"".join(
            write_scalar(commitment) + self.commitments[commitment] for commitment in sorted(self.commitments)
        )
        message, commitments = _hash(_CONTEXT, b"msg", self.message), _hash(_CONTEXT, b"com", listed)
        return self.key + message + commitments + write_scalar(number)

    def binding_factor(self, number: int) -> bytes:
        return reduce_scalar(_hash(_CONTEXT, b"rho", self.binding_factor_input(number)))

    def make_part(self, number: int, share: bytes, nonces: Nonces) -> bytes:
        """Return a holder's part of the signature.  The caller has decided that the message may be signed."""
        hiding, binding = nonces.spend()
        if self.commitments.get(number) != nonces.commitment:
            raise ThresholdKeyError("the commitment is to other nonces")
        bound = multiply_scalars(binding, self.binding_factor(number))
        return add_scalars([hiding, bound, multiply_scalars(self._challenge(number), share)])

    def check_part(self, number: int, part: bytes, public_share: bytes) -> None:
        """Refuse a part that this holder did not make as agreed."""
        due = add_points([self._nonce_point(number), multiply_point(self._challenge(number), public_share)])
        if multiply_base(check_scalar(part)) != due:
            raise ThresholdKeyError(f"the part of holder {number} is wrong")

    def join_parts(self, parts: Mapping[int, bytes]) -> bytes:
        """Return the signature, which verifies like any other."""
        return self._point + add_scalars(map(check_scalar, parts.values()))

    @property
    def _point(self) -> bytes:
        return add_points(map(self._nonce_point, self.commitments))

    def _nonce_point(self, number: int) -> bytes:
        """Return what a holder's nonces add to the signature's first half."""
        hiding, binding = read_commitment(self.commitments[number])
        return add_points([hiding, multiply_point(self.binding_factor(number), binding)])

    def _challenge(self, number: int) -> bytes:
        challenge = reduce_scalar(_hash(self._point, self.key, self.message))
        return multiply_scalars(find_weight(number, self.commitments), challenge)
