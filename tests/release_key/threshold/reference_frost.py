# SPDX-License-Identifier: Apache-2.0
"""An independent implementation of RFC 9591 that uses pycryptodome's points and Python integers."""

from collections.abc import Mapping
from hashlib import sha512

from Crypto.PublicKey._point import EccPoint

ORDER = 2**252 + 27742317777372353535851937790883648493
CONTEXT = b"FROST-ED25519-SHA512-v1"
_CURVE = "ed25519"


def number(data: bytes) -> int:
    return int.from_bytes(data, "little")


def encode(scalar: int) -> bytes:
    return (scalar % ORDER).to_bytes(32, "little")


def encode_point(point: EccPoint) -> bytes:
    """Return a point as RFC 8032 writes it: its y, and the parity of x in the highest bit."""
    return (int(point.y) | (int(point.x) & 1) << 255).to_bytes(32, "little")


def base_times(scalar: int) -> EccPoint:
    return EccPoint(*_BASE, curve=_CURVE) * (scalar % ORDER)


_BASE = (
    15112221349535400772501151409588531511454012693041857206046113283949847762202,
    46316835694926478169428394003475163141307993866256225615783033603165251855960,
)


def hash_to_number(*parts: bytes) -> int:
    return number(sha512(b"".join(parts)).digest()) % ORDER


def interpolate(signer: int, signers: list[int]) -> int:
    """Section 4.2: derive_interpolating_value."""
    numerator = denominator = 1
    for other in signers:
        if other != signer:
            numerator, denominator = numerator * other % ORDER, denominator * (other - signer) % ORDER
    return numerator * pow(denominator, ORDER - 2, ORDER) % ORDER


def sign(
    key: bytes, message: bytes, shares: Mapping[int, int], nonces: Mapping[int, tuple[int, int]]
) -> tuple[dict[int, int], bytes]:
    """Sections 4.3 to 5.3: return each signer's signature share, and the signature."""
    points = {n: (base_times(hiding), base_times(binding)) for n, (hiding, binding) in nonces.items()}
    listed = b"".join(
        encode(n) + encode_point(points[n][0]) + encode_point(points[n][1]) for n in sorted(points)
    )
    beginning = key + sha512(CONTEXT + b"msg" + message).digest() + sha512(CONTEXT + b"com" + listed).digest()
    factors = {n: hash_to_number(CONTEXT, b"rho", beginning, encode(n)) for n in points}
    total = None
    for n, (hiding, binding) in points.items():
        point = hiding + binding * factors[n]
        total = point if total is None else total + point
    assert total is not None
    commitment = encode_point(total)
    challenge = hash_to_number(commitment, key, message)
    parts = {
        n: (nonces[n][0] + nonces[n][1] * factors[n] + interpolate(n, sorted(points)) * shares[n] * challenge)
        % ORDER
        for n in points
    }
    return parts, commitment + encode(sum(parts.values()))
