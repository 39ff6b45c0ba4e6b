# SPDX-License-Identifier: Apache-2.0
"""Publishes the signature files of each valid release, and withdraws them when it becomes invalid.

The files are meant for standard tools such as GPG, which cannot check whether Quorumseal has revoked a
release. For that reason, nothing is published for a break-glass release, whose approval expires.
"""

import threading
import time
from collections.abc import Callable, Mapping
from datetime import datetime, timedelta
from typing import Final

from coordinator.publishing.export_progress import (
    CURSOR_KEY,
    ExportCursor,
    ExportRecord,
    find_export,
    store_export,
)
from coordinator.publishing.release_scans import (
    MAX_BACKLOG_ITEMS,
    MAX_PAGE_RELEASES,
    Scan,
    read_page,
    scans_since,
)
from coordinator.services.context import MAX_PAUSE_SECONDS, WAIT_SECONDS, ServiceContext
from quorumseal.frozen import replace
from quorumseal.kernel.documents import read_file, write_file
from quorumseal.messages.holders import HoldersAwaitedError
from quorumseal.proofs.strict_json.values import truncate_to_milliseconds
from quorumseal.release_key import DIRECTORY
from quorumseal.release_key.signing_conditions import find_release_key
from quorumseal.replay import index_keys
from quorumseal.replay.ceremony_state import CeremonyState, find_ceremonies
from quorumseal.rules.release_validity import Validity, validity_of
from quorumseal.system.services import reporting

_REPORT_REFUSALS_FOR: Final = timedelta(days=7)


def is_recent(release: CeremonyState, *, at: datetime) -> bool:
    """Return whether a refusal to sign a release is a failure. A new key meets many old releases."""
    return at < release.committed_at + _REPORT_REFUSALS_FOR


class ReleaseExporter:
    """Maintains a directory ``PRODUCT@VERSION.signatures`` next to the bundle of each valid release.

    ``make`` returns the contents of the directory, by file name. If it raises an exception, it is retried
    with exponential backoff. It must be idempotent, because a call can be repeated after a crash.
    """

    def __init__(self, context: ServiceContext, make: Callable[[CeremonyState], Mapping[str, bytes]]) -> None:
        self._context = context
        self._make = make
        self._retries: dict[str, tuple[float, float]] = {}
        """The next retry time and backoff delay of each release, so one failure does not block the rest."""
        self.acceptances: frozenset[str] = frozenset()
        """When this set gains a member, the old releases that key share holders refused are tried again."""

    def retry_now(self) -> None:
        """End the backoff of all failing releases."""
        self._retries = dict.fromkeys(self._retries, (time.monotonic(), WAIT_SECONDS))

    def follow(self, stop: threading.Event, prepare: Callable[[], None]) -> None:
        """Call ``prepare`` and ``work`` until ``stop`` is set. Errors are reported instead of raised."""
        while not stop.is_set():
            with reporting(self._context, DIRECTORY):
                prepare()
                self.work(stop, wait_seconds=WAIT_SECONDS)
                continue
            stop.wait(WAIT_SECONDS)

    def work(self, stop: threading.Event, *, wait_seconds: float = 0) -> None:
        """Queue the releases that new log entries affect, and process the queue for about one second."""
        stored_cursor = self._context.get_value(DIRECTORY, CURSOR_KEY)
        cursor = ExportCursor() if stored_cursor is None else read_file(stored_cursor, ExportCursor)
        has_news = self._context.entries(cursor.position, wait_seconds=wait_seconds)
        if not self._context.is_serving:
            return

        new_acceptances = self.acceptances.difference(cursor.acceptances or ())
        if new_acceptances:
            cursor = replace(cursor, acceptances=self.acceptances, scans=(*cursor.scans, Scan()))
        if has_news or cursor.scans:
            cursor = self._advance(cursor)

        finished = self._process_queue(cursor.due, stop)
        still_due = tuple(release for release in cursor.due if release not in finished)

        new_cursor = write_file(replace(cursor, due=still_due))
        if new_cursor != stored_cursor:
            self._context.put_value(DIRECTORY, CURSOR_KEY, new_cursor)

    def _process_queue(self, releases: tuple[str, ...], stop: threading.Event) -> set[str]:
        """Attempt releases until the time is up, and return those that can leave the queue."""
        # Return to the log soon, so that withdrawing a newly revoked release does not wait for a backlog.
        ends_at = time.monotonic() + WAIT_SECONDS

        finished = set()
        for release in sorted(releases, key=self._retry_time):
            if stop.is_set() or time.monotonic() > ends_at:
                break
            is_finished = self._attempt(release)
            if is_finished:
                finished.add(release)
        return finished

    def _retry_time(self, release: str) -> float:
        retry_at, _ = self._retries.get(release, (0.0, WAIT_SECONDS))
        return retry_at

    def _advance(self, cursor: ExportCursor) -> ExportCursor:
        # Failing releases do not count as work, so a signing outage cannot stop a scan that withdraws files.
        is_busy = len(set(cursor.due) - self._retries.keys()) >= MAX_PAGE_RELEASES
        with self._context.log() as (state, history):
            new_scans = list(scans_since(cursor.position, state, history))
            touched, scans = read_page(new_scans, cursor.scans, state, history, is_busy=is_busy)

        due = tuple(dict.fromkeys([*touched, *cursor.due]))
        overflow = due[MAX_BACKLOG_ITEMS:]
        for release in (*touched, *overflow):
            self._retries.pop(release, None)

        if overflow:
            # The releases that do not fit are found again by a later scan of everything.
            scans += (Scan(),)
        return replace(cursor, position=state.size, due=due[:MAX_BACKLOG_ITEMS], scans=scans)

    def _attempt(self, release: str) -> bool:
        retry_at, pause = self._retries.get(release, (0, WAIT_SECONDS))
        if time.monotonic() < retry_at:
            return False

        with reporting(self._context, DIRECTORY, release):
            is_finished = self._reconcile(release)
            if is_finished:
                self._retries.pop(release, None)
                return True

        next_pause = min(2 * pause, MAX_PAUSE_SECONDS)
        self._retries[release] = (time.monotonic() + pause, next_pause)
        return False

    def _reconcile(self, release: str) -> bool:
        """Publish or withdraw a release's files so that they match its current validity.

        Returns:
            False if the release is on hold. A hold expires without a log entry, so the release must stay in
            the queue.
        """
        record = find_export(self._context.get_value, release)
        with self._context.log() as (state, history):
            by_validity = {}
            for ceremony in find_ceremonies(history, index_keys.released(*release.split("@", 1))):
                if ceremony.release == release:
                    validity = validity_of(ceremony, state, history, at=self._context.now())
                    by_validity[validity.condition] = ceremony

        if valid := by_validity.get(Validity.GOOD):
            key = find_release_key(state.policy, valid.request.product)
            wanted = ExportRecord(request=valid.request.digest, key=key.id if key else "")
            self._ensure_published(valid, wanted, record)
        elif record is not None:
            self._withdraw(release, record)
        else:
            # A restore can lose the record of files that are still published.
            self._context.publish_signatures(release, {})

        return Validity.HELD not in by_validity

    def _ensure_published(
        self, ceremony: CeremonyState, wanted: ExportRecord, record: ExportRecord | None
    ) -> None:
        """Publish a valid release's files, after withdrawing those of another request or key."""
        if record is not None and ExportRecord(request=record.request, key=record.key) != wanted:
            self._withdraw(ceremony.release, record)
            record = None

        if record is None:
            # Record the attempt first, so that partly published files are also withdrawn later.
            store_export(self._context.put_value, ceremony.release, wanted)
            self._publish(ceremony, wanted)
        elif not record.is_done:
            self._publish(ceremony, record)

    def _withdraw(self, release: str, record: ExportRecord) -> None:
        # The record changes first, so that a crash cannot leave it claiming that the files are published.
        store_export(self._context.put_value, release, replace(record, is_done=False))
        self._context.publish_signatures(release, {})
        store_export(self._context.put_value, release, None)

    def _publish(self, ceremony: CeremonyState, record: ExportRecord) -> None:
        """Make and publish a release's files, or record the key share holders that they are waiting for."""
        updated = replace(record, awaited=None)
        try:
            files = self._make(ceremony)
            self._context.publish_signatures(ceremony.release, files)
            published_at = truncate_to_milliseconds(self._context.now()) if files else None
            updated = replace(updated, is_done=True, published_at=published_at)
        except HoldersAwaitedError as error:
            updated = replace(updated, awaited=error.holders)
            is_refused = any(holder.reason.is_refusal for holder in error.holders)
            if not is_refused or is_recent(ceremony, at=self._context.now()):
                raise
        finally:
            if updated != record:
                store_export(self._context.put_value, ceremony.release, updated)
