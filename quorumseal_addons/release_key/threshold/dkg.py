# SPDX-License-Identifier: Apache-2.0
"""How holders get their shares, while no machine ever has the key (SimplPedPop).

Each dealer deals a secret to all holders, and the key is the sum of these secrets.  For a new key, all
holders deal.  To hand a key on, as many old holders as sign deal their shares to the new ones, and the public
key stays.  The shares are encrypted, so all that is written here may be public: a share follows from it and
its holder's agent key.
"""

from collections.abc import Callable, Iterator
from functools import lru_cache
from typing import Annotated, Final, TypeAlias

from nacl import bindings
from nacl.exceptions import CryptoError

from quorumseal.errors import QuorumsealError
from quorumseal.governance.key_share_holders import confirmation_text
from quorumseal.kernel.signers import Key
from quorumseal.proofs.signatures.keys import Ed25519PrivateKey, PublicKey, Scheme
from quorumseal.proofs.strict_json.document import JsonValue, read_json, write_json
from quorumseal.proofs.strict_json.fields import FieldReader
from quorumseal.proofs.strict_json.objects import (
    Bounds,
    Hash,
    JsonObject,
    Name,
    hex_format,
)
from quorumseal.proofs.strict_json.values import digest_of
from quorumseal.rules.policy_settings import MAX_HOLDERS, AgentKey, Confirmation
from quorumseal_addons.release_key.threshold.ed25519_group import (
    ThresholdKeyError,
    add_points,
    add_scalars,
    check_point,
    check_scalar,
    evaluate,
    evaluate_public,
    find_weight,
    multiply_base,
    multiply_point,
    multiply_scalars,
    reduce_scalar,
)
from quorumseal_addons.release_key.threshold.frost import Nonces, SigningRound

_CONTEXT_BYTES: Final = 32
_SCALAR_BYTES: Final = 32
_DEALING: Final = b"quorumseal dealing\n"
_HANDED_ON: Final = b"quorumseal handed on\n"
_Signature: TypeAlias = Annotated[bytes, hex_format(64)]
_EncryptedShare: TypeAlias = Annotated[bytes, hex_format(_SCALAR_BYTES + _CONTEXT_BYTES + 48)]
"""A share and what it is for, which only its holder's agent key opens."""


class Participant(JsonObject):
    """A signer who has a share, by the agent that keeps it."""

    name: Name
    agent: Hash

    @property
    def agent_key(self) -> PublicKey:
        return PublicKey.from_raw(Scheme.ED25519, self.agent)


class DkgParams(JsonObject):
    """Who gets shares, and how many of them sign."""

    organisation: Name
    needed: Annotated[int, Bounds(2, MAX_HOLDERS)]
    holders: Annotated[tuple[Participant, ...], Bounds(2, MAX_HOLDERS)]
    session: Hash
    """Random, so that no dealing fits into another plan."""
    old_holders: tuple[Participant, ...] = ()
    """Who hands an existing key on; none for a new key, which all holders deal."""

    def __post_init__(self) -> None:
        names = {participant.name for participant in self.holders}
        if len(names) < len(self.holders) or self.needed > len(names):
            raise ThresholdKeyError(f"{len(names)} holders cannot make {self.needed} parts")
        if len({participant.name for participant in self.old_holders}) < len(self.old_holders):
            raise ThresholdKeyError("an old holder deals twice")

    @property
    def dealers(self) -> tuple[Participant, ...]:
        return self.old_holders or self.holders

    def number_of(self, name: str) -> int:
        """Return a holder's number, from 1 on."""
        for number, participant in enumerate(self.holders, start=1):
            if participant.name == name:
                return number
        raise ThresholdKeyError(f"{name} is no holder of this key")


class DkgContribution(JsonObject):
    """What one dealer deals: the public halves of a polynomial, and a share for each holder."""

    dealer: Name
    commitments: tuple[Hash, ...]
    shares: tuple[_EncryptedShare, ...]
    proof: _Signature
    """A signature by the dealt secret itself: its dealer knows it."""
    signature: _Signature
    """By the dealer's agent, of that proof."""


class ThresholdKey(JsonObject):
    """A key in shares, with the confirmations of all holders' agents."""

    plan: DkgParams
    dealings: tuple[DkgContribution, ...]
    confirmations: tuple[Confirmation, ...] = ()
    """In the order of the holders: each saw these dealings, and found its share right."""

    def __post_init__(self) -> None:
        due = [
            (participant.name, self.plan.needed, len(self.plan.holders)) for participant in self.plan.dealers
        ]
        if due != [
            (contribution.dealer, len(contribution.commitments), len(contribution.shares))
            for contribution in self.dealings
        ]:
            raise ThresholdKeyError("the dealings are not those of the plan")

    @property
    def public_key(self) -> PublicKey:
        return PublicKey.from_raw(Scheme.ED25519, self._commitments[0])

    @property
    def digest(self) -> str:
        """Name the plan and its dealings, without the confirmations."""
        dealt: list[JsonValue] = [contribution.to_json() for contribution in self.dealings]
        return digest_of(write_json({"plan": self.plan.to_json(), "dealings": dealt}))

    @property
    def _commitments(self) -> list[bytes]:
        return [add_points(each) for each in zip(*(d.commitments for d in self.dealings), strict=True)]

    @property
    def _confirmed_text(self) -> bytes:
        """That of a new key stands for itself, so that the root can check it without these dealings."""
        params = self.plan
        if params.old_holders:
            return _HANDED_ON + self.digest.encode()
        agents = [
            AgentKey(name=participant.name, key=Key.of(participant.agent_key))
            for participant in params.holders
        ]
        key = Key.of(self.public_key).id
        return confirmation_text(params.organisation, key, params.needed, agents, self.digest)

    def public_share(self, name: str) -> bytes:
        return evaluate_public(self._commitments, self.plan.number_of(name))

    def confirm(self, agent: Ed25519PrivateKey) -> bytes:
        """Return the confirmation of a holder who has found no wrong dealer."""
        return agent.sign(self._confirmed_text)

    def find_unconfirmed(self) -> Iterator[str]:
        """Yield the holders whose agents saw something else, or did not find their shares right."""
        said = self._confirmed_text
        confirmed = dict(zip(self.plan.holders, self.confirmations, strict=False))
        for holder in self.plan.holders:
            try:
                holder.agent_key.verify(confirmed.get(holder, b""), said)
            except QuorumsealError:
                yield holder.name

    def check_confirmations(self) -> None:
        """Refuse a key that not all holders' agents have confirmed."""
        if missing := [*self.find_unconfirmed()]:
            raise ThresholdKeyError(f"{', '.join(missing)} did not confirm this key")


@lru_cache(maxsize=2)
def read_shared_key(data: bytes) -> ThresholdKey:
    fields = FieldReader(read_json(data))
    made = ThresholdKey.read(fields)
    fields.require_all_read()
    return made


def deal_new_secret(
    params: DkgParams, dealer: str, agent: Ed25519PrivateKey, randomness: Callable[[int], bytes]
) -> DkgContribution:
    return _deal(params, dealer, agent, randomness, reduce_scalar(randomness(64)))


def hand_on(
    old: ThresholdKey,
    params: DkgParams,
    dealer: str,
    agent: Ed25519PrivateKey,
    randomness: Callable[[int], bytes],
) -> DkgContribution:
    """Deal an old holder's share to the holders of the next plan."""
    secret = multiply_scalars(_weight_of(old, params, dealer), open_share(old, dealer, agent))
    return _deal(params, dealer, agent, randomness, secret)


def _weight_of(old: ThresholdKey, params: DkgParams, dealer: str) -> bytes:
    """Return the factor of one old share; refuse old holders who do not have the key together."""
    if len(params.old_holders) < old.plan.needed or not {*params.old_holders} <= {*old.plan.holders}:
        raise ThresholdKeyError(f"it takes {old.plan.needed} holders to hand a key on")
    numbers = [old.plan.number_of(participant.name) for participant in params.old_holders]
    return find_weight(old.plan.number_of(dealer), numbers)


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
    said = b"".join((context, *commitments, *shares))
    alone = SigningRound(commitments[0], said, {1: nonces.commitment})
    proof = alone.join_parts({1: alone.make_part(1, secret, nonces)})
    return DkgContribution(
        dealer=dealer,
        commitments=commitments,
        shares=shares,
        proof=proof,
        signature=agent.sign(_DEALING + proof),
    )


def _context_of(params: DkgParams, dealer: str) -> bytes:
    return bytes.fromhex(
        digest_of(write_json({"plan": params.to_json(), "dealer": dealer})).partition(":")[2]
    )


def check_dealing(params: DkgParams, contribution: DkgContribution, old: ThresholdKey | None = None) -> None:
    """Refuse a dealing that is wrong for all to see; of a key that is handed on, with its ``old`` shares."""
    dealer = next(
        (participant for participant in params.dealers if participant.name == contribution.dealer), None
    )
    if dealer is None:
        raise ThresholdKeyError(f"{contribution.dealer} is no dealer of this key")
    if (len(contribution.commitments), len(contribution.shares)) != (params.needed, len(params.holders)):
        raise ThresholdKeyError(f"{contribution.dealer} deals to others than the plan names")
    for commitment in contribution.commitments:
        check_point(commitment)
    secret = PublicKey.from_raw(Scheme.ED25519, contribution.commitments[0])
    secret.verify(
        contribution.proof,
        b"".join((_context_of(params, contribution.dealer), *contribution.commitments, *contribution.shares)),
    )
    dealer.agent_key.verify(contribution.signature, _DEALING + contribution.proof)
    if old is not None:
        due = multiply_point(
            _weight_of(old, params, contribution.dealer), old.public_share(contribution.dealer)
        )
        if due != contribution.commitments[0]:
            raise ThresholdKeyError(f"{contribution.dealer} deals another secret than their share")


def find_wrong_dealers(made: ThresholdKey, name: str, agent: Ed25519PrivateKey) -> Iterator[str]:
    """Yield the dealers whose dealing is wrong, or whose share for this holder is."""
    for contribution in made.dealings:
        try:
            check_dealing(made.plan, contribution)
            share = _open(made.plan, contribution, name, agent)
            if multiply_base(share) != evaluate_public(contribution.commitments, made.plan.number_of(name)):
                yield contribution.dealer
        except QuorumsealError:
            yield contribution.dealer


def open_share(made: ThresholdKey, name: str, agent: Ed25519PrivateKey) -> bytes:
    """Return a holder's share.  It is stored nowhere: the agent key opens what was dealt."""
    return add_scalars(_open(made.plan, contribution, name, agent) for contribution in made.dealings)


def _open(params: DkgParams, contribution: DkgContribution, name: str, agent: Ed25519PrivateKey) -> bytes:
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
        raise ThresholdKeyError(f"the share that {contribution.dealer} dealt to {name} cannot be opened")
    return check_scalar(opened[:_SCALAR_BYTES])
