# SPDX-License-Identifier: Apache-2.0
"""Lets the coordinator send requests to key share holders by long polling.

Agents accept no incoming connections. Instead, each running agent keeps one RPC open, and the coordinator
completes that RPC with its next request. The agent sends its response in the following RPC.
"""

from collections.abc import Collection, Mapping
from concurrent.futures import Future, as_completed
from contextlib import suppress
from threading import Condition
from typing import Final

from coordinator.api.service_calls import ServiceCall
from quorumseal.frozen import Frozen
from quorumseal.release_key.dkg import Participant
from quorumseal.release_key.frost import read_commitment
from quorumseal.release_key.threshold_protocol import (
    HolderFailure,
    HolderPoll,
    HolderRequest,
    HolderResponse,
    HoldersMissingError,
    write_message,
)
from quorumseal.rpc.json_messages import read_object

MAX_RESPONSE_SECONDS: Final = 5.0
"""How long to wait for a response. A holder who does not respond is excluded from the next attempt."""


def holders_error(faults: Mapping[Participant, HolderFailure]) -> HoldersMissingError:
    """Return the error that reports these holders and their failures."""
    return HoldersMissingError({holder.name: fault for holder, fault in faults.items()})


class PendingPoll(Frozen, eq=False):
    """An agent's open long poll. Completing the ``request`` future sends a request to that agent."""

    shares: str | None
    commitment: bytes
    request: "Future[bytes]"


class HolderPollQueue:
    """Tracks the agents that are waiting for a request, and the agents that owe a response.

    An agent is identified by both its name and its key, so an agent with a replaced key is a different agent.
    """

    def __init__(self) -> None:
        self._changed = Condition()
        self._waiting: dict[Participant, PendingPoll] = {}
        self._awaiting: dict[Participant, Future[HolderResponse | None]] = {}

    def enter(self, call: ServiceCall) -> "Future[bytes]":
        """Handle a poll: record the agent's previous response, and return a future for its next request."""
        holder = Participant(name=call.caller, agent=call.key.raw)
        message = read_object(call.message, HolderPoll)
        if message.shares:
            # Reject an invalid commitment now. Otherwise, it would make the honest holders refuse to sign.
            read_commitment(message.commitment or b"")
        poll = PendingPoll(shares=message.shares, commitment=message.commitment or b"", request=Future())
        with self._changed:
            if awaited := self._awaiting.pop(holder, None):
                awaited.set_result(message.answer)
            self._waiting[holder] = poll
            self._changed.notify_all()
        return poll.request

    def list_present(self) -> dict[Participant, str | None]:
        """Return the agents that are waiting, each with the digest of the set of shares that it uses."""
        with self._changed:
            return {holder: poll.shares for holder, poll in self._waiting.items() if not poll.request.done()}

    def take(
        self, holders: Collection[Participant], count: int, *, seconds: float, shares: str | None = None
    ) -> dict[Participant, PendingPoll]:
        """Remove and return the polls of the first ``count`` of ``holders`` who are waiting.

        The result is empty if fewer than ``count`` holders are waiting after ``seconds``. If ``shares`` is
        given, only holders who use the set of shares with that digest are considered.
        """

        def find_ready() -> list[Participant]:
            calls = ((holder, self._waiting[holder]) for holder in holders if holder in self._waiting)
            unanswered = ((holder, call) for holder, call in calls if not call.request.done())
            return [holder for holder, call in unanswered if shares in (None, call.shares)]

        with self._changed:
            self._changed.wait_for(lambda: len(find_ready()) >= count, seconds)
            ready = find_ready()[:count]
            return {holder: self._waiting.pop(holder) for holder in ready} if len(ready) == count else {}

    def ask(
        self, taken: Mapping[Participant, PendingPoll], request: HolderRequest
    ) -> dict[Participant, HolderResponse]:
        """Send a request to the given polls, and return the unverified responses in order of arrival.

        A holder who does not respond in time is omitted. An agent that was restarted is also omitted, because
        its next poll contains no response.
        """
        awaited, serialized = dict[Future[HolderResponse | None], Participant](), write_message(request)
        with self._changed:
            for holder, call in taken.items():
                if call.request.set_running_or_notify_cancel():
                    self._awaiting[holder] = future = Future[HolderResponse | None]()
                    awaited[future] = holder
                    call.request.set_result(serialized)
        responses = {}
        with suppress(TimeoutError):
            for future in as_completed(awaited, MAX_RESPONSE_SECONDS):
                if (response := future.result()) is not None:
                    responses[awaited[future]] = response
        with self._changed:
            self._awaiting = {
                holder: future for holder, future in self._awaiting.items() if future not in awaited
            }
        return responses
