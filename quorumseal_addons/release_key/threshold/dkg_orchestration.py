# SPDX-License-Identifier: Apache-2.0
"""The coordinator has holders' agents make a key, or hand it on; it sees no secret."""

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
    check_dealing,
)
from quorumseal_addons.release_key.threshold.long_polling import (
    HolderFailure,
    HolderPollQueue,
    HoldersMissingError,
    missing,
)
from quorumseal_addons.release_key.threshold.protocol import HolderRequest, HolderResponse

HOLDERS_SECONDS: Final = 3.0
"""For holders whose agents are not there."""


def make_key(room: HolderPollQueue, params: DkgParams, old: ThresholdKey | None = None) -> ThresholdKey:
    """Have the dealers deal, check it, and have all holders confirm it; name those who do not take part."""
    dealings = {
        participant: _find_dealing(params, participant.name, answer, old)
        for participant, answer in _ask_all(room, params.dealers, HolderRequest(deal=params)).items()
    }
    _require_none(
        {
            participant.name: HolderFailure.LIED
            for participant, contribution in dealings.items()
            if contribution is None
        }
    )
    made = ThresholdKey(plan=params, dealings=tuple(filter(None, map(dealings.get, params.dealers))))
    answers = _ask_all(room, params.holders, HolderRequest(confirm=made))
    made = replace(
        made, confirmations=tuple(answers[participant].confirmation or b"" for participant in params.holders)
    )
    _require_none(dict.fromkeys(made.find_unconfirmed(), HolderFailure.LIED))
    return made


def hand_key_on(
    room: HolderPollQueue, old: ThresholdKey, remaining: Sequence[Participant], params: DkgParams
) -> ThresholdKey:
    """Return the next shares, once enough of the remaining holders have agreed by hand."""
    present = room.list_present()
    ready = [participant for participant in remaining if present.get(participant) == old.digest]
    answers = room.ask(room.take(ready, len(ready), seconds=HOLDERS_SECONDS), HolderRequest(agree=params))
    agreeing = [participant for participant, answer in answers.items() if answer.agrees]
    if len(agreeing) < old.plan.needed:
        others = (participant for participant in remaining if participant not in agreeing)
        raise missing(
            {
                participant: HolderFailure.UNDECIDED if participant in answers else HolderFailure.AWAY
                for participant in others
            }
        )
    # At random: the same ones again could be stopped for ever by one who agrees and deals nothing.
    dealers = SystemRandom().sample(agreeing, old.plan.needed)
    return make_key(room, replace(params, old_holders=tuple(dealers)), old)


def _ask_all(
    room: HolderPollQueue, holders: Sequence[Participant], question: HolderRequest
) -> Mapping[Participant, HolderResponse]:
    """Only dealers can be accused.  Otherwise one holder could have all others blamed."""
    taken = room.take(holders, len(holders), seconds=HOLDERS_SECONDS)
    if not taken:
        raise missing(dict.fromkeys({*holders} - room.list_present().keys(), HolderFailure.AWAY))
    answers = room.ask(taken, question)
    refused = {
        participant: answer
        for participant, answer in answers.items()
        if not (answer.dealing or answer.confirmation)
    }
    dealers = (
        {contribution.dealer for contribution in question.confirm.dealings} if question.confirm else set()
    )
    accused = dealers.intersection(name for answer in refused.values() for name in answer.wrong_dealers)
    _require_none(
        {participant.name: HolderFailure.SILENT for participant in holders if participant not in answers}
        | {participant.name: HolderFailure.REFUSED for participant in refused}
        | dict.fromkeys(accused, HolderFailure.ACCUSED)
    )
    return answers


def _require_none(faults: Mapping[str, HolderFailure]) -> None:
    if faults:
        raise HoldersMissingError(faults)


def _find_dealing(
    params: DkgParams, dealer: str, answer: HolderResponse, old: ThresholdKey | None
) -> DkgContribution | None:
    """Return what a holder dealt; None if it is wrong for all to see."""
    contribution = answer.dealing
    if contribution is None or contribution.dealer != dealer:
        return None
    try:
        check_dealing(params, contribution, old)
    except QuorumsealError:
        return None
    return contribution
