# SPDX-License-Identifier: Apache-2.0
"""The messages that the coordinator and key share holders exchange.

The coordinator and the holders do not trust each other's messages.
"""

from collections.abc import Mapping
from enum import StrEnum
from typing import Annotated, Final, TypeAlias

from quorumseal.errors import UserFacingError
from quorumseal.messages.formatting import all_of
from quorumseal.proofs.strict_json.objects import Bounds, Digest, JsonObject, Name, hex_format
from quorumseal.proofs.strict_json.parser_and_writer import canonical_json
from quorumseal.release_key.dkg import DkgContribution, DkgParams, ThresholdKey
from quorumseal.statements.policy_settings import MAX_HOLDERS, MIN_KEY_THRESHOLD, Confirmation

HOLDER_POLL_RPC: Final = "key-shares"
"""The name of the service RPC that carries a ``HolderPoll``."""
KEY_GENERATION_RPC: Final = "new-key-shares"
"""The name of the service RPC that carries a ``KeyGenerationRequest``."""
_Commitment: TypeAlias = Annotated[bytes, hex_format(64)]


class NonceCommitment(JsonObject):
    """One holder's FROST nonce commitment, with the holder's participant number."""

    number: Annotated[int, Bounds(1)]
    commitment: _Commitment


class PartialSignRequest(JsonObject):
    """A request for a FROST signature share.

    The request contains only the digest of the message. Each holder derives the message from the release.
    """

    shares: Digest
    """The digest of the set of key shares to sign with, which changes whenever the key is reshared."""
    request: Digest
    message: Digest
    signers: Annotated[tuple[NonceCommitment, ...], Bounds(0, MAX_HOLDERS)]


class StoredThresholdKey(JsonObject):
    """The coordinator's record of the policy's threshold key, or no key if the record has been lost."""

    key: ThresholdKey | None = None


class HolderRequest(JsonObject):
    """A request from the coordinator to a key share holder. The coordinator sets exactly one field."""

    deal: DkgParams | None = None
    """Asks the holder for a DKG contribution, either to a new key or to a reshare."""
    agree: DkgParams | None = None
    """Asks whether the holder has agreed to reshare the key with these parameters."""
    confirm: ThresholdKey | None = None
    """Asks the holder to check all DKG contributions and to sign a confirmation."""
    compare: StoredThresholdKey | None = None
    """Asks the holder to store this record of the key, or to return a newer record."""
    sign: PartialSignRequest | None = None


class HolderResponse(JsonObject):
    """A holder's response to a ``HolderRequest``.

    An empty response is a refusal. The reason is printed only by the holder's own agent.
    """

    wrong_dealers: Annotated[tuple[Name, ...], Bounds(0, MAX_HOLDERS)] = ()
    """The dealers whom this holder accuses of sending an invalid share. The accusation is not verified."""
    agrees: bool | None = None
    dealing: DkgContribution | None = None
    confirmation: Confirmation | None = None
    newer: ThresholdKey | None = None
    part: Annotated[bytes, hex_format(32)] | None = None


class HolderPoll(JsonObject):
    """An agent's long poll, which carries the response to the previous request and waits for the next."""

    answer: HolderResponse | None = None
    shares: Digest | None = None
    """The digest of the set of key shares from which this agent holds a share."""
    commitment: _Commitment | None = None
    """A fresh nonce commitment, which is valid for one signature."""


class KeyGenerationRequest(JsonObject):
    """A policy administrator's request for a new threshold key with the given holders and threshold."""

    names: Annotated[frozenset[Name], Bounds(MIN_KEY_THRESHOLD, MAX_HOLDERS)]
    needed: Annotated[int, Bounds(MIN_KEY_THRESHOLD, MAX_HOLDERS)]


def write_message(message: JsonObject) -> bytes:
    """Serialize a protocol message as canonical JSON."""
    return canonical_json(message.to_json())


class HolderFailure(StrEnum):
    """The reason why a key share holder did not take part in signing or key generation."""

    AWAY = "away"
    SILENT = "silent"
    REFUSED = "refused"
    LIED = "lied"
    ACCUSED = "accused"
    UNDECIDED = "undecided"


_FAILURE_TEXTS: Final = {
    HolderFailure.AWAY: "agent is not running",
    HolderFailure.SILENT: "agent did not respond in time",
    HolderFailure.REFUSED: "agent refused; see its output for the reason",
    HolderFailure.LIED: "agent sent invalid data, so investigate that computer",
    HolderFailure.ACCUSED: "agent sent an invalid share, according to another holder",
    HolderFailure.UNDECIDED: "no agreement to reshare yet",
}


class HoldersMissingError(UserFacingError):
    """An error that lists the key share holders who did not take part, grouped by reason."""

    def __init__(self, faults: Mapping[str, HolderFailure]) -> None:
        self.by_fault = {
            str(fault): names
            for fault in HolderFailure
            if (names := tuple(name for name in sorted(faults) if faults[name] is fault))
        }
        message = "; ".join(
            f"{all_of(names)}: {_FAILURE_TEXTS[HolderFailure(fault)]}"
            for fault, names in self.by_fault.items()
        )
        reason = "Not all required holders of the release key took part" + (
            f" ({message})" if message else ""
        )
        is_undecided = HolderFailure.UNDECIDED in self.by_fault
        command = "quorumseal release-key reshare" if is_undecided else "quorumseal agent run"
        next_step = "Ask the key share holders to run:"
        super().__init__("service.holders", reason, next_step, command=command, facts=self.by_fault)
