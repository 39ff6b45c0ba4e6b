# SPDX-License-Identifier: Apache-2.0
"""Runs one check of all locations in an organization's policy, and reads the monitor's settings."""

from collections.abc import Collection, Mapping, Sequence
from concurrent.futures import ThreadPoolExecutor
from datetime import UTC, datetime
from pathlib import Path
from typing import Final

from quorumseal.frozen import Frozen, Hidden
from quorumseal.kernel.entries import Revocation
from quorumseal.proofs.strict_json.fields import FieldReader
from quorumseal.record.severity import Severity
from quorumseal.replay.log_state import LogState
from quorumseal.replay.log_store import LogHistory
from quorumseal.statements.shipped_list import ShippedList
from quorumseal.system.settings import reading_settings
from signer_agent.context import AgentContext
from signer_agent.monitor.advice import advise
from signer_agent.monitor.approvals import Release, ReleaseReader, active_revocations
from signer_agent.monitor.downloads import hash_items
from signer_agent.monitor.fetcher import Fetcher
from signer_agent.monitor.findings import Finding, Judge, Row, Status, cannot_tell, subject_of
from signer_agent.monitor.items import Item, Listing, Location
from signer_agent.monitor.organization import (
    MAX_COORDINATOR_SECONDS,
    NO_SHIPPED_LIST,
    load_shipped,
    log_findings,
    monitored_targets,
    sync_finding,
)
from signer_agent.monitor.readers import describe_error, read_location

_MAX_THREADS: Final = 64


class Report(Frozen, kw_only=True):
    """The result of one check."""

    locations: Sequence[str]
    rows: Sequence[Row]
    findings: Sequence[Finding]
    """The findings, most severe first."""
    shipped: ShippedList | None
    """The list of acknowledged items, or None if it is unavailable."""

    def having(self, severity: Severity) -> list[Finding]:
        """Return the findings of one severity."""
        return [finding for finding in self.findings if finding.severity is severity]


class Monitor:
    """Checks locations, with a directory as the cache for ``downloads``."""

    def __init__(self, fetcher: Fetcher, cache: Path) -> None:
        self._cache = cache
        self._fetcher = fetcher
        self._releases = ReleaseReader()

    def check(self, context: AgentContext) -> Report:
        """Compare the locations in the policy with the approvals in the log."""
        listings: dict[str, Listing] = {}
        # The log is read after the locations, so that a new approval causes no false finding.
        while True:
            state, _ = context.stored_log()
            unread = monitored_targets(state).keys() - listings.keys()
            listings |= self._read(unread)

            sync_error = context.sync_if_possible(seconds=MAX_COORDINATOR_SECONDS)
            state, history = context.stored_log()
            targets = monitored_targets(state)
            if targets.keys() <= listings.keys():
                break

        at = datetime.now(UTC)
        shipped = load_shipped(context, state)
        findings = list(log_findings(state, at=at))
        if sync_error:
            findings.append(sync_finding(sync_error, state))
        if shipped is None:
            findings.append(NO_SHIPPED_LIST)

        judges = [self._make_judge(location, state, history, shipped or {}, at=at) for location in targets]
        rows, location_findings = self._check_locations(judges, listings)
        findings = list(dict.fromkeys(findings + location_findings))
        findings.sort(key=lambda finding: finding.severity.rank)
        return Report(locations=list(targets), rows=rows, findings=findings, shipped=shipped)

    def _make_judge(
        self, location: str, state: LogState, history: LogHistory, shipped: ShippedList, *, at: datetime
    ) -> Judge:
        targets = monitored_targets(state)[location]
        releases = list[Release]()
        revocations = list[Revocation]()
        for target in targets:
            releases += self._releases.releases_for(target, state, history, at=at)
            revocations += active_revocations(target, state, history, at=at)
        return Judge(Location.parse(location), releases, revocations, shipped)

    def _read(self, locations: Collection[str]) -> dict[str, Listing]:
        with ThreadPoolExecutor(_MAX_THREADS) as pool:
            listings = pool.map(lambda text: read_location(Location.parse(text), self._fetcher), locations)
            return dict(zip(locations, listings, strict=True))

    def _check_locations(
        self, judges: list[Judge], listings: dict[str, Listing]
    ) -> tuple[list[Row], list[Finding]]:
        with ThreadPoolExecutor(_MAX_THREADS) as pool:
            checks = [
                pool.submit(self._check_location, judge, listings[judge.location.text]) for judge in judges
            ]

        rows = list[Row]()
        findings = list[Finding]()
        for judge, check in zip(judges, checks, strict=True):
            try:
                location_rows, location_findings = check.result()
            except Exception as error:  # One location's failure must not hide the others' findings.
                findings.append(_unreadable(judge.location, describe_error(error)))
            else:
                rows += location_rows
                findings += location_findings
        return rows, findings

    def _check_location(self, judge: Judge, listing: Listing) -> tuple[list[Row], list[Finding]]:
        """Download what is needed, and judge each item."""
        items, failures = hash_items(listing.items, judge, self._fetcher, self._cache)
        rows = [judge.judge(item) for item in sorted(items, key=lambda item: item.key)]

        # A flood of new or removed names must not push a replaced release off a screen or a notification.
        critical = [row for row in rows if row.is_critical]
        critical.sort(key=lambda row: (row.item.is_removed, not _is_in_use(row.item, judge)))
        findings = [_critical_finding(row) for row in critical]

        if listing.error:
            findings.append(_unreadable(judge.location, listing.error))
        if failures:
            findings.append(_unreadable(judge.location, f"a download failed: {describe_error(failures[0])}"))
        return rows, findings


def _is_in_use(item: Item, judge: Judge) -> bool:
    """Return whether users are likely to ask for an item already."""
    return item.tag == "latest" or judge.has_known_name(item)


def _unreadable(location: Location, error: str) -> Finding:
    return cannot_tell(f"Cannot tell what {location} serves: {error}.")


def _critical_finding(row: Row) -> Finding:
    predicate = row.reason
    if row.status is not Status.UNAPPROVED:
        predicate += ", but is still served"
    return Finding(
        Severity.CRITICAL,
        f"{subject_of(row)} {predicate}.",
        message=f"{subject_of(row, for_message=True)} {predicate}.",
        key=row.item.fingerprint,
        advice=advise(row),
    )


class MonitorSettings(Frozen):
    """The ``[monitor]`` table of ``agent.toml``. The heartbeat URL is usually a secret."""

    heartbeat: Hidden[str]
    interval_seconds: int
    token_files: Mapping[str, Path]


def read_monitor_settings(context: AgentContext) -> MonitorSettings:
    """Read the ``[monitor]`` table, in which everything is optional."""
    with reading_settings(context.settings_file, "monitor") as fields:
        fields.require_known("heartbeat", "interval_seconds", "token_files")
        files = fields.object("token_files") if "token_files" in fields else FieldReader({})

        interval = 60
        if "interval_seconds" in fields:
            interval = fields.integer("interval_seconds", at_least=1, at_most=3600)

        return MonitorSettings(
            heartbeat=fields.text("heartbeat") if "heartbeat" in fields else "",
            interval_seconds=interval,
            token_files={name: context.directory / files.text(name) for name in files.names()},
        )


def open_monitor(context: AgentContext) -> Monitor:
    """Create the monitor for an agent, with its settings."""
    fetcher = Fetcher(context.allowed_registries, read_monitor_settings(context).token_files)
    return Monitor(fetcher, context.directory / "monitor-cache")
