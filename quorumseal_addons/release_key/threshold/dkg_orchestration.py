# SPDX-License-Identifier: Apache-2.0
"""Runs the rounds of distributed key generation (DKG) and resharing from the coordinator.

The coordinator relays and checks the holders' public messages, and never sees a secret.
"""

from collections.abc import Mapping, Sequence
from random import SystemRandom
from typing import Final

from quorumseal.errors import QuorumsealError
from quorumseal.frozen import replace
from quorumseal_addons.release_key.threshold.dkg import (
    DkgContribution,
    DkgParams,
    Participant,
    ThresholdKey,
    check_contribution,
)
from quorumseal_addons.release_key.threshold.long_polling import (
    HolderFailure,
    HolderPollQueue,
    HoldersMissingError,
    holders_error,
)
from quorumseal_addons.release_key.threshold.protocol import HolderRequest, HolderResponse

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
    _require_none(
        {
            participant.name: HolderFailure.LIED
            for participant, contribution in contributions.items()
            if contribution is None
        }
    )
    record = ThresholdKey(plan=params, dealings=tuple(filter(None, map(contributions.get, params.dealers))))
    responses = _ask_all(polls, params.holders, HolderRequest(confirm=record))
    record = replace(
        record,
        confirmations=tuple(responses[participant].confirmation or b"" for participant in params.holders),
    )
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
        others = (participant for participant in remaining if participant not in agreeing)
        raise holders_error(
            {
                participant: HolderFailure.UNDECIDED if participant in responses else HolderFailure.AWAY
                for participant in others
            }
        )
    # The dealers are chosen at random. With a fixed choice, a holder who agrees but never contributes could
    # block the reshare forever.
    dealers = SystemRandom().sample(agreeing, old.plan.needed)
    return make_key(polls, replace(params, old_holders=tuple(dealers)), old)


def _ask_all(
    polls: HolderPollQueue, holders: Sequence[Participant], request: HolderRequest
) -> Mapping[Participant, HolderResponse]:
    """Send a request to all of ``holders``, and raise an error unless every holder complies.

    An accusation of sending an invalid share counts only if it names a dealer. Otherwise, one holder could
    put the blame on all other holders.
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
