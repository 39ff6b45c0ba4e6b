# SPDX-License-Identifier: Apache-2.0
"""Tests for distributed key generation and resharing, including the detection of dishonest dealers."""

from itertools import combinations
from random import Random

import pytest

from quorumseal.errors import QuorumsealError
from quorumseal.frozen import replace
from quorumseal.proofs.signatures.keys import Ed25519PrivateKey
from quorumseal.proofs.strict_json.parser_and_writer import write_json
from quorumseal.release_key import dkg
from quorumseal.release_key.dkg import (
    DkgParams,
    Participant,
    ThresholdKey,
    check_contribution,
    deal_existing_share,
    deal_new_secret,
    find_dishonest_dealers,
    open_share,
    read_threshold_key,
)
from quorumseal.release_key.frost import Nonces, SigningRound, evaluate

RANDOM = Random(27)
AGENTS = {
    name: Ed25519PrivateKey(RANDOM.randbytes(32))
    for name in ("alice", "bob", "carol", "dan", "erin", "frank")
}


def _holders(*names: str) -> tuple[Participant, ...]:
    return tuple(Participant(name=name, agent=AGENTS[name].public.raw) for name in names)


def _plan(needed: int, *names: str, old: tuple[str, ...] = ()) -> DkgParams:
    return DkgParams(
        organization="acme",
        needed=needed,
        holders=_holders(*names),
        session=RANDOM.randbytes(32),
        old_holders=_holders(*old),
    )


def _make(needed: int, *names: str) -> ThresholdKey:
    params = _plan(needed, *names)
    return ThresholdKey(
        plan=params,
        dealings=tuple(deal_new_secret(params, name, AGENTS[name], RANDOM.randbytes) for name in names),
    )


def _sign(made: ThresholdKey, names: tuple[str, ...]) -> bytes:
    shares = {made.plan.number_of(name): open_share(made, name, AGENTS[name]) for name in names}
    nonces = {number: Nonces(share, RANDOM.randbytes) for number, share in shares.items()}
    signing = SigningRound(
        made.public_key.raw, b"m", {number: pair.commitment for number, pair in nonces.items()}
    )
    parts = {number: signing.sign_share(number, share, nonces[number]) for number, share in shares.items()}
    for name in names:
        number = made.plan.number_of(name)
        signing.check_signature_share(number, parts[number], made.public_share(name))
    return signing.aggregate(parts)


@pytest.mark.slow
def test_any_threshold_of_holders_can_sign_with_a_new_key_and_fewer_cannot() -> None:
    names = ("alice", "bob", "carol", "dan")
    made = _make(3, *names)
    assert all(not list(find_dishonest_dealers(made, name, AGENTS[name])) for name in names)
    for chosen in combinations(names, 3):
        made.public_key.verify(_sign(made, chosen), b"m")
    with pytest.raises(QuorumsealError):
        made.public_key.verify(_sign(made, ("alice", "bob")), b"m")


def test_resharing_keeps_the_public_key_and_lets_the_new_holders_sign() -> None:
    old = _make(2, "alice", "bob", "carol")
    params = _plan(3, "bob", "dan", "erin", "frank", old=("carol", "alice"))
    dealings = tuple(
        deal_existing_share(old, params, name, AGENTS[name], RANDOM.randbytes) for name in ("carol", "alice")
    )
    made = ThresholdKey(plan=params, dealings=dealings)
    assert made.public_key == old.public_key
    assert not list(find_dishonest_dealers(made, "dan", AGENTS["dan"]))
    old.public_key.verify(_sign(made, ("bob", "dan", "frank")), b"m")
    fresh = deal_new_secret(params, "alice", AGENTS["alice"], RANDOM.randbytes)
    with pytest.raises(QuorumsealError, match="not their key share"):
        check_contribution(params, fresh, old)
    wrong = replace(made, dealings=(dealings[0], fresh))
    assert wrong.public_key != old.public_key  # by this a new holder sees it, who has no old shares


def test_a_dealer_with_an_invalid_contribution_is_identified() -> None:
    made, other = _make(2, "alice", "bob", "carol"), _make(2, "alice", "bob", "carol")
    alice, bob, carol = made.dealings
    in_bobs_name = deal_new_secret(made.plan, "bob", AGENTS["frank"], RANDOM.randbytes)
    for wrong in (
        replace(bob, shares=(bob.shares[1], bob.shares[0], bob.shares[2])),
        replace(bob, commitments=(bytes([1]) + bytes(31), bob.commitments[1])),
        other.dealings[1],
        in_bobs_name,
    ):
        bad = replace(made, dealings=(alice, wrong, carol))
        assert list(find_dishonest_dealers(bad, "alice", AGENTS["alice"])) == ["bob"]
    with pytest.raises(QuorumsealError, match="contribution of bob does not match"):
        check_contribution(made.plan, replace(bob, commitments=(*bob.commitments, bob.commitments[1])))


def test_a_dealer_who_encrypts_other_values_than_they_commit_to_is_named(
    monkeypatch: pytest.MonkeyPatch,
) -> None:
    made = _make(2, "alice", "bob")
    with monkeypatch.context() as patched:
        patched.setattr(dkg, "evaluate", lambda coefficients, number: evaluate(coefficients, number + 1))
        wrong = deal_new_secret(made.plan, "bob", AGENTS["bob"], RANDOM.randbytes)
    check_contribution(made.plan, wrong)  # no one else can see it
    bad = replace(made, dealings=(made.dealings[0], wrong))
    assert list(find_dishonest_dealers(bad, "alice", AGENTS["alice"])) == ["bob"]


def test_contributions_that_do_not_match_the_dealers_in_the_dkg_parameters_are_refused() -> None:
    made = _make(2, "alice", "bob", "carol")
    for dealings in (made.dealings[:2], (*made.dealings, made.dealings[0]), made.dealings[::-1]):
        with pytest.raises(QuorumsealError, match="do not match the DKG parameters"):
            replace(made, dealings=dealings)
    with pytest.raises(QuorumsealError, match="not a dealer"):
        check_contribution(made.plan, replace(made.dealings[0], dealer="erin"))


def test_a_key_share_cannot_be_decrypted_by_another_holder() -> None:
    made = _make(2, "alice", "bob")
    with pytest.raises(QuorumsealError, match="cannot be decrypted"):
        open_share(made, "alice", AGENTS["bob"])


def test_a_threshold_key_needs_a_valid_confirmation_from_every_holder() -> None:
    names = ("alice", "bob")
    made = _make(2, *names)
    confirmed = replace(made, confirmations=tuple(made.confirm(AGENTS[name]) for name in names))
    confirmed.check_confirmations()
    assert read_threshold_key(write_json(confirmed.to_json())) == confirmed
    for wrong in (confirmed.confirmations[:1], confirmed.confirmations[::-1]):
        with pytest.raises(QuorumsealError):
            replace(made, confirmations=wrong).check_confirmations()


def test_dkg_parameters_with_fewer_distinct_holders_than_the_threshold_are_refused() -> None:
    for needed, names in ((3, ("alice", "bob")), (2, ("alice", "alice"))):
        with pytest.raises(QuorumsealError, match="cannot form"):
            _plan(needed, *names)


def test_resharing_needs_a_threshold_of_distinct_current_holders() -> None:
    old = _make(2, "alice", "bob", "carol")
    with pytest.raises(QuorumsealError, match="as a dealer twice"):
        _plan(2, "dan", "erin", old=("alice", "alice"))
    for names in (("alice",), ("alice", "frank"), ("frank", "dan")):
        with pytest.raises(QuorumsealError, match="requires 2 of its current holders"):
            deal_existing_share(
                old, _plan(2, "dan", "erin", old=names), "alice", AGENTS["alice"], RANDOM.randbytes
            )
    with pytest.raises(QuorumsealError, match="frank does not hold a share"):
        old.plan.number_of("frank")
