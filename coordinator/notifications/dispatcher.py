# SPDX-License-Identifier: Apache-2.0
"""Follows the log, and decides when to send the notifications of one channel.

The dispatcher works on *topics*: the policy, everyone's duties, and each release. ``topics`` works out which
messages about a topic are due, and ``sending`` sends them and remembers that it did. This module decides
which topics to read, and when.

Each call of ``work`` reads the new log entries, and then makes one *pass* over the topics that are due. For
example, when someone requests widget 1.0:

1. The request appears in the log, so the dispatcher *watches* ``widget@1.0``, and that topic is due at once.
2. A pass reads the topic, and sends the invitations to approve. The topic says when it is due again.
3. If reading or sending fails, the topic is instead due after a delay that doubles with each failure. No
   failed message is kept. The next read derives it again, if it still applies.
4. Once only a new entry could cause another message, the topic is *finished*, and is no longer watched.

Some entries, such as a new policy, can affect thousands of releases that they do not name. The dispatcher
then stores a *scan*, which describes those releases (see ``release_scans``), and watches them page by page.

The position in the log, the watched releases, and the scans are stored in the database as the *cursor*, so a
restarted or standby coordinator can continue from there. The schedule is only in memory, so every topic is
due after a restart.

One event can affect several topics. For email, a pass reads all due topics before it sends anything,
and each person gets one email with everything that is due to them.
"""

import threading
import time
from collections.abc import Iterator, Sequence
from datetime import datetime, timedelta
from functools import partial
from pathlib import Path
from typing import Final

from coordinator.notifications.sending import ChannelSender
from coordinator.notifications.topics import DUTIES, POLICY, Topic, TopicReader
from coordinator.publishing.release_scans import (
    MAX_BACKLOG_ITEMS,
    MAX_PAGE_RELEASES,
    Scan,
    read_page,
    scans_since,
)
from coordinator.services.context import WAIT_SECONDS, ServiceContext
from quorumseal.channels.notification import recipients
from quorumseal.channels.settings import SERVICE, NotificationSettings, read_settings
from quorumseal.frozen import replace
from quorumseal.kernel.documents import Document, read_file, write_file
from quorumseal.kernel.entries import EntryType
from quorumseal.kernel.policy import Action
from quorumseal.proofs.strict_json.values import truncate_to_milliseconds
from quorumseal.replay import index_keys
from quorumseal.replay.ceremony_state import CeremonyState, ceremonies_in_any_case, find_ceremonies
from quorumseal.replay.log_state import get_ceremony_state
from quorumseal.replay.log_store import LogHistory, StoredEntry, find_backward
from quorumseal.replay.vetoes import vetoes_among
from quorumseal.rpc.recipients import NotificationStatus
from quorumseal.system.services import reporting
from quorumseal.system.settings import reading_settings

MAX_RETRY_DELAY: Final = timedelta(minutes=2)
"""The maximum delay between retries.

The delay is short because a veto window can be only a few minutes long.
"""
_MIN_COMBINED_TOPICS: Final = 10
"""A pass reads this many topics even after its time limit, so a slow server does not split an email."""
_INITIAL_COMMITS: Final = 100
"""The number of recent commit entries in which a new channel looks for active holds and break-glass."""
_MAX_EXTRA_READS: Final = 4
"""Limits the wait for a quiet log, so that a member who keeps writing cannot hold back an alert."""


class ChannelCursor(Document):
    """A channel's saved progress: when it was enabled, its position in the log, and the releases to watch."""

    TYPE = "https://quorumseal.dev/route/v1"

    since: datetime
    position: int
    watched: tuple[str, ...]
    """The releases that may need more notifications, with the urgent releases first."""
    scans: tuple[Scan, ...] = ()
    """The releases that are not yet in ``watched``."""


class ChannelDispatcher:
    """Sends notifications through one channel. Each dispatcher has a thread, so outages are isolated."""

    def __init__(self, context: ServiceContext, settings: NotificationSettings, name: str) -> None:
        self._context = context
        self._name = name
        self._cursor_key = f"{name} route"
        self._combines = settings.channels[name].combines_messages
        self.sender = ChannelSender(context, settings, name)
        self._reader = TopicReader(context, self.sender, include_reasons=settings.include_reasons)

        self._next_check: dict[str, datetime] = {}
        """When each topic is due. A topic that is missing here is due now, so removing it makes it due.

        A finished release is missing too, but it has also left ``ChannelCursor.watched``, so no pass asks
        about it. ``POLICY`` and ``DUTIES`` never finish.
        """
        self._retry_delays: dict[str, timedelta] = {}
        """The latest delay of each topic whose last attempt failed."""

    def follow(self, stop: threading.Event) -> None:
        """Send notifications until ``stop`` is set."""
        is_behind = False
        while not stop.is_set():
            try:
                is_behind = self.work(wait_seconds=0 if is_behind else WAIT_SECONDS)
            except Exception as error:
                # This failure belongs to no topic. For example, the database may be unavailable.
                self._report(self._name, error)
                stop.wait(WAIT_SECONDS)
            else:
                self._report(self._name, None)

    def work(self, *, wait_seconds: float = 0) -> bool:
        """Read new log entries and send the notifications that are due.

        Returns:
            Whether topics were left for the next call, which then should not wait for new entries. Scans do
            not count. They continue after the usual wait, and counting them would cause a busy loop while
            too many releases are watched to read another page.
        """
        stored_value = self._context.get_value(SERVICE, self._cursor_key)
        cursor = None if stored_value is None else read_file(stored_value, ChannelCursor)
        entries = self._read_entries(cursor.position if cursor else 0, wait_seconds)

        if cursor is None:
            if not entries:
                return False  # The organization has no log yet.
            cursor = self._create_cursor()
        elif entries or (cursor.scans and self._context.is_serving):
            cursor = self._advance_cursor(cursor, entries)
        if not self._context.is_serving:
            # A standby sends nothing. It gets no entries either, so it has advanced the cursor only if it was
            # active a moment ago. It does not save that, so the active coordinator reads those entries again.
            return False

        finished, postponed = self._make_pass(cursor)
        still_watched = tuple(release for release in cursor.watched if release not in finished)

        new_value = write_file(replace(cursor, watched=still_watched))
        if new_value != stored_value:
            self._context.put_value(SERVICE, self._cursor_key, new_value)
        return bool(postponed) or self._is_due(DUTIES)

    def _read_entries(self, start: int, wait_seconds: float) -> list[StoredEntry]:
        """Read until the log is quiet, because one command can write several entries."""
        entries = list(self._context.entries(start, wait_seconds=wait_seconds))
        if entries and self._combines:
            for _ in range(_MAX_EXTRA_READS):
                more = self._context.entries(start + len(entries), wait_seconds=wait_seconds)
                if not more:
                    break
                entries += more
        return entries

    # Choosing the releases to watch

    def _create_cursor(self) -> ChannelCursor:
        """Start a new channel at the end of the log, watching the open and the recently approved requests."""
        with self._context.log() as (state, history):
            committed = find_ceremonies(history, index_keys.COMMITS, newest=_INITIAL_COMMITS)
            ceremonies = (*state.open_ceremonies.values(), *committed)

        now = truncate_to_milliseconds(self._context.now())
        cursor = ChannelCursor(since=now, position=state.size, watched=())
        cursor = self._watch(cursor, ceremonies)
        self._context.put_value(SERVICE, self._cursor_key, write_file(cursor))
        return cursor

    def _advance_cursor(self, cursor: ChannelCursor, entries: Sequence[StoredEntry]) -> ChannelCursor:
        """Move past new entries, and watch the releases that they concern and the scans' next page."""
        named = dict.fromkeys(stored.entry.ceremony for stored in entries if stored.entry.ceremony)
        new_position = cursor.position + len(entries)
        is_busy = self._is_busy(cursor)

        with self._context.log() as (state, history):
            # An invalid note stays in the log, and can name a request that does not exist. Loading that
            # request would fail on every attempt, and the cursor would never get past the note.
            logged = [digest for digest in named if history.find(index_keys.ceremony(digest), newest=1)]
            ceremonies = [get_ceremony_state(digest, state, history) for digest in logged]
            ceremonies += _find_vetoed(history, cursor.position, new_position)
            new_scans = list(scans_since(cursor.position, state, history)) if entries else []
            affected, scans = read_page(new_scans, cursor.scans, state, history, is_busy=is_busy)

        if entries:
            self._next_check.pop(POLICY, None)
        if any(stored.entry.type is EntryType.POLICY for stored in entries):
            # The duties that were collected under the old policy may no longer be possible, and any
            # release may have a new status. Without unread releases, the reader collects all duties again.
            self._reader.unread_releases.clear()
            self._next_check.clear()

        cursor = replace(cursor, position=new_position, scans=scans)
        return self._watch(cursor, ceremonies, affected)

    def _is_busy(self, cursor: ChannelCursor) -> bool:
        """Return whether there is so much work that the stored scans should wait."""
        if len(cursor.watched) >= MAX_BACKLOG_ITEMS:
            return True
        due = [release for release in cursor.watched if self._is_due(release)]
        return len(due) >= MAX_PAGE_RELEASES

    def _watch(
        self, cursor: ChannelCursor, ceremonies: Sequence[CeremonyState], affected: Sequence[str] = ()
    ) -> ChannelCursor:
        """Make the releases of ``ceremonies`` and those in ``affected`` due now, and add them to the cursor.

        Anything but a regular release, such as an emergency or a revocation, goes to the front.
        """
        urgent = [
            ceremony.release for ceremony in ceremonies if ceremony.request.action is not Action.RELEASE
        ]
        if urgent:
            # The other versions that a revocation affects are as urgent as the revocation.
            urgent.extend(affected)

        releases = [ceremony.release for ceremony in ceremonies]
        releases.extend(affected)
        for release in releases:
            self._next_check.pop(release, None)
            self._retry_delays.pop(release, None)

        watched = dict.fromkeys([*urgent, *cursor.watched, *releases])
        return replace(cursor, watched=tuple(watched))

    # Reading, sending, and scheduling the topics

    def _is_due(self, topic: str) -> bool:
        return topic not in self._next_check or self._next_check[topic] <= self._context.now()

    def _make_pass(self, cursor: ChannelCursor) -> tuple[set[str], list[str]]:
        """Send the due topics' messages. Return the finished topics, and those left for the next pass.

        A channel that combines messages, which is email, reads in step 2 and sends in step 3. Any other
        channel sends each topic's messages in step 2, and skips step 3.
        """
        ends_at = time.monotonic() + WAIT_SECONDS

        # 1. List the due topics.
        due = [topic for topic in (POLICY, *cursor.watched, DUTIES) if self._is_due(topic)]
        # Topics that failed earlier go last, so that they cannot starve the other topics.
        due.sort(key=lambda topic: topic in self._retry_delays)

        # 2. Read topics until the time limit, so that a backlog cannot delay a new urgent notification.
        min_topics = _MIN_COMBINED_TOPICS if self._combines else 1
        topics: list[Topic] = []
        send_errors: dict[str, Exception] = {}
        while due and (len(topics) < min_topics or time.monotonic() < ends_at):
            topic = self._reader.read(due.pop(0), cursor.since)
            topics.append(topic)
            if not self._combines:
                send_errors |= self.sender.send_separately(topic.unsent)

        # 3. Send each person one email, once it is as complete as possible.
        if self._combines and any(topic.unsent for topic in topics):
            # Whatever caused these messages may also have given their recipients a duty. The duties are
            # read even if they are not due, because they would otherwise follow in a second email.
            if all(topic.name != DUTIES for topic in topics):
                topics.append(self._reader.read(DUTIES, cursor.since))

            # If a new policy arrived during this pass, only some topics may have seen it. Nothing is sent
            # then, and every topic is left for the next pass, so that one email tells all of its effects.
            # A policy needs a quorum, so one member cannot use this to hold back an alert.
            newer = self._context.entries(cursor.position, wait_seconds=0)
            if any(stored.entry.type is EntryType.POLICY for stored in newer):
                return set(), [topic.name for topic in topics] + due
            send_errors = self.sender.send_combined([unsent for topic in topics for unsent in topic.unsent])

        # 4. Schedule the topics that were read. Those that get no next check are finished.
        for topic in topics:
            self._reschedule(topic, send_errors.get(topic.name, topic.delay_error))
        finished = {topic.name for topic in topics if topic.name not in self._next_check}
        return finished, due

    def _reschedule(self, topic: Topic, send_error: Exception | None) -> None:
        """Report a topic's error, and schedule its next check. A finished topic leaves the schedule."""
        name = topic.name
        error = topic.read_error or send_error
        # Duties are sent only by the read that leaves no release unread. An earlier read has sent nothing,
        # so it must not clear the report of a failed send.
        if name == DUTIES and not topic.read_error and not self._reader.unread_releases:
            # Everyone shares this topic, so a retry delay for one wrong address would hold back the others'
            # duties. The failure is reported separately, and the next regular check sends the message again.
            self._report(f"new duties by {self._name}", send_error)
            error = None
        self._report(f"{name} by {self._name}", error)

        last_delay = self._retry_delays.pop(name, timedelta(seconds=1))
        if error:
            self._retry_delays[name] = min(2 * last_delay, MAX_RETRY_DELAY)
            self._next_check[name] = self._context.now() + self._retry_delays[name]
        elif topic.next_check:
            self._next_check[name] = topic.next_check
        else:
            self._next_check.pop(name, None)

    def _report(self, about: str, error: Exception | None) -> None:
        """Show an error to the operator, or clear the earlier one if ``error`` is None. Nothing is raised."""
        with reporting(self._context, SERVICE, about):
            if error:
                raise error


def _find_vetoed(history: LogHistory, start: int, end: int) -> Iterator[CeremonyState]:
    """Yield the requests for the versions that a range of entries vetoes. A ``Veto`` names no request."""
    stops = find_backward(history, index_keys.STOPS, after=start - 1, before=end)
    vetoed = {(veto.product, veto.version) for veto in vetoes_among(stops)}
    for product, version in sorted(vetoed):
        yield from ceremonies_in_any_case(history, product, version)


def report_status(context: ServiceContext, dispatchers: Sequence[ChannelDispatcher]) -> NotificationStatus:
    """Report who can be notified. No receiver is contacted, so a dead mail server cannot delay the caller."""
    with context.log() as (state, _):
        names = recipients(state)

    reachable: set[str] = set()
    refused: set[str] = set()
    for dispatcher in dispatchers:
        refused_here = names & dispatcher.sender.find_refused()
        refused |= refused_here
        if not dispatcher.sender.is_down:
            channel = dispatcher.sender.read_channel()
            reachable.update(name for name in names - refused_here if channel.reaches(name))

    return NotificationStatus(
        reachable=frozenset(reachable),
        refused=frozenset(refused),
        is_channel_down=any(dispatcher.sender.is_down for dispatcher in dispatchers),
    )


def find_settings(settings_file: Path) -> NotificationSettings | None:
    """Return the settings in the ``[notifications]`` table, or None if there is no such table."""
    with reading_settings(settings_file, "notifications") as fields:
        if not fields.names():
            return None
        return read_settings(fields, settings_file.parent, has_addresses=True)


def serve(context: ServiceContext, stop: threading.Event) -> None:
    """Run a dispatcher thread for each configured channel until ``stop`` is set."""
    settings = find_settings(context.settings_file)
    if settings is None:
        return

    dispatchers = {name: ChannelDispatcher(context, settings, name) for name in settings.channels}
    context.get_notification_status = partial(report_status, context, list(dispatchers.values()))

    threads = [
        threading.Thread(target=dispatcher.follow, args=(stop,), name=name, daemon=True)
        for name, dispatcher in dispatchers.items()
    ]
    for thread in threads:
        thread.start()
    for thread in threads:
        thread.join()
