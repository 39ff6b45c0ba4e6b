# SPDX-License-Identifier: Apache-2.0
"""Runs one check of all locations in an organization's policy, and reads the monitor's settings."""

from collections import defaultdict
from collections.abc import Collection, Iterator, Mapping, Sequence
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
from signer_agent.monitor.approvals import (
    ProductVersion,
    Release,
    ReleaseReader,
    active_revocations,
    discarded_versions,
)
from signer_agent.monitor.downloads import hash_items
from signer_agent.monitor.fetcher import Fetcher
from signer_agent.monitor.findings import (
    NOT_APPROVED,
    Finding,
    Judge,
    Row,
    Status,
    cannot_tell,
    delivery_warnings,
    exposed_versions,
    find_problem,
    subject_of,
)
from signer_agent.monitor.items import Listing, Location
from signer_agent.monitor.ledger import Ledger, Sightings, merge
from signer_agent.monitor.organization import (
    MAX_COORDINATOR_SECONDS,
    NO_SHIPPED_LIST,
    load_shipped,
    log_findings,
    monitored_targets,
    sync_finding,
)
from signer_agent.monitor.readers import MAX_ITEMS, describe_error, read_location
from signer_agent.monitor.tag_prefixes import prefix_owners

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
    """Checks locations, and records what they serve in a ledger."""

    def __init__(self, fetcher: Fetcher, ledger: Ledger) -> None:
        self.ledger = ledger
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
        findings.sort(key=lambda finding: (finding.severity.rank, finding.is_removed))
        return Report(locations=list(targets), rows=rows, findings=findings, shipped=shipped)

    def _make_judge(
        self, location: str, state: LogState, history: LogHistory, shipped: ShippedList, *, at: datetime
    ) -> Judge:
        targets = monitored_targets(state)[location]
        releases = list[Release]()
        revocations = list[Revocation]()
        discarded = set[ProductVersion]()
        for target in targets:
            releases += self._releases.releases_for(target, state, history, at=at)
            revocations += active_revocations(target, state, history, at=at)
            if target.tags_start_requests:  # Otherwise, every tag is watched anyway.
                discarded |= discarded_versions(target, history)

        return Judge(
            Location.parse(location),
            releases,
            revocations,
            shipped,
            tags_start_requests=all(target.tags_start_requests for target in targets),
            prefix_owners=prefix_owners(history, location, targets, releases),
            discarded=discarded,
        )

    def _read(self, locations: Collection[str]) -> dict[str, Listing]:
        with ThreadPoolExecutor(_MAX_THREADS) as pool:
            listings = pool.map(self._read_one, map(Location.parse, locations))
            return dict(zip(locations, listings, strict=True))

    def _read_one(self, location: Location) -> Listing:
        known = self.ledger.load_sightings(location.text).values() if location.kind == "oci" else ()
        oldest_first = sorted(known, key=lambda seen: seen.since)
        return read_location(location, self._fetcher, [seen.item.name for seen in oldest_first])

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
        """Add a listing to the earlier sightings, download what is needed, judge each item, and save it."""
        location = judge.location
        at = datetime.now(UTC)
        known = self.ledger.load_sightings(location.text)
        sightings = merge(known, judge.without_ordinary_branches(listing, known), at=at)
        failures = list(hash_items(self._fetcher, judge, sightings))
        rows = [row for row in judge.judge_all(sightings) if row.status is not Status.IGNORED]
        self._save_changes(location, rows, known)

        errors = []
        if listing.error:
            errors.append(listing.error)
        if failures:
            errors.append(f"a download failed: {describe_error(failures[0])}")

        findings = [_unreadable(location, error) for error in errors]
        if len(sightings) > MAX_ITEMS:
            findings.append(Finding(Severity.CRITICAL, f"{location} has had more than {MAX_ITEMS:,} items."))
        findings += _item_findings(judge, rows)
        if not errors:
            findings += [Finding(Severity.WARNING, text) for text in delivery_warnings(judge, rows, at=at)]
        return rows, findings

    def _save_changes(self, location: Location, rows: Sequence[Row], known: Sightings) -> None:
        """Save the sightings that changed. A location that already has too many items gets no new ones."""
        has_room = len(known) <= MAX_ITEMS
        storable = (row.seen for row in rows if has_room or row.seen.item.key in known)
        changed = (seen for seen in storable if known.get(seen.item.key) != seen)
        self.ledger.save_sightings(location.text, changed)


def _unreadable(location: Location, error: str) -> Finding:
    return cannot_tell(f"Cannot tell what {location} serves: {error}.")


def _exposed_version_finding(row: Row) -> Finding:
    text = f"{row.reason}, and npm can still select it, because the good versions near it are withdrawn."
    advice = "Have the registry remove it, undo the other deprecation, or publish a patch release."
    message = f"{subject_of(row, for_message=True)} {text}"
    return Finding(Severity.CRITICAL, f"{subject_of(row)} {text}", message=message, advice=advice)


def _item_findings(judge: Judge, rows: Sequence[Row]) -> Iterator[Finding]:
    if judge.location.kind == "npm":
        for row in exposed_versions(rows):
            yield _exposed_version_finding(row)

    served = {row.seen.item.name for row in rows if row.seen.is_served}
    # A Git branch and a tag with the same name share one history, because either can stand in for the other.
    by_tag = defaultdict[str, list[Row]](list)
    for row in rows:
        if row.is_wanted:
            by_tag[row.seen.item.tag].append(row)

    # Old findings and a flood of new names must not push a moved tag off a screen or a notification.
    least_urgent_first = sorted(rows, key=lambda row: row.reason != NOT_APPROVED)
    for row in reversed(least_urgent_first):
        if problem := find_problem(row, by_tag[row.seen.item.tag], served):
            severity, predicate = problem
            yield Finding(
                severity,
                f"{subject_of(row)} {predicate}",
                message=f"{subject_of(row, for_message=True)} {predicate}",
                key=row.seen.item.fingerprint,
                is_removed=not row.seen.is_served,
                advice=advise(row) if severity is Severity.CRITICAL else "",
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
    return Monitor(fetcher, Ledger(context.directory / "monitor.sqlite"))
