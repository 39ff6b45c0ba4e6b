# SPDX-License-Identifier: Apache-2.0
"""Runs the rounds of distributed key generation (DKG), resharing, and FROST signing from the coordinator.

The coordinator relays and checks the holders' public messages, and never sees a secret.

The signing rounds let the coordinator use a threshold key like an ordinary private key.
"""

import time
from collections import defaultdict
from collections.abc import Mapping, Sequence
from contextlib import suppress
from random import SystemRandom
from typing import Final

from coordinator.release_key.long_polling import HolderPollQueue, PendingPoll, holders_error
from quorumseal.errors import QuorumsealError
from quorumseal.frozen import replace
from quorumseal.proofs.signatures.keys import PublicKey
from quorumseal.proofs.strict_json.values import digest_of
from quorumseal.release_key.dkg import (
    DkgContribution,
    DkgParams,
    Participant,
    ThresholdKey,
    check_contribution,
)
from quorumseal.release_key.frost import SigningRound
from quorumseal.release_key.threshold_protocol import (
    HolderFailure,
    HolderRequest,
    HolderResponse,
    HoldersMissingError,
    NonceCommitment,
    PartialSignRequest,
)

HOLDERS_SECONDS: Final = 3.0
"""How long to wait for holders whose agents are not currently connected."""


def make_key(polls: HolderPollQueue, params: DkgParams, old: ThresholdKey | None = None) -> ThresholdKey:
    """Collect and check the dealers' contributions, and have every holder confirm the resulting key.

    Args:
        old: For a reshare, the previous record of the key.

    Raises:
        HoldersMissingError: A holder was unavailable, refused, or sent invalid data.
    """
    contributions = {
        participant: _find_contribution(params, participant.name, response, old)
        for participant, response in _ask_all(polls, params.dealers, HolderRequest(deal=params)).items()
    }
    invalid = [dealer.name for dealer, contribution in contributions.items() if contribution is None]
    _require_none(dict.fromkeys(invalid, HolderFailure.LIED))
    record = ThresholdKey(plan=params, dealings=tuple(filter(None, map(contributions.get, params.dealers))))
    responses = _ask_all(polls, params.holders, HolderRequest(confirm=record))
    confirmations = tuple(responses[holder].confirmation or b"" for holder in params.holders)
    record = replace(record, confirmations=confirmations)
    _require_none(dict.fromkeys(record.find_unconfirmed(), HolderFailure.LIED))
    return record


def reshare_key(
    polls: HolderPollQueue, old: ThresholdKey, remaining: Sequence[Participant], params: DkgParams
) -> ThresholdKey:
    """Reshare a key to the holders in ``params``, if enough ``remaining`` holders have explicitly agreed."""
    present = polls.list_present()
    ready = [participant for participant in remaining if present.get(participant) == old.digest]
    responses = polls.ask(polls.take(ready, len(ready), seconds=HOLDERS_SECONDS), HolderRequest(agree=params))
    agreeing = [participant for participant, response in responses.items() if response.agrees]
    if len(agreeing) < old.plan.needed:
        others = (holder for holder in remaining if holder not in agreeing)
        raise holders_error(
            {other: HolderFailure.UNDECIDED if other in responses else HolderFailure.AWAY for other in others}
        )
    # The dealers are chosen at random. With a fixed choice, a holder who agrees but never contributes could
    # block the reshare forever.
    dealers = SystemRandom().sample(agreeing, old.plan.needed)
    return make_key(polls, replace(params, old_holders=tuple(dealers)), old)


def _ask_all(
    polls: HolderPollQueue, holders: Sequence[Participant], request: HolderRequest
) -> Mapping[Participant, HolderResponse]:
    """Send a request to all of ``holders``, and raise an error unless every holder complies.

    An accusation of sending an invalid share counts only if it names a dealer. Without this restriction, one
    holder could put the blame on all other holders.
    """
    taken = polls.take(holders, len(holders), seconds=HOLDERS_SECONDS)
    if not taken:
        raise holders_error(dict.fromkeys({*holders} - polls.list_present().keys(), HolderFailure.AWAY))
    responses = polls.ask(taken, request)
    refused = {
        participant: response
        for participant, response in responses.items()
        if not (response.dealing or response.confirmation)
    }
    dealers = {contribution.dealer for contribution in request.confirm.dealings} if request.confirm else set()
    accused = dealers.intersection(name for response in refused.values() for name in response.wrong_dealers)
    _require_none(
        {participant.name: HolderFailure.SILENT for participant in holders if participant not in responses}
        | {participant.name: HolderFailure.REFUSED for participant in refused}
        | dict.fromkeys(accused, HolderFailure.ACCUSED)
    )
    return responses


def _require_none(faults: Mapping[str, HolderFailure]) -> None:
    if faults:
        raise HoldersMissingError(faults)


def _find_contribution(
    params: DkgParams, dealer: str, response: HolderResponse, old: ThresholdKey | None
) -> DkgContribution | None:
    """Return the contribution in a dealer's response, or None if it is missing or fails the public checks."""
    contribution = response.dealing
    if contribution is None or contribution.dealer != dealer:
        return None
    try:
        check_contribution(params, contribution, old)
    except QuorumsealError:
        return None
    return contribution


SIGNERS_SECONDS: Final = 3.0
"""How long to wait for enough holders to connect. A running agent polls again right after each request."""
_MAX_DELAY_SECONDS: Final = 1.0
"""Holders who have delayed the signing of a release by more than this are asked last."""


class ThresholdSigner:
    """Signs the messages of one release by collecting signature shares from the key share holders.

    Holders are asked in the given order. If a holder fails, the signer retries with the remaining holders.
    """

    def __init__(
        self,
        record: ThresholdKey,
        holders: Sequence[Participant],
        needed: int,
        polls: HolderPollQueue,
        request: str,
    ) -> None:
        self._record, self._holders, self._needed = record, holders, needed
        self._polls, self._request = polls, request
        self.faults: dict[Participant, HolderFailure] = {}
        """The holders who timed out, refused, or sent invalid data.

        Failed holders are not asked again to sign this release.
        """
        self.honest = set[Participant]()
        """The holders who contributed to a valid signature."""
        self._delays = defaultdict[Participant, float](float)
        """The seconds spent waiting for each holder, which exposes a holder who always responds slowly."""

    @property
    def public(self) -> PublicKey:
        return self._record.public_key

    def sign(self, message: bytes) -> bytes:
        """Return the signature of ``message``. Raise ``HoldersMissingError`` if too few holders take part."""
        signature, shares = None, self._record.digest
        while signature is None:
            remaining = [holder for holder in self._holders if holder not in self.faults]
            remaining.sort(key=lambda participant: self._delays[participant] // _MAX_DELAY_SECONDS)
            seconds = SIGNERS_SECONDS if len(remaining) >= self._needed else 0
            taken = self._polls.take(remaining, self._needed, seconds=seconds, shares=shares)
            if not taken:
                present = self._polls.list_present()
                away = {holder: HolderFailure.AWAY for holder in remaining if present.get(holder) != shares}
                raise holders_error(self.faults | away)
            signature = self._try_to_sign(message, taken)
        return signature

    def _try_to_sign(self, message: bytes, taken: Mapping[Participant, PendingPoll]) -> bytes | None:
        """Run one signing round. If the round fails, record the responsible holders and return None."""
        numbers = {participant: self._record.plan.number_of(participant.name) for participant in taken}
        commitments = {numbers[participant]: call.commitment for participant, call in taken.items()}
        signing = SigningRound(self.public.raw, message, commitments)
        signers = tuple(
            NonceCommitment(number=number, commitment=points) for number, points in commitments.items()
        )
        request = PartialSignRequest(
            shares=self._record.digest, request=self._request, message=digest_of(message), signers=signers
        )
        started, responses = time.monotonic(), self._polls.ask(taken, HolderRequest(sign=request))
        parts = {participant: answer.part for participant, answer in responses.items() if answer.part}
        if len(parts) == len(taken):
            self._delays[[*responses][-1]] += time.monotonic() - started
            with suppress(QuorumsealError):  # Verifying the sum is much faster than verifying every share.
                signature = signing.aggregate({numbers[holder]: part for holder, part in parts.items()})
                self.public.verify(signature, message)
                self.honest.update(parts)
                return signature
        for holder in taken:
            if holder not in parts:
                self.faults[holder] = HolderFailure.REFUSED if holder in responses else HolderFailure.SILENT
                continue
            try:
                signing.check_signature_share(
                    numbers[holder], parts[holder], self._record.public_share(holder.name)
                )
            except QuorumsealError:
                self.faults[holder] = HolderFailure.LIED
        return None
