# SPDX-License-Identifier: Apache-2.0
"""Derives the notifications about a release's status.

All of these notifications come from a single status of the release, so a release is never announced as both
approved and revoked.
"""

from collections.abc import Iterable, Iterator, Sequence
from datetime import datetime, timedelta
from typing import Final

from coordinator.notifications.request_events import (
    VETO_REASON_HINT,
    RequestEvents,
    describe_approvals,
    warnings_suffix,
)
from coordinator.publishing.export_progress import ExportRecord
from quorumseal.channels.notification import (
    AUDIT,
    COMMAND_INDENT,
    Notification,
    everybody,
    half_time,
    latest_round,
    members,
)
from quorumseal.frozen import replace
from quorumseal.kernel.policy import Action
from quorumseal.record.next_steps import NextStep, PendingAction
from quorumseal.record.release_record import ReleaseRecord, ReleaseState
from quorumseal.replay import index_keys
from quorumseal.replay.ceremony_state import CeremonyState
from quorumseal.replay.log_state import LogState
from quorumseal.replay.log_store import LogHistory
from quorumseal.replay.vetoes import late_vetoes, omitted_vetoes
from quorumseal.rules.delivery import NOT_YET_SERVED, DeliveryReason, DeliveryState
from quorumseal.rules.release_validity import Validity, validity_of
from quorumseal.rules.termination import with_signed_end
from quorumseal.rules.work import find_abandoned_work, has_unfinished_stop
from quorumseal.statements.notes import GoAhead, Unreadable
from quorumseal.statements.policy_settings import status_url_of, threshold_keys_of
from quorumseal.terminal.delivery_text import delivery_line
from quorumseal.terminal.duty_text import (
    command_text,
    duty_commands,
    offer_revocation,
    situation_text,
    still_published_text,
)
from quorumseal.terminal.formatting import names_text
from quorumseal.terminal.summary_line import Viewer, lapse_text, stale_signatures_text, verdict_line
from quorumseal.terminal.times import time_text

APPROVED: Final = "approved"
MIN_APPROVED_TIME: Final = timedelta(seconds=10)
"""Delays an "approved" notification, because an agent may cosign the log just before it revokes a release."""
MAX_WAIT_FOR_WITNESS: Final = timedelta(minutes=1)
MAX_WAIT_FOR_SIGNATURES: Final = timedelta(days=30)
"""Limits how long a release is watched, because the holders may never sign it."""
_UNSETTLED: Final = (
    DeliveryState.PENDING,
    DeliveryState.DELIVERING,
    DeliveryState.SUBMITTED,
    DeliveryState.STAGED,
    DeliveryState.FAILED,
    DeliveryState.PAUSED,
    DeliveryState.WITHDRAWING,
)
"""The states from which a delivery can come to need a person without a new entry about its release."""


class ReleaseEvents:
    """Derives the notifications for one release from its record and the states of its requests."""

    def __init__(
        self,
        record: ReleaseRecord,
        ceremonies: Sequence[CeremonyState],
        state: LogState,
        history: LogHistory,
        export: ExportRecord | None,
    ) -> None:
        self._export = export
        self._record = record
        self._state = state
        self._history = history

        self._ceremonies = {ceremony.request.digest: ceremony for ceremony in ceremonies}
        self._main = record.request(record.main_request)
        self._ceremony = self._ceremonies[record.main_request]
        self._name = f"{record.product} {record.version}"

    @property
    def changes_by_itself(self) -> bool:
        """Whether more notifications can become due as time passes, even without new log entries."""
        if any(request.is_open for request in self._record.requests):
            return True

        verdict = self._record.verdict
        if verdict.state in (ReleaseState.NEEDS_WITNESS, ReleaseState.HELD):
            return True
        if verdict.state is ReleaseState.APPROVED and verdict.break_glass:
            return True

        if self._record.deliveries_in(*_UNSETTLED):
            return True
        return self._expects_signatures() and self._find_signing_time() is None

    def _expects_signatures(self) -> bool:
        """Return whether the release is valid, and was recently approved under the current threshold key."""
        product = self._record.product
        key = threshold_keys_of(self._state.policy).get(product)
        if key is None or key != threshold_keys_of(self._ceremony.policy).get(product):
            return False

        if self._record.verdict.validity is not Validity.GOOD:
            return False
        return self._record.as_of < self._ceremony.committed_at + MAX_WAIT_FOR_SIGNATURES

    def _find_signing_time(self) -> datetime | None:
        export = self._export
        if export is None or not export.is_done or export.request != self._main.digest:
            return None
        return export.published_at

    def draw(self) -> Iterator[Notification]:
        """Yield the notifications for this release.

        The result can include notifications that were already sent or are not yet due.
        """
        yield from self._draw_verdict()
        if self._record.late_vetoers:
            yield self._late_veto_notice()
        yield from self._draw_requests()
        yield from self._draw_reports_due()
        yield from self._draw_deliveries()
        yield from self._draw_delivery_reminders()

    def _draw_verdict(self) -> Iterator[Notification]:
        verdict = self._record.verdict
        if verdict.validity is Validity.UNLISTED:
            return  # A new log can retire thousands of releases, and everyone is told about the new log.

        if self._record.is_stopped:
            yield self._stopped_notice()
        elif verdict.state is ReleaseState.NEEDS_WITNESS:
            yield from self._draw_witnesses()
        elif verdict.state is ReleaseState.LAPSED:
            yield self._lapsed_notice()
        elif verdict.validity is Validity.UNWITNESSED:
            subject = f"Not witnessed in time: {self._name}"
            yield self._status_notice("unwitnessed", subject, at=self._ceremony.request.expires)
        elif verdict.state is ReleaseState.APPROVED:
            yield from self._draw_approved()
        elif self._main.vetoed_by:
            yield from self._draw_veto()

    def _draw_veto(self) -> Iterator[Notification]:
        """Tell everyone of a veto that found no open request, and that no request's ending announces."""
        veto = omitted_vetoes(self._ceremony.request, self._history)[0]
        endings = (request.ended_at for request in self._record.requests if request.is_ended_by_veto)
        if any(ended_at is None or ended_at >= veto.at for ended_at in endings):
            return

        notice = self._status_notice("vetoed", f"Vetoed: {self._name}", VETO_REASON_HINT, at=veto.at)
        yield replace(notice, about=veto.digest, to=everybody(self._state))

    def _draw_requests(self) -> Iterator[Notification]:
        ended = [
            with_signed_end(ceremony, self._state, self._history) for ceremony in self._ceremonies.values()
        ]
        abandoned = {work.request.digest for work in find_abandoned_work(ended, self._state, self._history)}

        for request in self._record.requests:
            events = RequestEvents(self._record, request, self._ceremonies, self._state)
            for notification in events.draw(is_abandoned=request.digest in abandoned):
                if request.ratifies and self._record.verdict.state is ReleaseState.NEEDS_WITNESS:
                    # The call to ratify an emergency accompanies the news of its approval.
                    yield replace(notification, at=max(notification.at, self._witness_overdue_at))
                else:
                    yield notification

    @property
    def _witness_overdue_at(self) -> datetime:
        return self._ceremony.committed_at + MAX_WAIT_FOR_WITNESS

    def _status_notice(
        self, kind: str, subject: str, *more: str, at: datetime, line: str = ""
    ) -> Notification:
        """Build a status notification for the requester or, unless it is a regular release, for everyone."""
        if not line:
            _, line = verdict_line(self._record, Viewer())
        sentence = line.removesuffix(".") + "."

        is_for_all = self._main.ratifies or self._main.action is not Action.RELEASE
        return Notification(
            kind=kind,
            about=self._main.digest,
            at=at,
            to=everybody(self._state) if is_for_all else frozenset({self._main.requester}),
            subject=subject,
            paragraphs=("\n".join([sentence, *more]),),
            command=f"quorumseal show {self._ceremony.release}",
        )

    def _lapsed_notice(self) -> Notification:
        record = self._record
        until = record.verdict.until
        subject = f"Do not use {self._name}: {lapse_text(record)}"
        advice = []
        if warning := still_published_text(record):
            revocation = offer_revocation(record, Viewer())
            choices = filter(None, [*duty_commands(record, Viewer()), revocation])
            advice = [warning, *_list_commands(choices)]

        if until is not None and until <= record.as_of:
            return self._status_notice("lapsed", subject, *advice, at=until)

        # Verifiers notice an expiry by themselves, but learn of a new policy only from the status file.
        return self._status_notice("lapsed", subject, self._status_advice(), *advice, at=record.as_of)

    def _status_advice(self) -> str:
        if status_url := status_url_of(self._state.policy):
            return f"Your users learn of this from the status file at {status_url}"
        return "To inform your users, publish the updated status.json."

    def _late_veto_notice(self) -> Notification:
        """Tell everyone that a vetoed release still verifies, because suspending it takes a quorum."""
        first_veto = late_vetoes(self._ceremony.request, self._history, self._state.policy)[0]
        notice = self._status_notice(
            "vetoed",
            f"Vetoed after its approval: {self._name}",
            VETO_REASON_HINT,
            "Only a hold or a revocation stops the release from verifying.",
            at=first_veto.at,
        )
        return replace(notice, about=first_veto.digest, to=everybody(self._state))

    def _stopped_notice(self) -> Notification:
        verdict = self._record.verdict
        since = self._find_stop_time()

        advice = [self._status_advice()]
        if stale := stale_signatures_text(self._record, self._state.policy):
            advice.append(stale)
        if warning := still_published_text(self._record):
            advice.append(warning)
        if revocation := offer_revocation(self._record, Viewer()):
            advice += _list_commands([revocation])

        notice = self._status_notice(str(verdict.state), f"Do not use {self._name}", at=since)
        notice = replace(notice, paragraphs=(*notice.paragraphs, "\n".join(advice)))

        # A policy change can invalidate hundreds of releases, and everyone is already told about that change.
        if verdict.validity is Validity.REVOKED_KEY:
            # A later revocation of the release itself must not look like a duplicate of this notice.
            about = f"{notice.about} {verdict.validity}"
            return replace(notice, about=about, to=notice.to | {AUDIT})

        notice = replace(notice, to=everybody(self._state))
        if verdict.state is ReleaseState.HELD and verdict.until is not None:
            outlook = "Unless the release is revoked, it becomes valid again when the hold ends."
            at = latest_round(since, verdict.until, at=self._record.as_of)
            about = f"{notice.about} {verdict.until}"
            paragraphs = (*notice.paragraphs, outlook)
            return replace(notice, about=about, round=str(at), at=at, paragraphs=paragraphs)
        return notice

    def _find_stop_time(self) -> datetime:
        """Return when the release became invalid, which a policy or a related revocation can cause."""
        times = [self._ceremony.committed_at]
        if self._record.verdict.validity is Validity.REVOKED_KEY:
            times += [stored.entry.at for stored in self._history.find(index_keys.POLICIES, newest=1)]
        elif self._main.action.releases:
            validity = validity_of(self._ceremony, self._state, self._history, at=self._record.as_of)
            commits = {outcome.commit for outcome in validity.revocations}
            logged = self._history.find(index_keys.revocations(self._record.product))
            times += [stored.entry.at for stored in logged if stored.entry.digest in commits]
        return max(times)

    def _draw_witnesses(self) -> Iterator[Notification]:
        waits = "Break-glass release is waiting" if self._record.verdict.break_glass else "Waiting"
        for step in self._steps(PendingAction.WITNESS):
            notice = self._status_notice(
                "witness",
                f"{waits} for a witness: {self._name}",
                f"{names_text(step.signers, 'or')} must run their agent so that it can cosign the log.",
                at=self._witness_overdue_at,
            )
            yield replace(notice, to=notice.to.union(step.signers), command=command_text(step, self._record))

    def _draw_approved(self) -> Iterator[Notification]:
        record = self._record
        is_in_doubt = has_unfinished_stop(self._ceremony.request, self._state, self._history, at=record.as_of)
        is_undisputed = not is_in_doubt and not record.is_disputed

        approved_at = max([self._ceremony.committed_at, *self._ceremony.witnessed.values()])
        announced_at = approved_at + MIN_APPROVED_TIME
        last_hold_end = max(self._hold_ends(), default=approved_at)

        if record.verdict.ratify_by and not record.is_disputed:
            yield self._provisional_notice(approved_at, record.verdict.ratify_by)
        elif approved_at < last_hold_end <= record.as_of:
            yield self._hold_ended_notice(last_hold_end)
        elif is_undisputed:
            yield self._approved_notice(announced_at)

        if is_undisputed:
            yield from self._draw_late_signatures(announced_at=announced_at)

    def _hold_ends(self) -> Iterator[datetime]:
        for ceremony in self._ceremonies.values():
            is_approved_hold = ceremony.is_committed and ceremony.request.action is Action.HOLD
            if is_approved_hold and ceremony.ceremony.until:
                yield ceremony.ceremony.until

    def _provisional_notice(self, since: datetime, until: datetime) -> Notification:
        # Reminders to ratify also count from the request, so with the same deadline they share an email.
        requested_at = self._ceremony.chain[0].entry.at
        at = max(since, latest_round(requested_at, until, at=self._record.as_of))
        notice = self._status_notice(
            "provisional",
            f"Break-glass: {self._name} expires on {time_text(until)}, unless it is ratified",
            *describe_approvals(self._main),
            at=at,
            line=f"{self._name} is a break-glass release, which expires without the regular approvals",
        )
        return replace(notice, round=str(at), paragraphs=(*notice.paragraphs, *self._describe_reports()))

    def _hold_ended_notice(self, at: datetime) -> Notification:
        subject = f"The hold on {self._name} has ended"
        notice = self._status_notice("hold-ended", subject, at=at, line=f"{self._name} is valid again")
        return replace(notice, about=f"{notice.about} {at}", to=everybody(self._state))

    def _approved_notice(self, at: datetime) -> Notification:
        warning_count = sum(shared.finding.is_warning for shared in self._main.findings)
        outcome = "Ratified" if self._main.ratifies else "Approved"
        subject = f"{outcome}: {self._name}{warnings_suffix(warning_count)}"

        details = list(describe_approvals(self._main))
        details += [delivery_line(delivery) for delivery in self._record.deliveries]
        notice = self._status_notice(APPROVED, subject, *details, at=at)
        return replace(notice, command=f"quorumseal fetch {self._ceremony.release}")

    def _draw_late_signatures(self, *, announced_at: datetime) -> Iterator[Notification]:
        """Announce the signatures that the requester could not fetch when they heard of the approval."""
        signed_at = self._find_signing_time()
        if signed_at is None or signed_at <= announced_at or not self._expects_signatures():
            return

        requester = members(self._state) & {self._main.requester}
        yield Notification(
            kind="signed",
            about=self._main.digest,
            at=signed_at,
            to=requester or self._state.root.persons,
            subject=f"The signature files of {self._name} are ready",
            paragraphs=(
                f"The release key has now signed {self._name}.",
                "Download the signature files, and publish them next to the release files.",
            ),
            command=f"quorumseal fetch {self._ceremony.release}",
        )

    def _describe_reports(self) -> Iterator[str]:
        """Yield the closing paragraphs of an emergency's notice, if its incident report is still owed."""
        for step in self._steps(PendingAction.REPORT):
            if step.request == self._main.digest:
                command = COMMAND_INDENT + command_text(step, self._record)
                yield f"{names_text(step.signers, 'or')} must submit an incident report:\n{command}"
                yield "To see the release:"

    def _draw_deliveries(self) -> Iterator[Notification]:
        """Yield the results of deliveries. Nobody has to act on a failure that will be retried."""
        record = self._record
        name = self._name
        go_aheads = self._ceremony.declarations(GoAhead)
        requesters = frozenset({self._main.requester, *(go_ahead.signer for go_ahead in go_aheads)})

        for delivery in record.deliveries:
            target = delivery.target
            to = requesters | {delivery.publisher}
            # The publisher's date identifies a result even after a ratification becomes the main request.
            about = f"{target} {delivery.at}"
            at = delivery.at + MIN_APPROVED_TIME
            advice = 'For the cause, the publisher\'s operator runs "quorumseal doctor" on its server.'

            if delivery.state is DeliveryState.DELIVERED and not record.is_stopped:
                kind = "delivered"
                subject = f"Reported as delivered to {target}: {name}"
                to = requesters
                advice = ""
            elif delivery.state is DeliveryState.REFUSED:
                kind = "delivery-refused"
                subject = f"Delivery to {target} refused: {name}"
            elif delivery.reason in (DeliveryReason.ATTEMPTS, DeliveryReason.FINAL_FAILURE):
                kind = "delivery-failed"
                subject = f"Delivery to {target} failed: {name}"
                at = record.as_of
            elif delivery.state in NOT_YET_SERVED and delivery.reason:
                # People may have been asked to approve this upload at the registry.
                kind = "delivery-stopped"
                subject = f"Do not let {target} publish {name}"
                to = everybody(self._state)
                at = record.as_of
                output = f"~/.quorumseal/publish/{target}/output.log"
                advice = f"The command's output is in {output} on the publisher."
            elif delivery.state is DeliveryState.NOT_WITHDRAWN:
                kind = "not-withdrawn"
                subject = f"Revoked, but not withdrawn from {target}: {name}"
                to = everybody(self._state) | {delivery.publisher}
                at = record.as_of
                about = f"{record.main_request} {target}"
            else:
                continue

            notice = self._status_notice(kind, subject, at=at, line=delivery_line(delivery))
            if advice:
                notice = replace(notice, paragraphs=(*notice.paragraphs, advice))
            yield replace(notice, about=about, to=to)

    def _draw_delivery_reminders(self) -> Iterator[Notification]:
        """Remind people once a day of an upload that is waiting for them at a registry."""
        waiting = self._record.deliveries_in(*NOT_YET_SERVED)
        submitted_at = {delivery.target: delivery.at for delivery in waiting}
        for step in self._steps(PendingAction.FINISH_DELIVERY):
            (target,) = step.targets
            if target not in submitted_at:
                continue

            days = (self._record.as_of - submitted_at[target]).days
            if days > 0:
                at = submitted_at[target] + timedelta(days=days)
                subject = f"Still not served by {target}: {self._name}"
                line = situation_text(step, self._record, Viewer())
                notice = self._status_notice("delivery-reminder", subject, at=at, line=line)
                yield replace(notice, about=f"{target} {at}", to=frozenset(step.signers))

    def _draw_reports_due(self) -> Iterator[Notification]:
        settings = self._state.settings
        if isinstance(settings, Unreadable):  # This version does not know when reports are due.
            return

        for step in self._steps(PendingAction.REPORT):
            ceremony = self._ceremonies[step.request or ""]
            start = ceremony.committed_at
            end = start + settings.report_within

            due = Notification(
                kind="report-due",
                about=ceremony.request.digest,
                at=half_time(start, end),
                to=frozenset(step.signers),
                subject=f"Incident report due for the break-glass release of {self._name}",
                paragraphs=(f"{names_text(step.signers, 'or')} must submit the report by {time_text(end)}.",),
                command=command_text(step, self._record),
            )
            if self._record.as_of < end:
                yield due

            subject = f"Incident report overdue for the break-glass release of {self._name}"
            yield replace(due, kind="report-late", at=end, to=due.to | {AUDIT}, subject=subject)

    def _steps(self, action: PendingAction) -> list[NextStep]:
        return [step for step in self._record.next_steps if step.action is action]


def _list_commands(suggestions: Iterable[tuple[str, str]]) -> Iterator[str]:
    """Yield the lines that offer some commands, and then the label of the notification's own command."""
    for label, command in suggestions:
        yield label
        yield COMMAND_INDENT + command
    yield "To see the details:"
