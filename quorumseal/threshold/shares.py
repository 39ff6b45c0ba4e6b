# SPDX-License-Identifier: Apache-2.0
"""Creates the shares of a threshold key, and derives the public key from them.

Any n scalars are an n-of-n Shamir sharing of some secret. Each holder therefore picks a random scalar as its
share, and publishes only the corresponding point. No secret is ever sent, and nobody has to be online. The
public key is the sum of the points, each multiplied by its Lagrange coefficient.

The last holder to publish could choose a point that cancels the others, and would then know the whole private
key (a rogue-key attack). Every point therefore comes with a *proof of possession*, which is an Ed25519
signature by that share alone. It covers the holder's name, so nobody can present another holder's proof.
"""

from collections.abc import Callable, Sequence

from quorumseal.errors import QuorumsealError, require
from quorumseal.kernel.documents import are_distinct
from quorumseal.proofs.signatures.keys import PublicKey, Scheme
from quorumseal.proofs.strict_json.parser_and_writer import canonical_json
from quorumseal.statements.policy_settings import MAX_HOLDERS, MIN_HOLDERS, PublicShare
from quorumseal.threshold import frost


def create_share(
    organization: str, product: str, holder: str, randomness: Callable[[int], bytes]
) -> tuple[bytes, PublicShare]:
    """Return a new secret share, and the point and proof that its holder publishes."""
    secret = frost.reduce_scalar(randomness(64))
    point = frost.multiply_base(secret)

    # With one participant, FROST is plain Ed25519 signing with a scalar, for which libsodium has no function.
    nonces = frost.Nonces(secret, randomness)
    message = _proof_message(organization, product, holder)
    signing = frost.SigningRound(point, message, {1: nonces.commitment})
    signature_share = signing.sign_share(1, secret, nonces)
    proof = signing.aggregate({1: signature_share})

    return secret, PublicShare(holder=holder, point=point, proof=proof)


def combine_shares(organization: str, product: str, shares: Sequence[PublicShare]) -> PublicKey:
    """Verify every share, and return the public key. The holders are numbered from 1 in the given order.

    Raises:
        QuorumsealError: There are too few or too many shares, or one is repeated or has no valid proof.
    """
    require(MIN_HOLDERS <= len(shares) <= MAX_HOLDERS, "share.invalid", cause="count")
    require(are_distinct(share.holder for share in shares), "share.invalid", cause="repeated")
    require(are_distinct(share.point for share in shares), "share.invalid", cause="repeated")

    for share in shares:
        try:
            point = PublicKey.from_raw(Scheme.ED25519, frost.check_point(share.point))
            point.verify(share.proof, _proof_message(organization, product, share.holder))
        except QuorumsealError:
            raise QuorumsealError("share.invalid", cause="proof", holder=share.holder) from None

    numbers = range(1, len(shares) + 1)
    terms = (
        frost.multiply_point(frost.lagrange_coefficient(number, numbers), share.point)
        for number, share in zip(numbers, shares, strict=True)
    )
    key = frost.check_point(frost.add_points(terms))

    # Otherwise, the other holders could cancel their own shares, and turn a proof into the key's signature.
    require(all(share.point != key for share in shares), "share.invalid", cause="repeated")
    return PublicKey.from_raw(Scheme.ED25519, key)


def _proof_message(organization: str, product: str, holder: str) -> bytes:
    return b"quorumseal key share\n" + canonical_json([organization, product, holder])
