# SPDX-License-Identifier: Apache-2.0
"""What there is to say about a release.  It has one verdict, so "published" never meets "do not use"."""

from collections.abc import Iterator, Sequence
from datetime import datetime, timedelta
from typing import Final

from quorumseal.frozen import replace
from quorumseal.kernel.policy import Action
from quorumseal.record.record import PendingAction, ReleaseRecord, ReleaseState
from quorumseal.rules import index_keys
from quorumseal.rules.ceremony_state import CeremonyState
from quorumseal.rules.log_store import LogHistory
from quorumseal.rules.notes import Unreadable
from quorumseal.rules.state import LogState
from quorumseal.rules.validity import Validity, standing_of
from quorumseal.terminal.formatting import names_text
from quorumseal.terminal.summary_line import Viewer, stale_signatures_text, verdict_line
from quorumseal.terminal.times import time_text
from quorumseal_addons.notifications.approvals import count_warnings, tell_approvals
from quorumseal_addons.notifications.notification import AUDIT, Notification, everybody
from quorumseal_addons.notifications.reminders import (
    find_calendar,
    half_time,
    in_working_time,
    newest_of,
    reminder_times,
)
from quorumseal_addons.notifications.request_events import RequestEvents

PUBLISHED: Final = "published"
MIN_PUBLISHED_TIME: Final = timedelta(seconds=10)
"""An agent that comes to revoke a release may first be the witness that publishes it."""
MAX_WAIT_FOR_WITNESS: Final = timedelta(minutes=1)
_LOST_WITH_KEY_OR_LOG: Final = (Validity.REVOKED_KEY, Validity.UNLISTED)


class ReleaseEvents:
    """Of one record, with its cases."""

    def __init__(
        self, record: ReleaseRecord, cases: Sequence[CeremonyState], state: LogState, history: LogHistory
    ) -> None:
        self._record, self._state, self._history = record, state, history
        self._cases = {ceremony_state.request.digest: ceremony_state for ceremony_state in cases}
        self._main, self._case = record.request(record.main), self._cases[record.main]
        self._name = f"{record.product} {record.version}"

    @property
    def changes_by_itself(self) -> bool:
        """Whether time alone may bring more to say."""
        verdict = self._record.verdict
        return (
            any(request.is_open for request in self._record.requests)
            or verdict.state in (ReleaseState.APPROVED, ReleaseState.HELD)
            or (verdict.state is ReleaseState.PUBLISHED and verdict.break_glass)
        )

    def draw(self) -> Iterator[Notification]:
        record, verdict = self._record, self._record.verdict
        if record.is_stopped:
            yield self._tell_stopped()
        elif verdict.state is ReleaseState.APPROVED:
            yield self._tell_unwitnessed()
        elif verdict.state is ReleaseState.LAPSED:
            end = min(verdict.until or record.as_of, record.as_of)
            yield self._tell("lapsed", f"Do not use {self._name}: its break-glass has lapsed", at=end)
        elif verdict.condition is Validity.UNWITNESSED:
            yield self._tell("unwitnessed", f"No witness came: {self._name}", at=self._case.request.expires)
        elif verdict.state is ReleaseState.PUBLISHED:
            yield from self._draw_published()
        for request in record.requests:
            yield from RequestEvents(record, request, self._cases[request.digest], self._state).draw()
        yield from self._draw_reports_due()

    def _tell(self, kind: str, subject: str, *more: str, at: datetime, line: str = "") -> Notification:
        """The verdict goes to the requester; all that has to do with a break-glass goes to everybody."""
        line = line or verdict_line(self._record, Viewer())[1]
        is_for_all = self._main.ratifies or self._main.action is not Action.RELEASE
        return Notification(
            kind=kind,
            about=self._main.digest,
            at=at,
            to=everybody(self._state) if is_for_all else frozenset({self._main.requester}),
            subject=subject,
            paragraphs=("\n".join([f"{line.removesuffix('.')}.", *more]),),
            command=f"quorumseal show {self._case.release}",
        )

    def _tell_stopped(self) -> Notification:
        verdict, since = self._record.verdict, self._find_stop_time()
        stale = stale_signatures_text(self._record, self._state.policy)
        advice = ["Consumers learn it only from the new status.json.", *filter(None, [stale])]
        told = self._tell(str(verdict.state), f"Do not use {self._name}", at=since)
        told = replace(told, paragraphs=(*told.paragraphs, "\n".join(advice)))
        if verdict.condition in _LOST_WITH_KEY_OR_LOG:  # it may be hundreds; all hear of the policy
            return replace(told, to=told.to | {AUDIT}, command="quorumseal request --reapprove")
        told = replace(told, to=everybody(self._state))
        if verdict.state is ReleaseState.HELD and verdict.until is not None:
            times = reminder_times(since, verdict.until, find_calendar(self._state))
            return replace(
                told,
                about=f"{told.about} {verdict.until}",
                round=str(at := newest_of(since, times, at=self._record.as_of)),
                at=at,
                paragraphs=(*told.paragraphs, "When the hold ends, it counts again, unless it is revoked."),
            )
        return told

    def _find_stop_time(self) -> datetime:
        """What stops it may be a policy, or a revocation of the same bytes under another version."""
        times = [self._case.chain[-1].entry.at]
        if self._record.verdict.condition in _LOST_WITH_KEY_OR_LOG:
            times += [stored.entry.at for stored in self._history.find(index_keys.POLICIES, newest=1)]
        elif self._main.action.releases:
            validity = standing_of(self._case, self._state, self._history, at=self._record.as_of)
            commits = {outcome.commit for outcome in validity.revocations}
            logged = self._history.find(index_keys.revocations(self._record.product))
            times += [stored.entry.at for stored in logged if stored.entry.digest in commits]
        return max(times)

    def _tell_unwitnessed(self) -> Notification:
        witnesses = self._who(PendingAction.WITNESS)
        waits = "Break-glass waits" if self._record.verdict.break_glass else "Waits"
        told = self._tell(
            "witness",
            f"{waits} for a witness: {self._name}",
            f"The agent of {names_text(witnesses, 'or')} must read the log.",
            at=self._case.chain[-1].entry.at + MAX_WAIT_FOR_WITNESS,
        )
        return replace(told, to=told.to | {*witnesses}, command="quorumseal agent run --once")

    def _draw_published(self) -> Iterator[Notification]:
        record, main = self._record, self._main
        is_in_doubt = any(request.is_open and not request.action.releases for request in record.requests)
        since = max([self._case.chain[-1].entry.at, *self._case.witnessed.values()])
        holds = (
            ceremony_state
            for ceremony_state in self._cases.values()
            if ceremony_state.is_committed and ceremony_state.request.action is Action.HOLD
        )
        freed = max([since, *(ceremony_state.ceremony.until or since for ceremony_state in holds)])
        if record.verdict.break_glass and (until := record.verdict.until):
            times = reminder_times(since, until, find_calendar(self._state))
            at = newest_of(since, times, at=record.as_of)
            told = self._tell(
                "provisional",
                f"Break-glass: {self._name} counts until {time_text(until)}, unless it is ratified",
                *tell_approvals(main),
                at=at,
                line=f"{self._name} was released by break-glass, without the full quorum",
            )
            asks = (
                f"quorumseal request {self._case.release}"
                if self._who(PendingAction.RATIFY)
                else told.command
            )
            yield replace(told, round=str(at), command=asks)
        elif since < freed <= record.as_of:
            told = self._tell(
                "hold-ended",
                f"The hold of {self._name} has ended",
                at=freed,
                line=f"{self._name} counts again",
            )
            yield replace(told, about=f"{told.about} {freed}", to=everybody(self._state))
        elif not is_in_doubt:
            subject = f"{'Ratified' if main.ratifies else 'Published'}: {self._name}{count_warnings(main)}"
            told = self._tell(PUBLISHED, subject, *tell_approvals(main), at=since + MIN_PUBLISHED_TIME)
            yield replace(told, command=f"quorumseal fetch {self._case.release}")

    def _draw_reports_due(self) -> Iterator[Notification]:
        settings = self._state.settings
        if isinstance(settings, Unreadable):  # This version does not know when reports are due.
            return
        calendar = settings.calendar
        for step in (step for step in self._record.next if step.do is PendingAction.REPORT):
            ceremony_state = self._cases[step.request or ""]
            start = ceremony_state.chain[-1].entry.at
            end = start + settings.report_within
            due = Notification(
                kind="report-due",
                about=ceremony_state.request.digest,
                at=min(half_time(start, end, calendar), end),
                to=frozenset(step.who),
                subject=f"Report on the break-glass of {self._name}",
                paragraphs=(f"{names_text(step.who, 'or')} must say what happened, by {time_text(end)}.",),
                command=f"quorumseal report {ceremony_state.release} --reason TEXT",
            )
            if self._record.as_of < end:
                yield due
            subject = f"Late: the report on the break-glass of {self._name}"
            yield replace(
                due,
                kind="report-late",
                at=in_working_time(end, calendar),
                to=due.to | {AUDIT},
                subject=subject,
            )

    def _who(self, task: PendingAction) -> list[str]:
        return [name for step in self._record.next if step.do is task for name in step.who]
