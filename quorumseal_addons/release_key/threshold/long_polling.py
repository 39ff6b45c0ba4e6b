# SPDX-License-Identifier: Apache-2.0
"""Each running agent keeps one call open at the coordinator, and gets questions as answers."""

from collections.abc import Collection, Mapping
from concurrent.futures import Future, as_completed
from contextlib import suppress
from enum import StrEnum
from threading import Condition
from typing import Final

from quorumseal.addon_api.rpc import AddOnCall
from quorumseal.errors import UserFacingError
from quorumseal.frozen import Frozen
from quorumseal.policy_text.formatting import all_of
from quorumseal.wire.messages import read_object
from quorumseal_addons.release_key.threshold.dkg import Participant
from quorumseal_addons.release_key.threshold.frost import read_commitment
from quorumseal_addons.release_key.threshold.protocol import (
    HolderPoll,
    HolderRequest,
    HolderResponse,
    write_message,
)

MAX_ANSWER_SECONDS: Final = 5.0
"""A silent holder is left out of the next attempt."""


class HolderFailure(StrEnum):
    """Why a holder did not take part."""

    AWAY = "away"
    SILENT = "silent"
    REFUSED = "refused"
    LIED = "lied"
    ACCUSED = "accused"
    UNDECIDED = "undecided"


_FAULTS: Final = {
    HolderFailure.AWAY: "no agent is running",
    HolderFailure.SILENT: "no answer in time",
    HolderFailure.REFUSED: "refused, and the agent there says why",
    HolderFailure.LIED: "sent something wrong, so look at the machine",
    HolderFailure.ACCUSED: "dealt a wrong share, as another holder says",
    HolderFailure.UNDECIDED: "no release-key reshare yet",
}


class HoldersMissingError(UserFacingError):
    """Some holders did not take part."""

    def __init__(self, faults: Mapping[str, HolderFailure]) -> None:
        self.by_fault = {
            str(fault): names
            for fault in HolderFailure
            if (names := tuple(name for name in sorted(faults) if faults[name] is fault))
        }
        said = "; ".join(
            f"{all_of(names)}: {_FAULTS[HolderFailure(each)]}" for each, names in self.by_fault.items()
        )
        reason = f"The release key lacks holders ({said})" if said else "The release key has too few holders"
        is_undecided = HolderFailure.UNDECIDED in self.by_fault
        command = "quorumseal release-key reshare" if is_undecided else "quorumseal agent run"
        super().__init__("add_on.holders", reason, "Holders run:", command=command, facts=self.by_fault)


def missing(faults: Mapping[Participant, HolderFailure]) -> HoldersMissingError:
    return HoldersMissingError({holder.name: fault for holder, fault in faults.items()})


class PendingPoll(Frozen, eq=False):
    """An agent's open call."""

    shares: str | None
    commitment: bytes
    question: "Future[bytes]"


class HolderPollQueue:
    """The agents that wait for a question, and those that were asked.  A name counts only with its key."""

    def __init__(self) -> None:
        self._changed = Condition()
        self._waiting: dict[Participant, PendingPoll] = {}
        self._asked: dict[Participant, Future[HolderResponse | None]] = {}

    def enter(self, call: AddOnCall) -> "Future[bytes]":
        """Take an agent's answer, and return its next question."""
        holder, said = (
            Participant(name=call.caller, agent=call.key.raw),
            read_object(call.message, HolderPoll),
        )
        if said.shares:
            read_commitment(said.commitment or b"")  # with a wrong one, the other holders would refuse
        here = PendingPoll(shares=said.shares, commitment=said.commitment or b"", question=Future())
        with self._changed:
            if asked := self._asked.pop(holder, None):
                asked.set_result(said.answer)
            self._waiting[holder] = here
            self._changed.notify_all()
        return here.question

    def list_present(self) -> dict[Participant, str | None]:
        """Return who waits, and with which shares."""
        with self._changed:
            return {holder: poll.shares for holder, poll in self._waiting.items() if not poll.question.done()}

    def take(
        self, holders: Collection[Participant], count: int, *, seconds: float, shares: str | None = None
    ) -> dict[Participant, PendingPoll]:
        """Return so many of some holders once they wait, in their order; none if too few come."""

        def find_ready() -> list[Participant]:
            calls = (
                (participant, self._waiting[participant])
                for participant in holders
                if participant in self._waiting
            )
            return [
                participant
                for participant, call in calls
                if not call.question.done() and shares in (None, call.shares)
            ]

        with self._changed:
            self._changed.wait_for(lambda: len(find_ready()) >= count, seconds)
            ready = find_ready()[:count]
            return (
                {participant: self._waiting.pop(participant) for participant in ready}
                if len(ready) == count
                else {}
            )

    def ask(
        self, taken: Mapping[Participant, PendingPoll], question: HolderRequest
    ) -> dict[Participant, HolderResponse]:
        """Return the answers that come in time, in their order, unverified.

        An agent that was started again comes without one, and counts as silent.
        """
        asked, written = dict[Future[HolderResponse | None], Participant](), write_message(question)
        with self._changed:
            for holder, call in taken.items():
                if call.question.set_running_or_notify_cancel():
                    self._asked[holder] = answer = Future[HolderResponse | None]()
                    asked[answer] = holder
                    call.question.set_result(written)
        answers = {}
        with suppress(TimeoutError):
            for answer in as_completed(asked, MAX_ANSWER_SECONDS):
                if (given := answer.result()) is not None:
                    answers[asked[answer]] = given
        with self._changed:
            self._asked = {holder: future for holder, future in self._asked.items() if future not in asked}
        return answers
