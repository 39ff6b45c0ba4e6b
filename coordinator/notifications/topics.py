# SPDX-License-Identifier: Apache-2.0
"""Works out which messages about one topic are due and have not been sent.

A *topic* is a group of notifications that are derived from the log together. There are three kinds:

* ``POLICY`` has the notifications about the policy and the proposals to change it.
* Each release is a topic, with a name such as ``widget@1.0``.
* ``DUTIES`` tells each person about their new duties, in one message for all releases.

Reading a topic derives all notifications that apply now, and leaves out those that have a mark, which is the
record of a sent message (see ``sending``). It also says when to read the topic again, because time alone can
make a notification due. For example, a request that nobody answers needs a reminder.
"""

from collections import defaultdict
from collections.abc import Sequence
from dataclasses import dataclass, field
from datetime import UTC, datetime, timedelta
from typing import Final

from coordinator.notifications.duty_events import (
    DutyMessage,
    assign_duties,
    list_unfinished_releases,
    summarize_duties,
)
from coordinator.notifications.policy_events import draw_policy_events
from coordinator.notifications.reasons import with_reason
from coordinator.notifications.release_events import APPROVED, ReleaseEvents
from coordinator.notifications.sending import ChannelSender, Unsent, make_mark, marks_for
from coordinator.publishing.export_progress import find_export
from coordinator.publishing.signing_facts import read_signing_facts
from coordinator.services.context import ServiceContext
from quorumseal.channels.notification import Notification, SendError
from quorumseal.frozen import replace
from quorumseal.kernel.policy import Action
from quorumseal.record.release_record import ReleaseRecord, digests_to_read, make_record
from quorumseal.replay.ceremony_state import CeremonyState, ceremonies_of
from quorumseal.replay.log_state import LogState
from quorumseal.replay.log_store import LogHistory

POLICY: Final = "the policy"
DUTIES: Final = "duties"
MAX_NOTIFICATION_AGE: Final = timedelta(days=7)
RECHECK_INTERVAL: Final = timedelta(seconds=30)
_UPLOAD_POLL_INTERVAL: Final = timedelta(seconds=2)
_RELEASES_PER_READ: Final = 10
"""Duties are collected over several reads, so that a backlog cannot delay an urgent notification."""


@dataclass
class Topic:
    """The result of reading a topic once."""

    name: str
    unsent: list[Unsent] = field(default_factory=list)
    next_check: datetime | None = None
    """When to read the topic again, or None if only a new log entry can make another message due."""
    read_error: Exception | None = None
    delay_error: SendError | None = None
    """Why a message that is due was left out of ``unsent``. The dispatcher treats this as a failed send."""


class TopicReader:
    """Reads topics for one channel. It asks ``sender`` for the marks and the addresses, and sends nothing."""

    def __init__(self, context: ServiceContext, sender: ChannelSender, *, include_reasons: bool) -> None:
        self._context = context
        self._sender = sender
        self._include_reasons = include_reasons

        self.unread_releases: list[str] = []
        """The releases whose duties have yet to be collected. If it is empty, the next read starts over."""
        self._collected_duties: list[DutyMessage] = []
        self._duties_found_at: dict[str, datetime] = {}
        """When each current duty was first seen, because some duties are announced only after a delay."""

    def read(self, name: str, since: datetime) -> Topic:
        """Collect a topic's unsent messages. An error is part of the result, so it stops no other topic.

        ``since`` is when the channel was enabled. Earlier events are not announced, but current duties are.
        """
        topic = Topic(name)
        try:
            if name == POLICY:
                topic.next_check = self._collect_policy(topic, since)
            elif name == DUTIES:
                topic.next_check = self._collect_duties(topic)
            else:
                topic.next_check = self._collect_release(topic, since)
        except Exception as error:
            topic.read_error = error
        return topic

    def _collect_policy(self, topic: Topic, since: datetime) -> datetime:
        now = self._context.now()
        proposals = self._context.proposals()
        with self._context.log() as (state, history):
            notifications = list(draw_policy_events(state, history, proposals, at=now))

        self._add_due(topic, notifications, state, since, now)
        return _next_recheck(now)

    def _collect_duties(self, topic: Topic) -> datetime:
        """Read some unfinished releases, and collect the new duties once all of them have been read."""
        now = self._context.now()
        settings = self._sender.read_settings()
        with self._context.log() as (state, history):
            if not self.unread_releases:
                self.unread_releases = list_unfinished_releases(
                    self._context.get_value, state, history, at=now
                )
                self._collected_duties = []

            for _ in range(min(len(self.unread_releases), _RELEASES_PER_READ)):
                release = self.unread_releases.pop(0)
                record, _ceremonies = self._read_release(release, state, history, now)
                self._collected_duties += assign_duties(record, state, settings.reaches)

        if self.unread_releases:
            return now  # The topic is due again at once.

        self._add_new_duties(topic, state, now)
        return _next_recheck(now)

    def _add_new_duties(self, topic: Topic, state: LogState, now: datetime) -> None:
        """Add a message for each person who has new duties. Each duty has one mark, and gets no reminder."""
        duties = self._collected_duties
        found_at = {duty.identity: self._duties_found_at.get(duty.identity, now) for duty in duties}
        self._duties_found_at = found_at

        # A duty that has ended is forgotten, so that it is announced again if it returns.
        stored = self._sender.load_marks(DUTIES)
        sent = stored.intersection(map(make_mark, found_at))
        if sent != stored:
            self._sender.save_marks(DUTIES, sent)

        by_recipient = defaultdict(list)
        for duty in duties:
            is_due = found_at[duty.identity] + duty.delay <= now
            if is_due and make_mark(duty.identity) not in sent:
                by_recipient[duty.recipient].append(duty)

        channel = self._sender.read_channel()
        for new_duties in by_recipient.values():
            last_found_at = max(found_at[duty.identity] for duty in new_duties)
            notification = summarize_duties(new_duties, since=last_found_at)
            releases = {duty.release for duty in new_duties}
            release = releases.pop() if len(releases) == 1 else None
            marks = {make_mark(duty.identity) for duty in new_duties}
            # The duties that were already sent are left out above, so ``address`` has nobody to skip.
            for message in self._sender.address(channel, notification, release, state, sent=set()):
                topic.unsent.append(Unsent(topic.name, message, DUTIES, marks))

    def _read_release(
        self, release: str, state: LogState, history: LogHistory, now: datetime
    ) -> tuple[ReleaseRecord, Sequence[CeremonyState]]:
        product, _, version = release.partition("@")
        ceremonies = ceremonies_of(history, product, version)
        attachments = self._context.attachments(digests_to_read(ceremonies, history))
        facts = read_signing_facts(self._context.get_value, history, release)
        record = make_record(ceremonies, state, history, attachments, at=now, facts=facts)
        return record, ceremonies

    def _collect_release(self, topic: Topic, since: datetime) -> datetime | None:
        """Collect a release's messages. Return when to check it again, or None if that is unnecessary."""
        release = topic.name
        now = self._context.now()
        with self._context.log() as (state, history):
            record, ceremonies = self._read_release(release, state, history, now)
            export = find_export(self._context.get_value, release)
            events = ReleaseEvents(record, ceremonies, state, history, export)
            notifications = list(events.draw())

        if self._include_reasons:
            notifications = [with_reason(notification, record) for notification in notifications]

        # Approvers are invited once they can download the files. Urgent requests never wait.
        regular = (ceremony for ceremony in ceremonies if ceremony.request.action is Action.RELEASE)
        uploading = {ceremony.request.digest for ceremony in regular if self._context.is_uploading(ceremony)}
        for index, notification in enumerate(notifications):
            if notification.kind == "decide" and notification.about in uploading:
                notifications[index] = replace(notification, at=now + _UPLOAD_POLL_INTERVAL)

        self._add_due(topic, notifications, state, since, now)

        next_checks = [notification.at for notification in notifications if notification.at > now]
        if events.changes_by_itself:
            next_checks.append(_next_recheck(now))
        return min(next_checks, default=None)

    def _add_due(
        self,
        topic: Topic,
        notifications: Sequence[Notification],
        state: LogState,
        since: datetime,
        now: datetime,
    ) -> None:
        """Add the notifications that are due and have not been sent to a topic's unsent messages."""
        # Each release has its own set of marks, and so does each version of the policy.
        release = None if topic.name == POLICY else topic.name
        marks_name = release or state.policy.digest
        sent = self._sender.load_marks(marks_name)
        channel = self._sender.read_channel()

        oldest = max(since, now - MAX_NOTIFICATION_AGE)
        due = [notification for notification in notifications if oldest <= notification.at <= now]
        for notification in due:
            for message in self._sender.address(channel, notification, release, state, sent):
                # Someone who hears of an approval must be able to fetch the bundle.
                if notification.kind == APPROVED and not self._context.has_published(notification.about):
                    reason = "the notification is delayed until the bundle is in all its locations"
                    topic.delay_error = SendError(reason)
                    continue

                marks = {mark for name in message.to for mark in marks_for(notification, name)}
                if replaced := notification.replaces:
                    marks.update(mark for name in message.to for mark in marks_for(replaced, name))
                sent.update(marks)  # The replaced notification may come later in this loop.
                topic.unsent.append(Unsent(topic.name, message, marks_name, marks))


def _next_recheck(now: datetime) -> datetime:
    """Return a time that all topics share, so that they notice the same deadline in the same pass."""
    elapsed = (now - datetime.fromtimestamp(0, UTC)) % RECHECK_INTERVAL
    return now - elapsed + RECHECK_INTERVAL
