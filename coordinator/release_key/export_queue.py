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
    return at < release.chain[-1].entry.at + _REPORT_REFUSALS_FOR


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
        if not self.acceptances <= (cursor.acceptances or frozenset()):
            cursor = replace(cursor, acceptances=self.acceptances, scans=(*(cursor.scans or ()), Scan()))
        if has_news or cursor.scans:
            cursor = self._advance(cursor)
        # Return to the log soon, so that withdrawing a newly revoked release does not wait for a backlog.
        ends_at = time.monotonic() + WAIT_SECONDS
        finished = set()
        for release in sorted(cursor.due, key=lambda name: self._retries.get(name, (0.0,))[0]):
            if stop.is_set() or time.monotonic() > ends_at:
                break
            if self._attempt(release):
                finished.add(release)
        cursor = replace(cursor, due=tuple(release for release in cursor.due if release not in finished))
        if (written := write_file(cursor)) != stored_cursor:
            self._context.put_value(DIRECTORY, CURSOR_KEY, written)

    def _advance(self, cursor: ExportCursor) -> ExportCursor:
        # Failing releases do not count as work, so a signing outage cannot stop a scan that withdraws files.
        is_busy = len({*cursor.due} - self._retries.keys()) >= MAX_PAGE_RELEASES
        with self._context.log() as (state, history):
            new = [*scans_since(cursor.position, state, history)]
            touched, scans = read_page(new, cursor.scans or (), state, history, is_busy=is_busy)
        due = tuple(dict.fromkeys([*touched, *cursor.due]))
        for release in (*touched, *due[MAX_BACKLOG_ITEMS:]):
            self._retries.pop(release, None)
        # The releases that do not fit are found again by a later scan of everything.
        scans += (Scan(),) if due[MAX_BACKLOG_ITEMS:] else ()
        return replace(cursor, position=state.size, due=due[:MAX_BACKLOG_ITEMS], scans=scans or None)

    def _attempt(self, release: str) -> bool:
        due, pause = self._retries.get(release, (0, WAIT_SECONDS))
        if time.monotonic() < due:
            return False
        with reporting(self._context, DIRECTORY, release):
            if self._reconcile(release):
                self._retries.pop(release, None)
                return True
        self._retries[release] = time.monotonic() + pause, min(2 * pause, MAX_PAUSE_SECONDS)
        return False

    def _reconcile(self, release: str) -> bool:
        """Publish or withdraw a release's files so that they match its current validity.

        Returns:
            False if the release is on hold. A hold expires without a log entry, so the release must stay in
            the queue.
        """
        record = find_export(self._context.get_value, release)
        with self._context.log() as (state, history):
            cases = find_ceremonies(history, index_keys.released(*release.split("@", 1)))
            conditions = {
                validity_of(ceremony_state, state, history, at=self._context.now()).condition: ceremony_state
                for ceremony_state in cases
                if ceremony_state.release == release
            }
        ceremony_state = conditions.get(Validity.GOOD)
        wanted = None
        if ceremony_state:
            key = find_release_key(state.policy, ceremony_state.request.product)
            wanted = ExportRecord(request=ceremony_state.request.digest, key=key.id if key else "")
        if record is not None and ExportRecord(request=record.request, key=record.key) != wanted:
            store_export(self._context.put_value, release, replace(record, is_done=False))
            self._context.publish_signatures(release, {})
            store_export(self._context.put_value, release, record := None)
        elif wanted is None:
            # A restore can lose the record of files that are still published.
            self._context.publish_signatures(release, {})
        if ceremony_state is not None and wanted is not None and not (record and record.is_done):
            # Record the attempt first, so that partly published files are also withdrawn later.
            if record is None:
                store_export(self._context.put_value, release, wanted)
            self._publish(ceremony_state, record or wanted)
        return Validity.HELD not in conditions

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
