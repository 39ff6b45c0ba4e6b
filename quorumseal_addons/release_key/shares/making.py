# SPDX-License-Identifier: Apache-2.0
"""The coordinator has holders' agents make a key, or hand it on; it sees no secret."""

from collections.abc import Mapping, Sequence
from random import SystemRandom
from typing import Final

from quorumseal.refusal import Refusal
from quorumseal.value import replace
from quorumseal_addons.release_key.shares.questions import HolderAnswer, HolderQuestion
from quorumseal_addons.release_key.shares.sharing import (
    Dealing,
    Holder,
    SharedKey,
    SharingPlan,
    check_dealing,
)
from quorumseal_addons.release_key.shares.waiting import Fault, HoldersMissingError, WaitingRoom, missing

HOLDERS_SECONDS: Final = 3.0
"""For holders whose agents are not there."""


def make_key(room: WaitingRoom, plan: SharingPlan, old: SharedKey | None = None) -> SharedKey:
    """Have the dealers deal, check it, and have all holders confirm it; name those who do not take part."""
    dealings = {
        each: _find_dealing(plan, each.name, answer, old)
        for each, answer in _ask_all(room, plan.dealers, HolderQuestion(deal=plan)).items()
    }
    _require_none({each.name: Fault.LIED for each, dealing in dealings.items() if dealing is None})
    made = SharedKey(plan=plan, dealings=tuple(filter(None, map(dealings.get, plan.dealers))))
    answers = _ask_all(room, plan.holders, HolderQuestion(confirm=made))
    made = replace(made, confirmations=tuple(answers[each].confirmation or b"" for each in plan.holders))
    _require_none(dict.fromkeys(made.find_unconfirmed(), Fault.LIED))
    return made


def hand_key_on(
    room: WaitingRoom, old: SharedKey, remaining: Sequence[Holder], plan: SharingPlan
) -> SharedKey:
    """Return the next shares, once enough of the remaining holders have agreed by hand."""
    present = room.list_present()
    ready = [each for each in remaining if present.get(each) == old.digest]
    answers = room.ask(room.take(ready, len(ready), seconds=HOLDERS_SECONDS), HolderQuestion(agree=plan))
    agreeing = [each for each, answer in answers.items() if answer.agrees]
    if len(agreeing) < old.plan.needed:
        others = (each for each in remaining if each not in agreeing)
        raise missing({each: Fault.UNDECIDED if each in answers else Fault.AWAY for each in others})
    # At random: the same ones again could be stopped for ever by one who agrees and deals nothing.
    dealers = SystemRandom().sample(agreeing, old.plan.needed)
    return make_key(room, replace(plan, old_holders=tuple(dealers)), old)


def _ask_all(
    room: WaitingRoom, holders: Sequence[Holder], question: HolderQuestion
) -> Mapping[Holder, HolderAnswer]:
    """Only dealers can be accused.  Otherwise one holder could have all others blamed."""
    taken = room.take(holders, len(holders), seconds=HOLDERS_SECONDS)
    if not taken:
        raise missing(dict.fromkeys({*holders} - room.list_present().keys(), Fault.AWAY))
    answers = room.ask(taken, question)
    refused = {
        each: answer for each, answer in answers.items() if not (answer.dealing or answer.confirmation)
    }
    dealers = {each.dealer for each in question.confirm.dealings} if question.confirm else set()
    accused = dealers.intersection(name for answer in refused.values() for name in answer.wrong_dealers)
    _require_none(
        {each.name: Fault.SILENT for each in holders if each not in answers}
        | {each.name: Fault.REFUSED for each in refused}
        | dict.fromkeys(accused, Fault.ACCUSED)
    )
    return answers


def _require_none(faults: Mapping[str, Fault]) -> None:
    if faults:
        raise HoldersMissingError(faults)


def _find_dealing(
    plan: SharingPlan, dealer: str, answer: HolderAnswer, old: SharedKey | None
) -> Dealing | None:
    """Return what a holder dealt; None if it is wrong for all to see."""
    dealing = answer.dealing
    if dealing is None or dealing.dealer != dealer:
        return None
    try:
        check_dealing(plan, dealing, old)
    except Refusal:
        return None
    return dealing
