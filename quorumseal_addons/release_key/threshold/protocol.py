# SPDX-License-Identifier: Apache-2.0
"""What a coordinator asks the holders of a key in shares, and what they answer.  Neither trusts the other."""

from typing import Annotated, Final, TypeAlias

from quorumseal.proofs.strict_json.document import canonical_json
from quorumseal.proofs.strict_json.objects import Bounds, Digest, JsonObject, Name, hex_format
from quorumseal.rules.policy_settings import MAX_HOLDERS, MIN_NEEDED_HOLDERS, Confirmation
from quorumseal_addons.release_key.threshold.dkg import DkgContribution, DkgParams, ThresholdKey

HOLDING: Final = "key-shares"
"""The add-on's name in a ``HolderPoll``."""
ORDERING: Final = "new-key-shares"
"""Its name in a ``KeyGenerationRequest``."""
_Commitment: TypeAlias = Annotated[bytes, hex_format(64)]


class NonceCommitment(JsonObject):
    """The nonces that one holder has committed to."""

    number: Annotated[int, Bounds(1)]
    commitment: _Commitment


class PartialSignRequest(JsonObject):
    """It brings no message: each holder derives those from the release."""

    shares: Digest
    """A key that was handed on has new ones."""
    request: Digest
    message: Digest
    signers: Annotated[tuple[NonceCommitment, ...], Bounds(0, MAX_HOLDERS)]


class StoredThresholdKey(JsonObject):
    """The policy's key, unless the coordinator has lost it."""

    key: ThresholdKey | None = None


class HolderRequest(JsonObject):
    """It has one of these."""

    deal: DkgParams | None = None
    """Deal a new secret, or hand the old key on, as the plan says."""
    agree: DkgParams | None = None
    """Say whether this holder has agreed to hand the key on."""
    confirm: ThresholdKey | None = None
    """Check all dealings, and sign that they are right."""
    compare: StoredThresholdKey | None = None
    """Keep this copy, or send a newer one."""
    sign: PartialSignRequest | None = None


class HolderResponse(JsonObject):
    """What the question asks for; an error has none of it, and its holder's own agent says why."""

    wrong_dealers: Annotated[tuple[Name, ...], Bounds(0, MAX_HOLDERS)] = ()
    """Those who dealt this holder a wrong share, as the holder says."""
    agrees: bool | None = None
    dealing: DkgContribution | None = None
    confirmation: Confirmation | None = None
    newer: ThresholdKey | None = None
    part: Annotated[bytes, hex_format(32)] | None = None


class HolderPoll(JsonObject):
    """An agent answers the last question, and waits for the next."""

    answer: HolderResponse | None = None
    shares: Digest | None = None
    """Of which it has one."""
    commitment: _Commitment | None = None
    """To nonces for one signature."""


class KeyGenerationRequest(JsonObject):
    """A member of the root wants a new key."""

    names: Annotated[frozenset[Name], Bounds(MIN_NEEDED_HOLDERS, MAX_HOLDERS)]
    needed: Annotated[int, Bounds(MIN_NEEDED_HOLDERS, MAX_HOLDERS)]


def write_message(message: JsonObject) -> bytes:
    return canonical_json(message.to_json())
