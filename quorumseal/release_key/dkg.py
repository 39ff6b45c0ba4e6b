# SPDX-License-Identifier: Apache-2.0
"""Distributed key generation (DKG) and resharing, based on the SimplPedPop protocol.

Each *dealer*, a participant who contributes to the key, splits a secret into shares for all holders, and the
private key is the sum of the dealers' secrets. The private key is never computed on any computer. For a new
key, every holder is a dealer and contributes a random secret. For a reshare, a threshold number of the old
holders split their existing shares among the new holders, so the public key stays the same.

Each share is encrypted to the public key of its holder's agent (the Quorumseal program on the holder's
computer), so every object in this module can be public. A holder recomputes their share from the public
record of the DKG and their agent's private key.
"""

from collections.abc import Callable, Iterator
from functools import lru_cache
from typing import Annotated, Final, TypeAlias

from nacl import bindings
from nacl.exceptions import CryptoError

from quorumseal.errors import QuorumsealError
from quorumseal.kernel.signers import Key
from quorumseal.policy.key_share_holders import share_confirmation_message
from quorumseal.proofs.signatures.keys import Ed25519PrivateKey, PublicKey, Scheme
from quorumseal.proofs.strict_json.fields import FieldReader
from quorumseal.proofs.strict_json.objects import (
    Bounds,
    Hash,
    JsonObject,
    Name,
    hex_format,
)
from quorumseal.proofs.strict_json.parser_and_writer import JsonValue, read_json, write_json
from quorumseal.proofs.strict_json.values import digest_of
from quorumseal.release_key.frost import (
    Nonces,
    SigningRound,
    ThresholdKeyError,
    add_points,
    add_scalars,
    check_point,
    check_scalar,
    evaluate,
    evaluate_public,
    lagrange_coefficient,
    multiply_base,
    multiply_point,
    multiply_scalars,
    reduce_scalar,
)
from quorumseal.statements.policy_settings import MAX_HOLDERS, AgentKey, Confirmation

_CONTEXT_BYTES: Final = 32
_SCALAR_BYTES: Final = 32
_DEALING: Final = b"quorumseal dealing\n"
_HANDED_ON: Final = b"quorumseal handed on\n"
_Signature: TypeAlias = Annotated[bytes, hex_format(64)]
_EncryptedShare: TypeAlias = Annotated[bytes, hex_format(_SCALAR_BYTES + _CONTEXT_BYTES + 48)]
"""A share and a hash that binds it to its DKG session and dealer, encrypted to the holder's agent key."""


class Participant(JsonObject):
    """A key share holder, identified by the signer's name and the public key of the signer's agent."""

    name: Name
    agent: Hash

    @property
    def agent_key(self) -> PublicKey:
        return PublicKey.from_raw(Scheme.ED25519, self.agent)


class DkgParams(JsonObject):
    """The parameters of a DKG session: who receives shares, and how many holders are ``needed`` to sign."""

    organization: Name
    needed: Annotated[int, Bounds(2, MAX_HOLDERS)]
    holders: Annotated[tuple[Participant, ...], Bounds(2, MAX_HOLDERS)]
    session: Hash
    """A random session ID, which prevents a contribution from being replayed in another session."""
    old_holders: tuple[Participant, ...] = ()
    """The dealers who reshare an existing key.

    The list is empty for a new key, to which all holders contribute.
    """

    def __post_init__(self) -> None:
        names = {participant.name for participant in self.holders}
        if len(names) < len(self.holders) or self.needed > len(names):
            raise ThresholdKeyError(f"{len(names)} distinct holders cannot form this {self.needed}-of-n key")
        if len({participant.name for participant in self.old_holders}) < len(self.old_holders):
            raise ThresholdKeyError("an old holder is listed as a dealer twice")

    @property
    def dealers(self) -> tuple[Participant, ...]:
        """The participants who contribute a secret: the old holders in a reshare, or else all holders."""
        return self.old_holders or self.holders

    def number_of(self, name: str) -> int:
        """Return a holder's participant number, which starts at 1."""
        for number, participant in enumerate(self.holders, start=1):
            if participant.name == name:
                return number
        raise ThresholdKeyError(f"{name} does not hold a share of this key")


class DkgContribution(JsonObject):
    """One dealer's contribution: commitments to a secret polynomial, and an encrypted share per holder."""

    dealer: Name
    commitments: tuple[Hash, ...]
    shares: tuple[_EncryptedShare, ...]
    proof: _Signature
    """A proof of possession, signed with the dealer's secret itself, which prevents a rogue-key attack."""
    signature: _Signature
    """The signature of ``proof`` by the dealer's agent key, which authenticates the contribution."""


class ThresholdKey(JsonObject):
    """The public record of a threshold key: its DKG parameters, contributions, and holder confirmations."""

    plan: DkgParams
    dealings: tuple[DkgContribution, ...]
    confirmations: tuple[Confirmation, ...] = ()
    """One signature per holder, in order, confirming that they saw these contributions and a valid share."""

    def __post_init__(self) -> None:
        expected = [(dealer.name, self.plan.needed, len(self.plan.holders)) for dealer in self.plan.dealers]
        found = [(dealing.dealer, len(dealing.commitments), len(dealing.shares)) for dealing in self.dealings]
        if found != expected:
            raise ThresholdKeyError("the DKG contributions do not match the DKG parameters")

    @property
    def public_key(self) -> PublicKey:
        """The group public key, against which the threshold signatures verify."""
        return PublicKey.from_raw(Scheme.ED25519, self._commitments[0])

    @property
    def digest(self) -> str:
        """The digest that identifies this set of shares. The digest does not cover the confirmations."""
        contributions: list[JsonValue] = [contribution.to_json() for contribution in self.dealings]
        return digest_of(write_json({"plan": self.plan.to_json(), "dealings": contributions}))

    @property
    def _commitments(self) -> list[bytes]:
        by_dealer = (contribution.commitments for contribution in self.dealings)
        return [add_points(points) for points in zip(*by_dealer, strict=True)]

    @property
    def _confirmed_text(self) -> bytes:
        """The message that each holder signs to confirm the key.

        For a new key, the policy administrators can verify this message without having the contributions.
        """
        params = self.plan
        if params.old_holders:
            return _HANDED_ON + self.digest.encode()
        agents = [AgentKey(name=holder.name, key=Key.of(holder.agent_key)) for holder in params.holders]
        key = Key.of(self.public_key).id
        return share_confirmation_message(params.organization, key, params.needed, agents, self.digest)

    def public_share(self, name: str) -> bytes:
        """Return the public counterpart of a holder's share, which verifies their signature shares."""
        return evaluate_public(self._commitments, self.plan.number_of(name))

    def confirm(self, agent: Ed25519PrivateKey) -> bytes:
        """Sign a holder's confirmation. The caller must first check that every contribution is valid."""
        return agent.sign(self._confirmed_text)

    def find_unconfirmed(self) -> Iterator[str]:
        """Yield the names of the holders whose confirmation of this key is missing or invalid."""
        message = self._confirmed_text
        confirmed = dict(zip(self.plan.holders, self.confirmations, strict=False))
        for holder in self.plan.holders:
            try:
                holder.agent_key.verify(confirmed.get(holder, b""), message)
            except QuorumsealError:
                yield holder.name

    def check_confirmations(self) -> None:
        """Raise ``ThresholdKeyError`` unless the agent of every holder has confirmed this key."""
        if unconfirmed := [*self.find_unconfirmed()]:
            raise ThresholdKeyError(f"{', '.join(unconfirmed)} did not confirm this key")


@lru_cache(maxsize=2)
def read_threshold_key(data: bytes) -> ThresholdKey:
    """Parse the public record of a threshold key, without verifying its contributions or confirmations."""
    fields = FieldReader(read_json(data))
    record = ThresholdKey.read(fields)
    fields.require_all_read()
    return record


def deal_new_secret(
    params: DkgParams, dealer: str, agent: Ed25519PrivateKey, randomness: Callable[[int], bytes]
) -> DkgContribution:
    """Return a dealer's contribution to a new key, based on a fresh random secret."""
    return _deal(params, dealer, agent, randomness, reduce_scalar(randomness(64)))


def deal_existing_share(
    old: ThresholdKey,
    params: DkgParams,
    dealer: str,
    agent: Ed25519PrivateKey,
    randomness: Callable[[int], bytes],
) -> DkgContribution:
    """Return a dealer's contribution to a reshare, which splits their old share among the new holders."""
    secret = multiply_scalars(_dealer_coefficient(old, params, dealer), open_share(old, dealer, agent))
    return _deal(params, dealer, agent, randomness, secret)


def _dealer_coefficient(old: ThresholdKey, params: DkgParams, dealer: str) -> bytes:
    """Return the Lagrange coefficient for a dealer's share, after checking that enough old holders deal."""
    if len(params.old_holders) < old.plan.needed or not {*params.old_holders} <= {*old.plan.holders}:
        raise ThresholdKeyError(f"resharing this key requires {old.plan.needed} of its current holders")
    numbers = [old.plan.number_of(participant.name) for participant in params.old_holders]
    return lagrange_coefficient(old.plan.number_of(dealer), numbers)


def _deal(
    params: DkgParams,
    dealer: str,
    agent: Ed25519PrivateKey,
    randomness: Callable[[int], bytes],
    secret: bytes,
) -> DkgContribution:
    coefficients = [secret, *(reduce_scalar(randomness(64)) for _ in range(params.needed - 1))]
    commitments, context = tuple(map(multiply_base, coefficients)), _context_of(params, dealer)
    shares = tuple(
        bindings.crypto_box_seal(
            evaluate(coefficients, number) + context,
            bindings.crypto_sign_ed25519_pk_to_curve25519(holder.agent),
        )
        for number, holder in enumerate(params.holders, start=1)
    )
    nonces = Nonces(secret, randomness)
    message = b"".join((context, *commitments, *shares))
    proof_round = SigningRound(commitments[0], message, {1: nonces.commitment})
    proof = proof_round.aggregate({1: proof_round.sign_share(1, secret, nonces)})
    signature = agent.sign(_DEALING + proof)
    return DkgContribution(
        dealer=dealer, commitments=commitments, shares=shares, proof=proof, signature=signature
    )


def _context_of(params: DkgParams, dealer: str) -> bytes:
    return bytes.fromhex(
        digest_of(write_json({"plan": params.to_json(), "dealer": dealer})).partition(":")[2]
    )


def check_contribution(
    params: DkgParams, contribution: DkgContribution, old: ThresholdKey | None = None
) -> None:
    """Run the checks on a DKG contribution that require no secret, and raise an error if any check fails.

    Args:
        old: For a reshare, the previous record of the key. The dealer's secret must match their old share.
    """
    dealer = next((dealer for dealer in params.dealers if dealer.name == contribution.dealer), None)
    if dealer is None:
        raise ThresholdKeyError(f"{contribution.dealer} is not a dealer for this key")
    if (len(contribution.commitments), len(contribution.shares)) != (params.needed, len(params.holders)):
        raise ThresholdKeyError(f"the contribution of {contribution.dealer} does not match the parameters")
    for commitment in contribution.commitments:
        check_point(commitment)
    secret = PublicKey.from_raw(Scheme.ED25519, contribution.commitments[0])
    context = _context_of(params, contribution.dealer)
    secret.verify(contribution.proof, b"".join((context, *contribution.commitments, *contribution.shares)))
    dealer.agent_key.verify(contribution.signature, _DEALING + contribution.proof)
    if old is not None:
        expected = multiply_point(
            _dealer_coefficient(old, params, contribution.dealer), old.public_share(contribution.dealer)
        )
        if expected != contribution.commitments[0]:
            raise ThresholdKeyError(f"{contribution.dealer} reshared a secret that is not their key share")


def find_dishonest_dealers(record: ThresholdKey, name: str, agent: Ed25519PrivateKey) -> Iterator[str]:
    """Yield the dealers whose contribution is invalid, or who sent an invalid share to holder ``name``."""
    for contribution in record.dealings:
        try:
            check_contribution(record.plan, contribution)
            share = _decrypt_share(record.plan, contribution, name, agent)
            if multiply_base(share) != evaluate_public(contribution.commitments, record.plan.number_of(name)):
                yield contribution.dealer
        except QuorumsealError:
            yield contribution.dealer


def open_share(record: ThresholdKey, name: str, agent: Ed25519PrivateKey) -> bytes:
    """Decrypt and return a holder's secret key share, which is never stored in unencrypted form."""
    return add_scalars(_decrypt_share(record.plan, dealing, name, agent) for dealing in record.dealings)


def _decrypt_share(
    params: DkgParams, contribution: DkgContribution, name: str, agent: Ed25519PrivateKey
) -> bytes:
    public, secret = bindings.crypto_sign_seed_keypair(agent.seed)
    try:
        opened = bindings.crypto_box_seal_open(
            contribution.shares[params.number_of(name) - 1],
            bindings.crypto_sign_ed25519_pk_to_curve25519(public),
            bindings.crypto_sign_ed25519_sk_to_curve25519(secret),
        )
    except CryptoError:
        opened = b""
    if opened[_SCALAR_BYTES:] != _context_of(params, contribution.dealer):
        raise ThresholdKeyError(f"the share that {contribution.dealer} sent to {name} cannot be decrypted")
    return check_scalar(opened[:_SCALAR_BYTES])
