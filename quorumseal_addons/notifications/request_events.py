# SPDX-License-Identifier: Apache-2.0
"""What there is to say about one request: who must decide, that the glass is broken, that it has failed."""

from collections.abc import Iterable, Iterator
from datetime import datetime, timedelta
from typing import Final

from quorumseal.governance.policy_config import EVERYONE
from quorumseal.kernel.policy import Action
from quorumseal.record.record import PendingAction, ReleaseRecord, RequestRecord
from quorumseal.rules.ceremony_state import CeremonyState
from quorumseal.rules.notes import Reminder
from quorumseal.rules.pending_approvers import find_passkey_link, who_is_asked
from quorumseal.rules.state import LogState
from quorumseal.terminal.formatting import names_text
from quorumseal.terminal.summary_line import Viewer, missing_text, request_line
from quorumseal.terminal.times import time_text
from quorumseal_addons.notifications.approvals import count_warnings, tell_approvals
from quorumseal_addons.notifications.notification import Notification, everybody
from quorumseal_addons.notifications.reminders import find_calendar, half_time, newest_of, reminder_times

_TIME_TO_APPROVE_ONES_OWN: Final = timedelta(minutes=1)
"""Where the requester counts, ``start`` approves a moment after it asks."""
_ASKS: Final = {
    "release": "Decide on {}",
    "ratification": "Ratify the break-glass of {}",
    "revocation": "Urgent: decide whether to revoke {}",
    "hold": "Urgent: decide whether to hold {}",
    "break-glass": "Break-glass: decide now on {}",
}


class RequestEvents:
    """Of one request in a record."""

    def __init__(
        self, record: ReleaseRecord, request: RequestRecord, ceremony_state: CeremonyState, state: LogState
    ) -> None:
        self._record, self._request, self._case, self._state = record, request, ceremony_state, state
        self._name, self._asked_at = f"{record.product} {record.version}", ceremony_state.chain[0].entry.at
        self._calendar = find_calendar(state) if request.action is Action.RELEASE else None

    def draw(self) -> Iterator[Notification]:
        request = self._request
        if request.commits_at is not None:
            if request.action is Action.BREAK_GLASS:
                yield from self._draw_veto_window(request.commits_at)
        elif request.is_open:
            invited = sorted(who_is_asked(self._case, self._state))
            yield from filter(self._is_worth_sending, map(self._ask, invited))
            if request.action is Action.BREAK_GLASS:
                yield self._alarm(everybody(self._state) - {*invited}, "break-glass", "is asked for")
            elif request.awaits:
                yield self._tell_unanswered()
        elif self._case.ended_at is not None and not (self._case.is_committed or self._continues()):
            yield self._tell_ending(self._case.ended_at)

    def _continues(self) -> bool:
        """Return whether an interrupted request was or can be resumed, which ``policy_news`` reports."""
        request, record = self._request, self._record
        later = record.requests[record.requests.index(request) + 1 :]
        return request.is_interrupted and (
            any(step.request == request.digest for step in record.next)
            or any((other.requester, other.action) == (request.requester, request.action) for other in later)
        )

    def _is_worth_sending(self, invitation: Notification) -> bool:
        """One message covers all of a person's renewals. Reminders and revocations still go out singly."""
        is_first = invitation.round.startswith(str(self._asked_at))
        steps = (step for step in self._record.next if step.request == self._request.digest)
        can_renew = any(step.do is PendingAction.RENEW and invitation.to <= set(step.who) for step in steps)
        return not (is_first and can_renew and self._request.action is Action.RELEASE)

    def _ask(self, name: str) -> Notification:
        request, now = self._request, self._record.as_of
        by_hand = (
            declaration.at
            for declaration in self._case.declared
            if isinstance(declaration.declaration, Reminder)
        )
        times = (*reminder_times(self._asked_at, request.deadline, self._calendar), *by_hand)
        roles = [role.role for role in request.seats if name in role.awaits and role.role != EVERYONE]
        seat = f" for {names_text(roles, 'or')}," if roles else ""
        asks = f"{self._requester()} asks you to decide{seat} by {time_text(request.deadline)}."
        return Notification(
            kind="decide",
            about=request.digest,
            round=f"{newest_of(self._asked_at, times, at=now)} {request.deadline}",
            at=max(now, self._asked_at + _TIME_TO_APPROVE_ONES_OWN) if name == request.requester else now,
            to=frozenset({name}),
            subject=_ASKS[request.kind].format(self._name) + count_warnings(request),
            paragraphs=(
                "\n".join([asks, *tell_approvals(request)]),
                f"It {missing_text(request, Viewer())}.",
            ),
            command=self._command("review"),
            phone_links=self._phone_links([name]),
        )

    def _draw_veto_window(self, end: datetime) -> Iterator[Notification]:
        steps = (step for step in self._record.next if step.request == self._request.digest)
        able = frozenset(name for step in steps if step.do is PendingAction.VETO for name in step.who)
        goes = f"goes out at {time_text(end).rpartition(', ')[2]}"
        yield self._alarm(
            able,
            "veto",
            f"{goes} unless you veto",
            "If you agree, do nothing. Else read why, and reject it.",
        )
        yield self._alarm(everybody(self._state) - able, "veto", f"{goes} unless somebody vetoes")

    def _alarm(self, to: frozenset[str], kind: str, predicate: str, *advice: str) -> Notification:
        request, until = self._request, self._case.ceremony.until
        asks = f"{self._requester()} wants to release {self._name} by break-glass, without the full quorum."
        lapses = (f"It would count until {time_text(until)}, unless it is ratified.",) if until else ()
        return Notification(
            kind=kind,
            about=request.digest,
            at=self._record.as_of,
            to=to,
            subject=f"Break-glass: {self._name} {predicate}",
            paragraphs=("\n".join([asks, *tell_approvals(request)]), *advice, *lapses),
            command=self._command("review"),
            phone_links=self._phone_links(to),
        )

    def _tell_unanswered(self) -> Notification:
        request = self._request
        waits = missing_text(request, Viewer())
        return Notification(
            kind="unanswered",
            about=request.digest,
            at=half_time(self._asked_at, request.deadline, self._calendar),
            to=frozenset({request.requester}),
            subject=f"Still open: the {request.kind} of {self._name}",
            paragraphs=(f"It {waits}, and ends on {time_text(request.deadline)}.",),
            command=self._command("remind"),
        )

    def _tell_ending(self, at: datetime) -> Notification:
        request = self._request
        _, line = request_line(self._record, request, Viewer())
        return Notification(
            kind="ended",
            about=request.digest,
            at=at,
            to=everybody(self._state)
            if request.action is Action.BREAK_GLASS
            else frozenset({request.requester}),
            subject=line.removesuffix(".").partition(" because ")[0],
            paragraphs=(f"{line} {self._requester()} had asked for it.",),
            command=f"quorumseal show {self._case.release}",
        )

    def _phone_links(self, names: Iterable[str]) -> dict[str, str]:
        return {name: link for name in names if (link := find_passkey_link(name, self._case, self._state))}

    def _requester(self) -> str:
        request = self._request
        return request.requester + (f" (through {request.by_machine})" if request.by_machine else "")

    def _command(self, verb: str) -> str:
        is_ambiguous = sum(request.is_open for request in self._record.requests) > 1
        which = f" --request {self._request.digest[7:19]}" if is_ambiguous else ""
        return f"quorumseal {verb} {self._case.release}{which}"
