# SPDX-License-Identifier: Apache-2.0
"""Sends over one channel what there is to say and has not been said.  What it has said is in the database."""

import json
import threading
import time
from collections.abc import Iterator, Sequence
from datetime import datetime, timedelta
from hashlib import sha256
from typing import Final

from quorumseal.addon_api.host import reporting
from quorumseal.addon_api.log_subscribers import WAIT_SECONDS, SubscriberHost
from quorumseal.addon_api.release_exporters import touched_since
from quorumseal.errors import UserFacingError
from quorumseal.frozen import replace
from quorumseal.governance.review import sponsors_of
from quorumseal.kernel.documents import Document, read_file, write_file
from quorumseal.kernel.policy import Action
from quorumseal.proofs.strict_json.values import truncate_to_milliseconds
from quorumseal.record.record import digests_to_read, make_record
from quorumseal.rules import index_keys
from quorumseal.rules.ceremony_state import CeremonyState, cases_of, labelled_cases
from quorumseal.rules.log_store import StoredEntry
from quorumseal.rules.policy_settings import is_demo
from quorumseal.rules.proposals import Proposal
from quorumseal.rules.state import LogState, get_ceremony_state
from quorumseal.terminal.formatting import names_text
from quorumseal_addons.notifications.notification import (
    DeliveryError,
    Message,
    Notification,
    members,
    without_agent,
)
from quorumseal_addons.notifications.policy_events import draw_policy_news, draw_stale_proposals
from quorumseal_addons.notifications.release_events import PUBLISHED, ReleaseEvents
from quorumseal_addons.notifications.settings import ADD_ON, NotificationSettings

MAX_NEWS_AGE: Final = timedelta(days=7)
LOOK_AGAIN: Final = timedelta(seconds=30)
MAX_PAUSE: Final = timedelta(minutes=2)
"""A veto window is short."""
_POLICY: Final = "the policy"
_COMMITS_AT_FIRST: Final = 100
"""Among these it looks for holds and break-glass releases that still run when it is switched on."""
_MARK_BYTES: Final = 8


class ChannelCursor(Document):
    """Since when a channel is switched on, how far it has read, and which releases it still watches."""

    TYPE = "https://quorumseal.dev/route/v1"

    since: datetime
    position: int
    watched: tuple[str, ...]
    """The urgent ones first."""


class ChannelDispatcher:
    """Each has its own thread, so a receiver that is down holds up no other."""

    def __init__(self, host: SubscriberHost, settings: NotificationSettings, name: str) -> None:
        self._host, self._settings, self._name = host, settings, name
        self._channel = settings.channels[name]
        self._next_look: dict[str, datetime] = {}
        self._pauses: dict[str, timedelta] = {}

    def follow(self, stop: threading.Event) -> None:
        is_behind = False
        while not stop.is_set():
            with reporting(self._host, ADD_ON, self._name):
                is_behind = self.work(wait_seconds=0 if is_behind else WAIT_SECONDS)
                continue
            stop.wait(WAIT_SECONDS)

    def work(self, *, wait_seconds: float = 0) -> bool:
        """Note what is new in the log, and send what is due; return whether more is."""
        kept = self._recall("route")
        cursor = None if kept is None else read_file(kept, ChannelCursor)
        entries = self._host.entries(cursor.position if cursor else 0, wait_seconds=wait_seconds)
        if entries:
            cursor = self._switch_on() if cursor is None else self._read_on(cursor, entries)
        if cursor is None or not self._host.is_serving:
            return False
        # What is urgent must not wait for a backlog; nor must anything wait for ever behind what fails.
        ends_at, settled = time.monotonic() + WAIT_SECONDS, set()
        due = sorted(filter(self._is_due, (_POLICY, *cursor.watched)), key=self._pauses.__contains__)
        while due and time.monotonic() < ends_at:
            if self._try(topic := due.pop(0), cursor.since):
                settled.add(topic)
        cursor = replace(cursor, watched=tuple(each for each in cursor.watched if each not in settled))
        if (written := write_file(cursor)) != kept:
            self._remember("route", written)
        return bool(due)

    def _switch_on(self) -> ChannelCursor:
        with self._host.log() as (state, history):
            cases = (
                *state.open_ceremonies.values(),
                *labelled_cases(history, index_keys.COMMITS, newest=_COMMITS_AT_FIRST),
            )
        cursor = ChannelCursor(
            since=truncate_to_milliseconds(self._host.now()), position=state.size, watched=()
        )
        cursor = self._watching(cursor, cases)
        self._remember("route", write_file(cursor))
        return cursor

    def _read_on(self, cursor: ChannelCursor, entries: Sequence[StoredEntry]) -> ChannelCursor:
        named = dict.fromkeys(stored.entry.ceremony for stored in entries if stored.entry.ceremony)
        with self._host.log() as (state, history):
            cases = [
                get_ceremony_state(each, state, history)
                for each in named
                if history.find(index_keys.ceremony(each), newest=1)
            ]
            cases += touched_since(cursor.position, state, history)
        self._next_look.pop(_POLICY, None)
        return self._watching(replace(cursor, position=entries[-1].position + 1), cases)

    def _watching(self, cursor: ChannelCursor, cases: Sequence[CeremonyState]) -> ChannelCursor:
        urgent = [
            ceremony_state.release
            for ceremony_state in cases
            if ceremony_state.request.action is not Action.RELEASE
        ]
        for ceremony_state in cases:
            self._next_look.pop(ceremony_state.release, None)
            self._pauses.pop(ceremony_state.release, None)
        watched = dict.fromkeys(
            [*urgent, *cursor.watched, *(ceremony_state.release for ceremony_state in cases)]
        )
        return replace(cursor, watched=tuple(watched))

    def _is_due(self, topic: str) -> bool:
        return topic not in self._next_look or self._next_look[topic] <= self._host.now()

    def _try(self, topic: str, since: datetime) -> bool:
        """Return whether a release needs no more watching."""
        with reporting(self._host, ADD_ON, f"{topic} by {self._name}"):
            again = self._tell_of_policy(since) if topic == _POLICY else self._tell_of_release(topic, since)
            self._pauses.pop(topic, None)
            if again is None:
                self._next_look.pop(topic, None)
            else:
                self._next_look[topic] = again
            return again is None
        pause = min(2 * self._pauses.get(topic, timedelta(seconds=1)), MAX_PAUSE)
        self._pauses[topic], self._next_look[topic] = pause, self._host.now() + pause
        return False

    def _tell_of_policy(self, since: datetime) -> datetime:
        now, proposals = self._host.now(), self._host.proposals()
        with self._host.log() as (state, history):
            news = list(draw_policy_news(state, history, proposals, at=now))
        for previous in state.policy.history[-1:]:
            news += draw_stale_proposals(state, self._recall_signers(previous), at=now)
        self._remember_signers(state, proposals)
        with reporting(self._host, ADD_ON, "members"):
            self._check_reach(state)
        self._send(None, news, state, since, now)
        return now + LOOK_AGAIN

    def _remember_signers(self, state: LogState, proposals: Sequence[Proposal]) -> None:
        """Record who signed the open proposals, because the coordinator deletes them when they go stale."""
        current = (proposal for proposal in proposals if proposal.policy.history == state.policy.lineage)
        signers = {proposal.policy.digest: sponsors_of(proposal, state) for proposal in current}
        paper, record = f"signers under {state.policy.digest}", json.dumps(signers).encode()
        if signers and record != self._recall(paper):
            self._remember(paper, record)

    def _recall_signers(self, policy: str) -> dict[str, list[str]]:
        signers: dict[str, list[str]] = json.loads(self._recall(f"signers under {policy}") or b"{}")
        return signers

    def _check_reach(self, state: LogState) -> None:
        channels = self._settings.channels.values()
        if lost := sorted(
            name for name in members(state) if not any(channel.reaches(name) for channel in channels)
        ):
            reason = f"{names_text(lost)} would not hear of a break-glass"
            raise UserFacingError(
                "notification.unreached", reason, "Add them under [notifications], and restart."
            )

    def _tell_of_release(self, release: str, since: datetime) -> datetime | None:
        """Return when to look again, if ever."""
        now, (product, _, version) = self._host.now(), release.partition("@")
        with self._host.log() as (state, history):
            cases = cases_of(history, product, version)
            record = make_record(
                cases, state, history, self._host.attachments(digests_to_read(cases)), at=now
            )
            drawn = ReleaseEvents(record, cases, state, history)
            news = list(drawn.draw())
        self._send(release, news, state, since, now)
        coming = [notification.at for notification in news if notification.at > now]
        return min([now + LOOK_AGAIN, *coming]) if drawn.changes_by_itself else min(coming, default=None)

    def _send(
        self,
        release: str | None,
        news: Sequence[Notification],
        state: LogState,
        since: datetime,
        now: datetime,
    ) -> None:
        """Try all, since one mailbox may be full; then raise the last failure."""
        paper = f"told {release or state.policy.digest}"
        kept = self._recall(paper) or b""
        told = {kept[start : start + _MARK_BYTES] for start in range(0, len(kept), _MARK_BYTES)}
        fresh = (
            notification for notification in news if max(since, now - MAX_NEWS_AGE) <= notification.at <= now
        )
        failure = None
        for message in (message for news in fresh for message in self._address(news, release, state, told)):
            if not self._host.is_serving:
                raise DeliveryError("this coordinator stands by now")
            try:
                self._check_true(message.notification)
                self._channel.deliver(message, at=self._host.now())
            except DeliveryError as error:
                if error.is_down:
                    raise
                failure = error
            else:
                told |= {mark for name in message.to for mark in _marks(message.notification, name)}
                self._remember(paper, b"".join(sorted(told)))
        if failure is not None:
            raise failure

    def _check_true(self, notification: Notification) -> None:
        """D2.  That witnesses have seen a commit does not put its bundle anywhere."""
        if notification.kind == PUBLISHED and not self._host.has_published(notification.about):
            raise DeliveryError(
                "its bundle is not yet in every place, so nobody is told that it is published"
            )

    def _address(
        self, notification: Notification, release: str | None, state: LogState, told: set[bytes]
    ) -> Iterator[Message]:
        organisation, phones = state.root.organisation, without_agent(state)
        reached = sorted(filter(self._channel.reaches, notification.to))
        for names in self._channel.group(
            [each for each in reached if _marks(notification, each)[1] not in told]
        ):
            is_reminder = all(_marks(notification, name)[0] in told for name in names)
            prefix = ("Demo: " if is_demo(state.policy) else "") + ("Reminder: " if is_reminder else "")
            marks = b"".join(_marks(notification, name)[1] for name in names)
            to_decide = notification.phone_links.get(names[0]) if self._channel.is_personal else None
            yield Message(
                id=sha256(organisation.encode() + marks).hexdigest(),
                organisation=organisation,
                release=release,
                notification=notification,
                to=names,
                subject=prefix + notification.subject,
                command="" if phones.issuperset(names) else notification.command,
                link=to_decide or self._settings.find_page(release),
            )

    def _recall(self, name: str) -> bytes | None:
        return self._host.get_value(ADD_ON, f"{self._name} {name}")

    def _remember(self, name: str, data: bytes) -> None:
        self._host.put_value(ADD_ON, f"{self._name} {name}", data)


def _marks(notification: Notification, name: str) -> tuple[bytes, bytes]:
    """Return what is kept once somebody has heard of a matter at all, and of this round."""
    matter = f"{name} {notification.kind} {notification.about}"
    texts = (matter, f"{matter} {notification.round}")
    ever, now = (sha256(text.encode()).digest()[:_MARK_BYTES] for text in texts)
    return ever, now
