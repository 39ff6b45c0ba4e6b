# SPDX-License-Identifier: Apache-2.0
"""What a coordinator asks the holders of a key in shares, and what they answer.  Neither trusts the other."""

from typing import Annotated, Final, TypeAlias

from quorumseal.proofs.strict_json.document import canonical_json
from quorumseal.proofs.strict_json.objects import Between, Digest, JsonObject, Name, hex_format
from quorumseal.rules.terms import MAX_HOLDERS, MIN_NEEDED_HOLDERS, Confirmation
from quorumseal_addons.release_key.shares.sharing import Dealing, SharedKey, SharingPlan

HOLDING: Final = "key-shares"
"""The add-on's name in a ``HolderCall``."""
ORDERING: Final = "new-key-shares"
"""Its name in a ``KeyOrder``."""
_Commitment: TypeAlias = Annotated[bytes, hex_format(64)]


class Committed(JsonObject):
    """The nonces that one holder has committed to."""

    number: Annotated[int, Between(1)]
    commitment: _Commitment


class SigningQuestion(JsonObject):
    """It brings no message: each holder derives those from the release."""

    shares: Digest
    """A key that was handed on has new ones."""
    request: Digest
    message: Digest
    signers: Annotated[tuple[Committed, ...], Between(0, MAX_HOLDERS)]


class CoordinatorCopy(JsonObject):
    """The policy's key, unless the coordinator has lost it."""

    key: SharedKey | None = None


class HolderQuestion(JsonObject):
    """It has one of these."""

    deal: SharingPlan | None = None
    """Deal a new secret, or hand the old key on, as the plan says."""
    agree: SharingPlan | None = None
    """Say whether this holder has agreed to hand the key on."""
    confirm: SharedKey | None = None
    """Check all dealings, and sign that they are right."""
    compare: CoordinatorCopy | None = None
    """Keep this copy, or send a newer one."""
    sign: SigningQuestion | None = None


class HolderAnswer(JsonObject):
    """What the question asks for; a refusal has none of it, and its holder's own agent says why."""

    wrong_dealers: Annotated[tuple[Name, ...], Between(0, MAX_HOLDERS)] = ()
    """Those who dealt this holder a wrong share, as the holder says."""
    agrees: bool | None = None
    dealing: Dealing | None = None
    confirmation: Confirmation | None = None
    newer: SharedKey | None = None
    part: Annotated[bytes, hex_format(32)] | None = None


class HolderCall(JsonObject):
    """An agent answers the last question, and waits for the next."""

    answer: HolderAnswer | None = None
    shares: Digest | None = None
    """Of which it has one."""
    commitment: _Commitment | None = None
    """To nonces for one signature."""


class KeyOrder(JsonObject):
    """A member of the root wants a new key."""

    names: Annotated[frozenset[Name], Between(MIN_NEEDED_HOLDERS, MAX_HOLDERS)]
    needed: Annotated[int, Between(MIN_NEEDED_HOLDERS, MAX_HOLDERS)]


def write_message(message: JsonObject) -> bytes:
    return canonical_json(message.to_json())
