# SPDX-License-Identifier: Apache-2.0
"""Tests that FROST signing follows RFC 9591, needs every holder, and refuses invalid values."""

import json
from collections.abc import Mapping
from io import BytesIO
from itertools import combinations
from pathlib import Path
from random import Random
from typing import Any

import pytest
from cryptography.exceptions import InvalidSignature
from cryptography.hazmat.primitives.asymmetric.ed25519 import Ed25519PublicKey

from quorumseal.errors import QuorumsealError
from quorumseal.threshold.frost import (
    ORDER,
    Nonces,
    SigningRound,
    add_points,
    check_point,
    lagrange_coefficient,
    multiply_base,
    write_scalar,
)
from tests.threshold import points

VECTOR: dict[str, Any] = json.loads(Path(__file__).with_name("rfc9591_ed25519.json").read_text())
# These shares lie on the polynomial 7 + 2x + x², so all three are needed to sign with the secret key 7.
SHARES = {1: write_scalar(10), 2: write_scalar(15), 3: write_scalar(22)}
KEY = multiply_base(write_scalar(7))
MESSAGE = b"SHA256SUMS"


def start_round(shares: Mapping[int, bytes] = SHARES) -> tuple[SigningRound, dict[int, Nonces]]:
    nonces = {number: Nonces(share, Random(number).randbytes) for number, share in shares.items()}
    return SigningRound(KEY, MESSAGE, {number: pair.commitment for number, pair in nonces.items()}), nonces


def sign(shares: Mapping[int, bytes] = SHARES) -> tuple[SigningRound, dict[int, bytes]]:
    signing, nonces = start_round(shares)
    return signing, {number: signing.sign_share(number, shares[number], nonces[number]) for number in shares}


def test_every_computed_value_matches_the_rfc_9591_test_vector() -> None:
    key = bytes.fromhex(VECTOR["group_public_key"])
    message = bytes.fromhex(VECTOR["message"])
    shares = {int(number): bytes.fromhex(share) for number, share in VECTOR["shares"].items()}
    holders = {int(number): values for number, values in VECTOR["holders"].items()}
    nonces = {}
    for number, expected in holders.items():
        randomness = BytesIO(bytes.fromhex(expected["hiding_randomness"] + expected["binding_randomness"]))
        made = nonces[number] = Nonces(shares[number], randomness.read)
        assert b"".join(made._secrets).hex() == expected["hiding_nonce"] + expected["binding_nonce"]
        assert made.commitment.hex() == expected["hiding_commitment"] + expected["binding_commitment"]
    signing = SigningRound(key, message, {number: pair.commitment for number, pair in nonces.items()})
    parts = {}
    for number, expected in holders.items():
        assert signing.binding_factor_input(number).hex() == expected["binding_factor_input"]
        assert signing.binding_factor(number).hex() == expected["binding_factor"]
        parts[number] = signing.sign_share(number, shares[number], nonces[number])
        assert parts[number].hex() == expected["part"]
        signing.check_signature_share(number, parts[number], multiply_base(shares[number]))
    assert signing.aggregate(parts).hex() == VECTOR["signature"]


@pytest.mark.parametrize(
    ("numbers", "expected"), [([1], [1]), ([1, 2], [2, -1]), ([3, 1, 2], [1, 3, -3]), ([2, 4], [2, -1])]
)
def test_lagrange_coefficients_interpolate_at_zero(numbers: list[int], expected: list[int]) -> None:
    coefficients = [int.from_bytes(lagrange_coefficient(number, numbers), "little") for number in numbers]

    assert coefficients == [coefficient % ORDER for coefficient in expected]


def test_all_holders_together_make_a_signature_that_openssl_accepts() -> None:
    signing, parts = sign()

    Ed25519PublicKey.from_public_bytes(KEY).verify(signing.aggregate(parts), MESSAGE)


@pytest.mark.parametrize("numbers", [*combinations(SHARES, 1), *combinations(SHARES, 2)], ids=str)
def test_openssl_refuses_a_signature_that_lacks_a_holder(numbers: tuple[int, ...]) -> None:
    signing, parts = sign({number: SHARES[number] for number in numbers})

    with pytest.raises(InvalidSignature):
        Ed25519PublicKey.from_public_bytes(KEY).verify(signing.aggregate(parts), MESSAGE)


def test_a_signature_share_is_refused_for_another_holder_message_or_set_of_commitments() -> None:
    signing, parts = sign()
    point = multiply_base(SHARES[1])
    other_message = SigningRound(KEY, b"another message", signing.commitments)
    other_commitments = SigningRound(KEY, MESSAGE, {**signing.commitments, 3: signing.commitments[2]})

    signing.check_signature_share(1, parts[1], point)
    for checking, part in [(signing, parts[2]), (other_message, parts[1]), (other_commitments, parts[1])]:
        with pytest.raises(QuorumsealError, match="signature share of holder 1 is invalid"):
            checking.check_signature_share(1, part, point)


def test_a_signature_share_that_is_not_a_canonical_nonzero_scalar_is_refused() -> None:
    signing, parts = sign()
    unreduced = (int.from_bytes(parts[1], "little") + ORDER).to_bytes(32, "little")

    for wrong in (unreduced, bytes(32), b"\xff" * 32, parts[1][:31], parts[1] + b"\0"):
        with pytest.raises(QuorumsealError, match="not a valid Ed25519 scalar"):
            signing.check_signature_share(1, wrong, multiply_base(SHARES[1]))
        with pytest.raises(QuorumsealError, match="not a valid Ed25519 scalar"):
            signing.aggregate({**parts, 1: wrong})


def test_a_signature_share_is_refused_if_the_holders_point_is_the_identity() -> None:
    signing, parts = sign()

    with pytest.raises(QuorumsealError, match="not a valid point"):
        signing.check_signature_share(1, parts[1], points.IDENTITY)


def test_nonces_cannot_be_used_for_a_second_signature_share() -> None:
    signing, nonces = start_round()
    signing.sign_share(1, SHARES[1], nonces[1])

    with pytest.raises(QuorumsealError, match="already been used"):
        SigningRound(KEY, b"another message", signing.commitments).sign_share(1, SHARES[1], nonces[1])


@pytest.mark.parametrize("sources", [{1: 2, 2: 1, 3: 3}, {2: 2, 3: 3}], ids=["swapped", "missing"])
def test_a_holder_refuses_a_round_without_its_commitment_and_discards_its_nonces(
    sources: dict[int, int],
) -> None:
    signing, nonces = start_round()
    altered = SigningRound(
        KEY, MESSAGE, {number: nonces[source].commitment for number, source in sources.items()}
    )

    with pytest.raises(QuorumsealError, match="does not match this holder's nonces"):
        altered.sign_share(1, SHARES[1], nonces[1])
    with pytest.raises(QuorumsealError, match="already been used"):
        signing.sign_share(1, SHARES[1], nonces[1])


@pytest.mark.parametrize(
    "encodings",
    [
        pytest.param([points.IDENTITY], id="identity"),
        pytest.param(points.SMALL_ORDER, id="small order"),
        pytest.param(points.MIXED_ORDER, id="mixed order"),
        pytest.param(points.NON_CANONICAL, id="non-canonical"),
        pytest.param([points.OFF_THE_CURVE], id="off the curve"),
        pytest.param([b"", KEY[:31], KEY + b"\0"], id="wrong length"),
    ],
)
def test_an_invalid_point_is_refused_alone_and_in_either_half_of_a_commitment(encodings: list[bytes]) -> None:
    for wrong in encodings:
        with pytest.raises(QuorumsealError, match="not a valid point"):
            check_point(wrong)
        for commitment in (wrong + KEY, KEY + wrong):
            nonces = Nonces(SHARES[1], Random(1).randbytes)
            signing = SigningRound(KEY, MESSAGE, {1: nonces.commitment, 2: commitment})
            with pytest.raises(QuorumsealError, match="not a valid point"):
                signing.sign_share(1, SHARES[1], nonces)


def test_adding_a_value_that_is_not_on_the_curve_is_an_error() -> None:
    with pytest.raises(QuorumsealError, match="not a point on"):
        add_points([KEY, points.OFF_THE_CURVE])
