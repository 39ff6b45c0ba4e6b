# SPDX-License-Identifier: Apache-2.0
"""Each running agent keeps one call open at the coordinator, and gets questions as answers."""

from collections.abc import Collection, Mapping
from concurrent.futures import Future, as_completed
from contextlib import suppress
from enum import StrEnum
from threading import Condition
from typing import Final

from quorumseal.cli.refusals import ExplainedError
from quorumseal.governance.words import all_of
from quorumseal.seams.calls import AddOnCall
from quorumseal.value import Value
from quorumseal.wire.messages import read_object
from quorumseal_addons.release_key.shares.frost import read_commitment
from quorumseal_addons.release_key.shares.questions import (
    HolderAnswer,
    HolderCall,
    HolderQuestion,
    write_message,
)
from quorumseal_addons.release_key.shares.sharing import Holder

MAX_ANSWER_SECONDS: Final = 5.0
"""A silent holder is left out of the next attempt."""


class Fault(StrEnum):
    """Why a holder did not take part."""

    AWAY = "away"
    SILENT = "silent"
    REFUSED = "refused"
    LIED = "lied"
    ACCUSED = "accused"
    UNDECIDED = "undecided"


_FAULTS: Final = {
    Fault.AWAY: "no agent is running",
    Fault.SILENT: "no answer in time",
    Fault.REFUSED: "refused, and the agent there says why",
    Fault.LIED: "sent something wrong, so look at the machine",
    Fault.ACCUSED: "dealt a wrong share, as another holder says",
    Fault.UNDECIDED: "no release-key hand-on yet",
}


class HoldersMissingError(ExplainedError):
    """Some holders did not take part."""

    def __init__(self, faults: Mapping[str, Fault]) -> None:
        self.by_fault = {
            str(fault): names
            for fault in Fault
            if (names := tuple(name for name in sorted(faults) if faults[name] is fault))
        }
        said = "; ".join(f"{all_of(names)}: {_FAULTS[Fault(each)]}" for each, names in self.by_fault.items())
        reason = f"The release key lacks holders ({said})" if said else "The release key has too few holders"
        is_undecided = Fault.UNDECIDED in self.by_fault
        command = "quorumseal release-key hand-on" if is_undecided else "quorumseal agent run"
        super().__init__("add_on.holders", reason, "Holders run:", command=command, facts=self.by_fault)


def missing(faults: Mapping[Holder, Fault]) -> HoldersMissingError:
    return HoldersMissingError({holder.name: fault for holder, fault in faults.items()})


class WaitingHolder(Value, eq=False):
    """An agent's open call."""

    shares: str | None
    commitment: bytes
    question: "Future[bytes]"


class WaitingRoom:
    """The agents that wait for a question, and those that were asked.  A name counts only with its key."""

    def __init__(self) -> None:
        self._changed = Condition()
        self._waiting: dict[Holder, WaitingHolder] = {}
        self._asked: dict[Holder, Future[HolderAnswer | None]] = {}

    def enter(self, call: AddOnCall) -> "Future[bytes]":
        """Take an agent's answer, and return its next question."""
        holder, said = Holder(name=call.caller, agent=call.key.raw), read_object(call.message, HolderCall)
        if said.shares:
            read_commitment(said.commitment or b"")  # with a wrong one, the other holders would refuse
        here = WaitingHolder(shares=said.shares, commitment=said.commitment or b"", question=Future())
        with self._changed:
            if asked := self._asked.pop(holder, None):
                asked.set_result(said.answer)
            self._waiting[holder] = here
            self._changed.notify_all()
        return here.question

    def list_present(self) -> dict[Holder, str | None]:
        """Return who waits, and with which shares."""
        with self._changed:
            return {holder: each.shares for holder, each in self._waiting.items() if not each.question.done()}

    def take(
        self, holders: Collection[Holder], count: int, *, seconds: float, shares: str | None = None
    ) -> dict[Holder, WaitingHolder]:
        """Return so many of some holders once they wait, in their order; none if too few come."""

        def find_ready() -> list[Holder]:
            calls = ((each, self._waiting[each]) for each in holders if each in self._waiting)
            return [
                each for each, call in calls if not call.question.done() and shares in (None, call.shares)
            ]

        with self._changed:
            self._changed.wait_for(lambda: len(find_ready()) >= count, seconds)
            ready = find_ready()[:count]
            return {each: self._waiting.pop(each) for each in ready} if len(ready) == count else {}

    def ask(
        self, taken: Mapping[Holder, WaitingHolder], question: HolderQuestion
    ) -> dict[Holder, HolderAnswer]:
        """Return the answers that come in time, in their order, unverified.

        An agent that was started again comes without one, and counts as silent.
        """
        asked, written = dict[Future[HolderAnswer | None], Holder](), write_message(question)
        with self._changed:
            for holder, call in taken.items():
                if call.question.set_running_or_notify_cancel():
                    self._asked[holder] = answer = Future[HolderAnswer | None]()
                    asked[answer] = holder
                    call.question.set_result(written)
        answers = {}
        with suppress(TimeoutError):
            for answer in as_completed(asked, MAX_ANSWER_SECONDS):
                if (given := answer.result()) is not None:
                    answers[asked[answer]] = given
        with self._changed:
            self._asked = {holder: each for holder, each in self._asked.items() if each not in asked}
        return answers
