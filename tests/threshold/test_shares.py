# SPDX-License-Identifier: Apache-2.0
"""Tests that a key depends on every share, and that no holder can choose the key or borrow a proof."""

import os
from collections.abc import Sequence
from hashlib import sha512
from itertools import combinations
from math import comb

import pytest
from nacl import bindings
from nacl.signing import VerifyKey

from quorumseal.errors import QuorumsealError
from quorumseal.frozen import replace
from quorumseal.statements.policy_settings import PublicShare
from quorumseal.threshold.frost import ORDER, Nonces, SigningRound, multiply_base, write_scalar
from quorumseal.threshold.shares import combine_shares, create_share
from tests.harness.agents import code_of
from tests.threshold.points import IDENTITY, NON_CANONICAL, OFF_THE_CURVE, SMALL_ORDER

CREATED = [create_share("acme", "widget", f"holder-{number}", os.urandom) for number in range(1, 12)]
SECRETS = [int.from_bytes(secret, "little") for secret, _ in CREATED]
SHARES = [public for _, public in CREATED]
PROOF_MESSAGE = b'quorumseal key share\n["acme","widget","holder-3"]'


def refusal_of(shares: Sequence[PublicShare]) -> dict[str, object]:
    with pytest.raises(QuorumsealError, match=r"share\.invalid") as raised:
        combine_shares("acme", "widget", shares)
    return dict(raised.value.facts)


def check_third_is_blamed(share: PublicShare) -> None:
    assert refusal_of([*SHARES[:2], share]) == {"cause": "proof", "holder": "holder-3"}


def prove(secret: int, point: bytes) -> PublicShare:
    """Return a share of holder-3 whose proof would be valid if the point's part of small order were ignored.

    The challenge is a multiple of eight, so even the cofactorless verification equation holds.
    """
    for nonce in range(1, 1000):
        commitment = multiply_base(write_scalar(nonce))
        challenge = int.from_bytes(sha512(commitment + point + PROOF_MESSAGE).digest(), "little") % ORDER
        if challenge % 8 == 0:
            proof = commitment + write_scalar(nonce + challenge * secret)
            return PublicShare(holder="holder-3", point=point, proof=proof)
    raise AssertionError


def test_a_proof_is_an_ordinary_signature_of_the_organization_the_product_and_the_holder() -> None:
    assert SHARES[2].point == multiply_base(CREATED[2][0])
    assert VerifyKey(SHARES[2].point).verify(PROOF_MESSAGE, SHARES[2].proof)


def test_a_share_is_64_random_bytes_reduced_modulo_the_group_order() -> None:
    secret, _ = create_share("acme", "widget", "holder-1", lambda size: b"\xff" * size)
    assert int.from_bytes(secret, "little") == (2**512 - 1) % ORDER


@pytest.mark.parametrize("count", [2, 3, 10])
def test_the_key_is_the_value_at_zero_of_the_polynomial_through_the_shares(count: int) -> None:
    """For the points 1 to n, the Lagrange coefficients at zero are alternating binomial coefficients."""
    private = sum((-1) ** index * comb(count, index + 1) * SECRETS[index] for index in range(count))
    assert combine_shares("acme", "widget", SHARES[:count]).raw == multiply_base(write_scalar(private))


@pytest.mark.parametrize("count", [2, 3, 4])
def test_no_set_that_lacks_a_holder_can_sign(count: int) -> None:
    key = combine_shares("acme", "widget", SHARES[:count])
    everyone = range(1, count + 1)
    able = []
    for numbers in (numbers for size in everyone for numbers in combinations(everyone, size)):
        nonces = {number: Nonces(CREATED[number - 1][0], os.urandom) for number in numbers}
        signing = SigningRound(key.raw, b"file", {number: pair.commitment for number, pair in nonces.items()})
        parts = {
            number: signing.sign_share(number, CREATED[number - 1][0], nonces[number]) for number in numbers
        }
        if code_of(lambda: key.verify(signing.aggregate(parts), b"file")) is None:  # noqa: B023
            able.append(numbers)
    assert able == [tuple(everyone)]


@pytest.mark.parametrize("count", [0, 1, 11])
def test_a_key_needs_two_to_ten_shares(count: int) -> None:
    assert refusal_of(SHARES[:count]) == {"cause": "count"}


def test_a_holder_cannot_have_two_shares_even_with_valid_proofs() -> None:
    _, second = create_share("acme", "widget", "holder-1", os.urandom)
    assert refusal_of([*SHARES[:2], second]) == {"cause": "repeated"}


def test_two_holders_cannot_have_the_same_point_even_with_valid_proofs() -> None:
    copy = prove(SECRETS[0], SHARES[0].point)
    combine_shares("acme", "widget", [SHARES[1], copy])
    assert refusal_of([*SHARES[:2], copy]) == {"cause": "repeated"}


def test_the_other_holders_cannot_make_one_holders_point_the_key() -> None:
    """That holder's proof would be a signature of the key, which is 5A - 10B + 10C - 5D + E."""
    first, second, third = SECRETS[:3]
    chosen = write_scalar(first - 2 * second + 2 * third).ljust(64, b"\0")
    _, canceling = create_share("acme", "widget", "holder-4", lambda size: chosen[:size])
    assert refusal_of([*SHARES[:3], canceling, SHARES[4]]) == {"cause": "repeated"}


def test_the_last_holder_cannot_choose_the_key_by_canceling_the_other_points() -> None:
    """The key of three points is 3A - 3B + C, so an attacker who owns the key K publishes K - 3A + 3B."""
    difference = bindings.crypto_core_ed25519_sub(SHARES[1].point, SHARES[0].point)
    tripled = bindings.crypto_scalarmult_ed25519_noclamp(write_scalar(3), difference)
    rogue = bindings.crypto_core_ed25519_add(SHARES[2].point, tripled)
    check_third_is_blamed(replace(SHARES[2], point=rogue))
    check_third_is_blamed(prove(SECRETS[2], rogue))
    # Only someone who knows all the other shares can make the proof, and then the attack does work.
    proven = prove(SECRETS[2] + 3 * (SECRETS[1] - SECRETS[0]), rogue)
    assert combine_shares("acme", "widget", [*SHARES[:2], proven]).raw == SHARES[2].point


def test_shares_that_add_up_to_the_identity_are_refused() -> None:
    secret = 3 * (SECRETS[1] - SECRETS[0])
    shares = [*SHARES[:2], prove(secret, multiply_base(write_scalar(secret)))]
    assert code_of(lambda: combine_shares("acme", "widget", shares)) == "share.bad_value"


@pytest.mark.parametrize(
    "context",
    [("evil", "widget", "holder-3"), ("acme", "gadget", "holder-3"), ("acme", "widget", "holder-4")],
)
def test_a_proof_for_another_organization_product_or_holder_is_refused(context: tuple[str, str, str]) -> None:
    check_third_is_blamed(replace(create_share(*context, os.urandom)[1], holder="holder-3"))


def test_a_damaged_or_borrowed_proof_is_refused() -> None:
    proof = SHARES[2].proof
    unreduced = proof[:32] + (int.from_bytes(proof[32:], "little") + ORDER).to_bytes(32, "little")
    for wrong in (bytes(64), proof[::-1], bytes([proof[0] ^ 1]) + proof[1:], unreduced, SHARES[0].proof):
        check_third_is_blamed(replace(SHARES[2], proof=wrong))


def test_a_point_outside_the_group_is_refused_even_if_its_proof_satisfies_the_equation() -> None:
    for point in (IDENTITY, OFF_THE_CURVE, *SMALL_ORDER, *NON_CANONICAL):
        check_third_is_blamed(prove(0, point))
    for small in SMALL_ORDER:
        mixed = prove(SECRETS[2], bindings.crypto_core_ed25519_add(SHARES[2].point, small))
        assert VerifyKey(mixed.point).verify(PROOF_MESSAGE, mixed.proof)
        check_third_is_blamed(mixed)
