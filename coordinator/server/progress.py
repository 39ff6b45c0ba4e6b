# SPDX-License-Identifier: Apache-2.0
"""Measures whether releases are completing, and how much room is left for more.

``ProgressMonitor.measure`` decides what deserves a warning. ``/health`` lists these warnings, ``doctor``
reads them there, and the Prometheus alerts fire on their codes, so all three use the same thresholds.

None of the warnings is a fault. If a load balancer dropped a coordinator that lacks a witness, then that
witness could not reach it, and neither could a veto.
"""

import os
import shutil
from collections.abc import Iterator
from contextlib import suppress
from datetime import datetime, timedelta
from pathlib import Path
from typing import Final

from coordinator.log.backup import find_last_backup
from coordinator.process.threads import Worker
from coordinator.server.settings import CoordinatorSettings
from coordinator.storage.engines import file_of
from coordinator.writer.writer import Writer
from quorumseal.errors import QuorumsealError, UserFacingError
from quorumseal.frozen import Frozen
from quorumseal.policy.policy_warnings import RENEWAL_NOTICE
from quorumseal.replay import index_keys
from quorumseal.replay.ceremony_state import find_ceremonies, load_ceremony
from quorumseal.replay.log_state import LogState, find_witnessed_status
from quorumseal.replay.log_store import LogHistory
from quorumseal.replay.receipts import MAX_REQUEST_AGE, published_targets
from quorumseal.rules.delivery import STILL_AT_TARGET, DeliveryReason, DeliveryState, deliveries_of
from quorumseal.terminal.times import day_text

LOW_FREE_BYTES: Final = 1 << 30
_INTERVAL_SECONDS: Final = 15.0
_MAX_WAIT: Final = timedelta(hours=1)
_MAX_STATUS_AGE: Final = timedelta(days=7)
_MAX_COMMITS: Final = 1000
"""The most commits that one measurement reads, which covers 30 days at the supported rate."""
_ENDED: Final = (DeliveryState.DELIVERED, DeliveryState.SKIPPED, DeliveryState.WITHDRAWN, *STILL_AT_TARGET)
_INTENDED: Final = (DeliveryReason.MANUAL, DeliveryReason.HELD, DeliveryReason.DEMO)
_WITHDRAWAL_NOTICE: Final = timedelta(days=7)
"""The warning must end by itself, because a target without a withdraw command is never checked."""
_MAX_REVOCATIONS: Final = 100


type _Gauge = tuple[str, str, float]
"""The name, description, and value of a Prometheus gauge."""


class Progress(Frozen):
    """The result of one measurement."""

    gauges: tuple[_Gauge, ...] = ()
    warnings: tuple[UserFacingError, ...] = ()


def find_expiry_warning(state: LogState, at: datetime) -> UserFacingError | None:
    """Return a warning if the policy has expired or will expire soon."""
    if state.policy.expires - at > RENEWAL_NOTICE:
        return None

    reason = f"No releases can be approved from {day_text(state.policy.expires)}, when the policy expires"
    next_step = "To renew the policy, ask an administrator to run:"
    return UserFacingError("health.policy", reason, next_step, command="quorumseal policy edit --renew")


def nearest_existing(place: Path) -> Path:
    """Return the path itself if it exists, and otherwise its closest ancestor that exists."""
    return next(path for path in (place, *place.parents) if os.path.exists(path))  # noqa: PTH110


def _states_after_revocations(state: LogState, history: LogHistory, at: datetime) -> Iterator[DeliveryState]:
    """Yield the delivery states of the versions that were revoked or held between an hour and a week ago."""
    for commit in history.find(index_keys.revocations(), newest=_MAX_REVOCATIONS):
        if _MAX_WAIT < at - commit.entry.at < _WITHDRAWAL_NOTICE:
            request = load_ceremony(history, commit.entry.ceremony or "").request
            for release in find_ceremonies(history, index_keys.released(request.product, request.version)):
                yield from (delivery.state for delivery in deliveries_of(release, state, history, at=at))


def _cosignature_warning(code: str, reason: str) -> UserFacingError:
    return UserFacingError(code, reason, "Ask the witnesses to run:", command="quorumseal agent run --once")


def _examine_bundles(
    state: LogState, history: LogHistory, at: datetime
) -> Iterator[_Gauge | UserFacingError]:
    """Measure how long approved requests have been waiting for the cosignatures that their bundles need."""
    positions = [commit.position for commit in state.cosignatures.commits if at < commit.until]
    age = timedelta(0)
    if positions:
        oldest = history.find(index_keys.COMMITS, newest=1, before=positions[0] + 1)[0]
        age = at - oldest.entry.at

    about = "Age of the oldest approved request without a bundle."
    yield "oldest_unwitnessed_seconds", about, age.total_seconds()
    if age > _MAX_WAIT:
        reason = "An approved request has no bundle after an hour, because it lacks a witness's cosignature"
        yield _cosignature_warning("health.no_bundle", reason)


def _examine_status(state: LogState, history: LogHistory, at: datetime) -> Iterator[_Gauge | UserFacingError]:
    """Measure the age of the newest cosigned status entry, or of the log if it has no such entry."""
    newest = find_witnessed_status(state, history) or history.find(index_keys.LOGS, newest=1)[0]
    cosigned_at = newest.entry.at

    about = "Unix time of the newest status entry that enough witnesses have cosigned."
    yield "cosigned_timestamp_seconds", about, cosigned_at.timestamp()
    if at - cosigned_at > _MAX_STATUS_AGE:
        reason = f"The status file is aging, because witnesses last cosigned it on {day_text(cosigned_at)}"
        yield _cosignature_warning("health.no_cosignature", reason)


def _examine_backups(history: LogHistory, at: datetime, last_backup: datetime | None) -> Iterator[_Gauge]:
    """Yield a gauge that has an alert but no warning, because an operator may use other backup tools."""
    since = last_backup or history.find(index_keys.LOGS, newest=1)[0].entry.at
    age = abs(at - since)  # An edited backup could otherwise silence the alert with a time in the future.
    yield "backup_age_seconds", "Time since the last backup, in seconds.", age.total_seconds()


class ProgressMonitor:
    """Measures in a background thread, so that a scrape or a health check never waits for the database.

    Each commit is read once. After that, only the releases that still await a delivery are read again.
    """

    def __init__(self, writer: Writer, settings: CoordinatorSettings) -> None:
        self._writer = writer
        self._settings = settings
        self.latest = Progress()
        self.worker = Worker("progress monitor", self._work)
        self._position = 0
        self._awaited = set[str]()

    def _work(self) -> float:
        tip = self._writer.tip if self._writer.is_serving else None
        if tip is None:
            self.latest = Progress()
            return 1.0

        # The writer reports a database outage as a fault. The last measurement stays in place meanwhile.
        with suppress(QuorumsealError), self._writer.storage.reading(tip.state.size) as transaction:
            at = self._writer.clock.now()
            self.latest = self.measure(tip.state, transaction, at, find_last_backup(transaction))
        return _INTERVAL_SECONDS

    def measure(
        self, state: LogState, history: LogHistory, at: datetime, last_backup: datetime | None = None
    ) -> Progress:
        """Return the gauges and the warnings for a state of the log."""
        self._read_new_commits(state, history, at)
        findings = [
            *_examine_bundles(state, history, at),
            *_examine_status(state, history, at),
            *self._examine_deliveries(state, history, at),
            *self._examine_disks(),
            *_examine_backups(history, at, last_backup),
        ]
        if expiry_warning := find_expiry_warning(state, at):
            findings.append(expiry_warning)

        gauges = tuple(finding for finding in findings if isinstance(finding, tuple))
        warnings = tuple(finding for finding in findings if isinstance(finding, UserFacingError))
        return Progress(gauges=gauges, warnings=warnings)

    def _read_new_commits(self, state: LogState, history: LogHistory, at: datetime) -> None:
        if state.size < self._position:  # The database was rolled back.
            self._position = 0
            self._awaited = set()

        limit = min(state.size - self._position, _MAX_COMMITS)
        for commit in history.find(index_keys.COMMITS, newest=limit):
            is_unread = commit.position >= self._position
            if is_unread and at - commit.entry.at < MAX_REQUEST_AGE:
                ceremony = load_ceremony(history, commit.entry.ceremony or "")
                if published_targets(state.settings, ceremony.request.product):
                    self._awaited.add(ceremony.request.digest)

        self._position = state.size

    def _find_undelivered(self, state: LogState, history: LogHistory, at: datetime) -> dict[str, datetime]:
        """Return the approval time of each release that a publisher should have delivered, but has not."""
        undelivered = {}
        for digest in list(self._awaited):
            ceremony = load_ceremony(history, digest)
            deliveries = deliveries_of(ceremony, state, history, at=at)
            reasons = {delivery.reason for delivery in deliveries if delivery.state not in _ENDED}

            if not reasons or at > ceremony.request.signed_at + MAX_REQUEST_AGE:
                self._awaited.remove(digest)
            elif reasons.difference(_INTENDED):
                undelivered[ceremony.release] = ceremony.committed_at
        return undelivered

    def _examine_deliveries(
        self, state: LogState, history: LogHistory, at: datetime
    ) -> Iterator[_Gauge | UserFacingError]:
        undelivered = self._find_undelivered(state, history, at)
        yield "undelivered_releases", "Number of releases that are waiting for a publisher.", len(undelivered)
        if any(at - approved > _MAX_WAIT for approved in undelivered.values()):
            # The health check is unauthenticated, so it does not name the release.
            reason = "A release that was approved more than an hour ago has not been delivered"
            next_step = "To find the release, ask a member to run:"
            yield UserFacingError("health.undelivered", reason, next_step, command="quorumseal list")

        delivery_states = _states_after_revocations(state, history, at)
        if any(delivery_state in STILL_AT_TARGET for delivery_state in delivery_states):
            reason = "A release that was revoked more than an hour ago may still be at one of its targets"
            next_step = "To find it, ask a member to run:"
            command = "quorumseal audit query deliveries"
            yield UserFacingError("health.not_withdrawn", reason, next_step, command=command)

    def _examine_disks(self) -> Iterator[_Gauge | UserFacingError]:
        artifacts = self._settings.artifacts
        free = shutil.disk_usage(nearest_existing(artifacts.directory)).free
        reserved = artifacts.min_free_mib << 20
        room = max(0, free - reserved)
        yield "artifact_room_bytes", "Disk space that is left for uploads.", room
        if room < LOW_FREE_BYTES:
            reason = f"The artifact storage has room for only {room >> 20} MiB more"
            next_step = "Free up some space, or change directory or keep_days under [artifacts]."
            yield UserFacingError("health.artifact_room", reason, next_step)

        if database := file_of(self._settings.database):
            room = shutil.disk_usage(nearest_existing(database)).free
            yield "log_room_bytes", "Free space on the disk of the SQLite database.", room
            if room < LOW_FREE_BYTES:
                reason = f"The database's disk has room for only {room >> 20} MiB more"
                yield UserFacingError("health.log_room", reason, "Free up some space.")
