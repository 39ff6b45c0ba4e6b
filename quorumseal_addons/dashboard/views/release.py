# SPDX-License-Identifier: Apache-2.0
"""The page of one release."""

from collections.abc import Iterator
from typing import Final

from quorumseal.frozen import Frozen, replace
from quorumseal.governance.policy_config import witness_owner
from quorumseal.record.findings import Finding
from quorumseal.record.record import PendingAction, ReleaseRecord, ReleaseState
from quorumseal.record.requests import SharedFinding
from quorumseal.record.severity import Severity
from quorumseal.record.timeline import TimelineEvent
from quorumseal.terminal.record_screen import exceptions_of
from quorumseal.terminal.summary_line import Viewer, next_commands, request_line, verdict_line
from quorumseal_addons.dashboard.views.row import badge_of, is_routine

MAX_EVENTS: Final = 100
"""So that no member can make a page too large to be shown."""
_ORDINARY: Final = (ReleaseState.WAITING, ReleaseState.PUBLISHED)


class Banner(Frozen, kw_only=False):
    """Our words on top of the page."""

    symbol: str
    says: str
    more: str = ""


class SuggestedCommand(Frozen):
    """Who should run what."""

    who: tuple[str, ...]
    label: str
    command: str
    decides: str | None
    """The request, if a passkey could answer it too."""


class ReleaseView:
    """A record, in the order in which it is read."""

    def __init__(self, record: ReleaseRecord) -> None:
        self.record, self.main, self.badge = record, record.request(record.main), badge_of(record)
        self.name = f"{record.product}@{record.version}"
        self.requests = sorted(
            (
                request_record
                for request_record in record.requests
                if request_record.is_open or request_record is self.main
            ),
            key=lambda request: not request.is_open,
        )
        shown = (finding for request in (self.main, *self.requests) for finding in request.findings)
        self.findings = sorted(dict.fromkeys(shown), key=lambda shared: shared.finding.mark.rank)
        self.warnings = [finding for finding in record.findings if finding.finding.is_warning]
        self.witnesses = list(map(witness_owner, record.witnesses))
        self.says_not_judged = any(is_routine(finding.finding) for finding in self.findings)
        self.events = record.timeline[-MAX_EVENTS:]
        self._found: set[SharedFinding] = {
            finding for request in record.requests for finding in request.findings
        }

    @property
    def warned(self) -> list[str]:
        """Who has approved the main request despite a warning."""
        return sorted(
            approval.who for role in self.main.seats for approval in role.signed if approval.despite
        )

    def despite(self, who: str, codes: tuple[str, ...]) -> list[Finding]:
        """Return the warnings that somebody was shown, the worst first."""
        theirs = {shared.finding for shared in self._found if who in shared.signed_by}
        shown = (their for their in theirs if their.is_warning and their.code in codes)
        return sorted(shown, key=lambda finding: (finding.mark.rank, finding.code, finding.says))

    def banners(self) -> Iterator[Banner]:
        """Yield what is out of the ordinary, but for findings."""
        record, verdict = self.record, self.record.verdict
        if verdict.break_glass or verdict.state not in _ORDINARY:
            is_provisional = verdict.break_glass and verdict.state is ReleaseState.PUBLISHED
            more = "It skipped the usual rule. To keep it, the full quorum must ratify it."
            yield Banner(self.badge.symbol, verdict_line(record, Viewer())[1], more if is_provisional else "")
        for request in self.requests:
            if request.is_open and not request.action.releases:
                yield Banner("stop", request_line(record, request, Viewer())[1])
            yield from (Banner(Severity.WARNING, each) for each in exceptions_of(request))

    def advice(self) -> Iterator[SuggestedCommand]:
        """Yield the most pressing first."""
        for step in reversed(self.record.next):
            if step.do is PendingAction.WITNESS:
                label, command = "let your agent witness it:", f"quorumseal wait {self.name}"
                yield SuggestedCommand(who=step.who, label=label, command=command, decides=None)
                continue
            only = Viewer(name=step.who[0]) if step.who else None
            commands = next_commands(self._with_only(step.do, step.request), only) if only else []
            for label, command in commands[-1:]:
                decides = step.request if step.do in (PendingAction.DECIDE, PendingAction.VETO) else None
                yield SuggestedCommand(
                    who=step.who, label=label[0].lower() + label[1:], command=command, decides=decides
                )

    def _with_only(self, task: PendingAction, request: str | None) -> ReleaseRecord:
        steps = tuple(step for step in self.record.next if (step.do, step.request) == (task, request))
        return replace(self.record, next=steps)

    def is_new_day(self, number: int) -> bool:
        """Whether an event's day must be named: all but a first one of today."""
        before = self.events[number - 1].at if number else self.record.as_of
        return before.date() != self.events[number].at.date()

    @staticmethod
    def symbol_of(event: TimelineEvent) -> str:
        """Of an event that nobody signed."""
        return "out" if event.what.endswith("witnessed") else "clock"
