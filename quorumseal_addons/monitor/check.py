# SPDX-License-Identifier: Apache-2.0
"""Runs one check of all locations, either alone or for an organization."""

import hashlib
import time
from collections import defaultdict
from collections.abc import Collection, Iterator, Mapping, Sequence
from concurrent.futures import ThreadPoolExecutor
from datetime import UTC, datetime, timedelta
from functools import partial
from pathlib import Path
from typing import Final

from quorumseal.addon_api.host_interfaces import AgentHost
from quorumseal.consumer.bundle_discovery import COPIES_SUFFIX
from quorumseal.errors import QuorumsealError
from quorumseal.frozen import Frozen, Hidden, replace
from quorumseal.governance.shipped_list import MAX_SHIPPED_BYTES, ShippedList, read_shipped
from quorumseal.kernel.documents import MAX_DOCUMENT_BYTES
from quorumseal.policy_text.formatting import unconfirmed_texts
from quorumseal.proofs.strict_json.fields import FieldReader
from quorumseal.record.severity import Severity
from quorumseal.rules.log_state import LogState, revocations_of
from quorumseal.rules.policy_settings import Target
from quorumseal.rules.statement_notes import Unreadable
from quorumseal.system.files import read_bytes
from quorumseal.system.settings import reading_settings
from quorumseal.terminal.times import time_text
from quorumseal_addons.monitor.advice import advise
from quorumseal_addons.monitor.approvals import ReleaseReader
from quorumseal_addons.monitor.companions import is_companion, open_companion
from quorumseal_addons.monitor.fetcher import MAX_LOCATION_SECONDS, Fetcher
from quorumseal_addons.monitor.findings import (
    NOT_APPROVED,
    Finding,
    Judge,
    Row,
    Status,
    delivery_warnings,
    find_problem,
    subject_of,
)
from quorumseal_addons.monitor.items import KINDS, CannotTellError, Item, Listing, Location
from quorumseal_addons.monitor.ledger import Ledger, Sightings, merge
from quorumseal_addons.monitor.npm import find_difference, is_other_tarball
from quorumseal_addons.monitor.readers import MAX_ITEMS, describe_error, read_location

MAX_LOG_AGE: Final = timedelta(days=2)
MAX_COORDINATOR_SECONDS: Final = 15.0
MAX_DOWNLOAD_BYTES: Final = 512 << 20
_MAX_THREADS: Final = 64
_DOWNLOAD: Final = {"Accept": "application/octet-stream"}
_NOT_UNPACKED: Final = "its metadata was not checked"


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


def _cannot_tell(text: str) -> Finding:
    return Finding(severity=Severity.UNKNOWN, text=text)


class Monitor:
    """Checks locations, and records what they serve in a ledger."""

    def __init__(self, fetcher: Fetcher, ledger: Ledger) -> None:
        self.ledger, self._fetcher, self._releases = ledger, fetcher, ReleaseReader()

    def check_alone(self, locations: Collection[str], shipped: ShippedList) -> Report:
        """Compare locations with a list of acknowledged items, without any approvals."""
        judges = {Judge(Location.parse(text), (), (), shipped): () for text in sorted(locations)}
        return self._report(judges, self._read(locations), [], shipped)

    def check(self, host: AgentHost) -> Report:
        """Compare the locations in the policy with the approvals in the log."""
        listings: dict[str, Listing] = {}
        # The log is read after the locations, so that a new approval causes no false finding.
        while True:
            listings |= self._read(_monitored(host.stored_log()[0]).keys() - listings.keys())
            sync_error = host.sync_if_possible(seconds=MAX_COORDINATOR_SECONDS)
            state, history = host.stored_log()
            if (targets := _monitored(state)).keys() <= listings.keys():
                break
        at, shipped = datetime.now(UTC), _load_shipped(host, state)
        findings = list(_log_findings(state, at=at))
        if sync_error:
            # An outage does not stop the check. Any other failure may mean that the coordinator is hostile.
            severity = Severity.FACT if sync_error.code == "coordinator.unreachable" else Severity.UNKNOWN
            text = f"{sync_error.reason}. The local log ends at {time_text(state.witness_state.at)}."
            findings.append(Finding(severity=severity, text=text))
        if shipped is None:
            text = "The policy's shipped.txt cannot be downloaded, so acknowledged items may be reported."
            advice = "An administrator can upload the list again:"
            command = "quorumseal policy edit --shipped shipped.txt"
            findings.append(Finding(severity=Severity.UNKNOWN, text=text, advice=advice, commands=(command,)))
        judges = {}
        for text, own in targets.items():
            releases = [
                found
                for target in own
                for found in self._releases.releases_for(target, state, history, at=at)
            ]
            outcomes = (
                outcome for target in own for outcome in revocations_of(state, history, target.product)
            )
            active = [
                found for outcome in outcomes if (found := outcome.revocation) and found.is_active_at(at)
            ]
            judges[Judge(Location.parse(text), releases, active, shipped or {})] = own
        return self._report(judges, listings, findings, shipped)

    def _read(self, locations: Collection[str]) -> dict[str, Listing]:
        with ThreadPoolExecutor(_MAX_THREADS) as pool:
            listings = pool.map(partial(read_location, fetcher=self._fetcher), map(Location.parse, locations))
            return dict(zip(locations, listings, strict=True))

    def _report(
        self,
        judges: Mapping[Judge, Sequence[Target]],
        listings: dict[str, Listing],
        findings: list[Finding],
        shipped: ShippedList | None,
    ) -> Report:
        rows: list[Row] = []
        with ThreadPoolExecutor(_MAX_THREADS) as pool:
            checks = [
                pool.submit(self._check, *pair, listings[pair[0].location.text]) for pair in judges.items()
            ]
            for judge, check in zip(judges, checks, strict=True):
                try:
                    own_rows, own_findings = check.result()
                except Exception as error:  # One location's failure must not hide the others' findings.
                    text = f"Cannot tell what {judge.location} serves: {describe_error(error)}."
                    own_rows, own_findings = [], [_cannot_tell(text)]
                rows += own_rows
                findings += own_findings
        findings = sorted(dict.fromkeys(findings), key=lambda found: (found.severity.rank, found.is_removed))
        return Report(
            locations=[judge.location.text for judge in judges], rows=rows, findings=findings, shipped=shipped
        )

    def _check(
        self, judge: Judge, targets: Sequence[Target], listing: Listing
    ) -> tuple[list[Row], list[Finding]]:
        location, at = judge.location, datetime.now(UTC)
        known = self.ledger.load_sightings(location.text)
        sightings = merge(known, listing, is_first=not known, at=at)
        download_errors = self._download(judge, sightings)
        download_errors += self._verify_companions(judge, sightings) if location.kind == "github" else ()
        may_ignore = bool(targets) and all(target.tags_start_requests for target in targets)
        rows = [
            row
            for row in judge.judge_all(sightings, tags_start_requests=may_ignore)
            if row.status is not Status.IGNORED
        ]
        changed = [row.seen for row in rows if known.get(row.seen.item.key) != row.seen]
        is_full = len(sightings) > MAX_ITEMS
        self.ledger.save_sightings(
            location.text, (seen for seen in changed if len(known) <= MAX_ITEMS or seen.item.key in known)
        )
        errors = [error for error in (listing.error, *download_errors[:1]) if error]
        findings = [_cannot_tell(f"Cannot tell what {location} serves: {error}.") for error in errors]
        if is_full:
            findings.append(
                Finding(severity=Severity.CRITICAL, text=f"{location} has had more than {MAX_ITEMS:,} items.")
            )
        by_name = defaultdict[str, list[Row]](list)
        for row in (row for row in rows if row.is_acceptable or row.is_held):
            by_name[row.seen.item.name].append(row)
        served = {row.seen.item.name for row in rows if row.seen.is_served}
        # Old findings and a flood of new names must not push a moved tag off a screen or a notification.
        for row in sorted(rows, key=lambda row: row.reason != NOT_APPROVED)[::-1]:
            if problem := find_problem(row, same_name := by_name[row.seen.item.name], served):
                severity, predicate = problem
                advice, commands = (
                    advise(row, judge, same_name) if severity is Severity.CRITICAL else ("", ())
                )
                text, message = (f"{subject_of(row, for_message=flag)} {predicate}" for flag in (False, True))
                key = row.seen.item.fingerprint
                findings.append(
                    Finding(
                        severity=severity,
                        text=text,
                        message=message,
                        key=key,
                        is_removed=not row.seen.is_served,
                        advice=advice,
                        commands=commands,
                    )
                )
        warnings = () if errors else delivery_warnings(judge, rows, at=at)
        return rows, findings + [Finding(severity=Severity.WARNING, text=text) for text in warnings]

    def _download(self, judge: Judge, sightings: Sightings) -> list[str]:
        """Hash the served items that have an approved version and no known hash. Return the errors."""
        deadline, errors = time.monotonic() + MAX_LOCATION_SECONDS, []
        opened: dict[str, Item] = {}
        for key, seen in sightings.items():
            item = seen.item
            is_open = item.sha256 and not (item.problem == _NOT_UNPACKED and judge.has_approved(item.sha256))
            if is_open or not (seen.is_served and item.url and judge.releases_named_by(item)):
                continue
            try:
                # A dist-tag has the same fingerprint as its version, so their tarball is downloaded once.
                same = opened[item.fingerprint] = opened.get(item.fingerprint) or self._open(
                    judge, item, deadline
                )
                sightings[key] = replace(seen, item=replace(item, sha256=same.sha256, problem=same.problem))
            except Exception as error:  # The URL is as untrusted as the response.
                errors.append(f"a download failed: {describe_error(error)}")
        return errors

    def _verify_companions(self, judge: Judge, sightings: Sightings) -> Iterator[str]:
        """Note the release of each bundle, signature, and platform-signed file. Yield the errors."""
        deadline, pending = time.monotonic() + MAX_LOCATION_SECONDS, defaultdict[str, Sightings](dict)
        for row in judge.judge_all(sightings, tags_start_requests=False):
            if row.status is Status.UNAPPROVED and row.seen.is_served:
                pending[row.seen.item.version][row.seen.item.key] = row.seen
        for item in [
            seen.item for seen in sightings.values() if seen.is_served and seen.item.version in pending
        ]:
            name, releases = item.name.rpartition("/")[2], judge.releases_named_by(item)
            is_pending = item.key in pending[item.version]
            # A platform-signed file can be uploaded after its statement, which must then be read again.
            if not (releases and is_companion(name) and (is_pending or name.endswith(COPIES_SUFFIX))):
                continue
            try:
                data = self._fetcher.get(
                    item.url, _DOWNLOAD, deadline=deadline, max_bytes=MAX_DOCUMENT_BYTES
                ).body
            except Exception as error:  # Without a hash, the item counts as unchecked instead of unapproved.
                sightings[item.key] = replace(sightings[item.key], item=replace(item, sha256=""))
                yield f"a download failed: {describe_error(error)}"
                continue
            for release in releases:
                proved, note = open_companion(name, data, release), release.ceremony.request.digest
                for seen in pending[item.version].values():
                    if (
                        is_signed := proved.get((seen.item.name.rpartition("/")[2], seen.item.sha256))
                    ) is not None:
                        noted = replace(seen.item, note=note, is_platform_signed=is_signed)
                        sightings[noted.key] = replace(seen, item=noted)

    def _open(self, judge: Judge, item: Item, deadline: float) -> Item:
        data = self._fetcher.get(item.url, _DOWNLOAD, deadline=deadline, max_bytes=MAX_DOWNLOAD_BYTES).body
        sha256 = hashlib.sha256(data).hexdigest()
        if not item.metadata:
            return replace(item, sha256=sha256)
        # A login page or a damaged download must not be recorded as the version's content for good.
        if not judge.has_approved(sha256) and is_other_tarball(item, data):
            raise CannotTellError("the tarball does not match the registry's own digest")
        problem = find_difference(item, data) if judge.has_approved(sha256) else _NOT_UNPACKED
        return replace(item, sha256=sha256, problem=problem)


class MonitorSettings(Frozen):
    """The ``[monitor]`` table of ``agent.toml``. The heartbeat URL is usually a secret."""

    heartbeat: Hidden[str]
    interval_seconds: int
    token_files: Mapping[str, Path]


def read_monitor_settings(host: AgentHost) -> MonitorSettings:
    """Read the ``[monitor]`` table, in which everything is optional."""
    with reading_settings(host.settings_file, "monitor") as fields:
        fields.require_known("heartbeat", "interval_seconds", "token_files")
        files = fields.object("token_files") if "token_files" in fields else FieldReader({})
        has_interval = "interval_seconds" in fields
        return MonitorSettings(
            heartbeat=fields.text("heartbeat") if "heartbeat" in fields else "",
            interval_seconds=fields.integer("interval_seconds", at_least=1, at_most=3600)
            if has_interval
            else 60,
            token_files={name: host.directory / files.text(name) for name in files.names()},
        )


def open_monitor(host: AgentHost, token_files: Mapping[str, Path]) -> Monitor:
    """Create the monitor for an agent, with its settings and any additional token files."""
    fetcher = Fetcher(host.fetch_prefixes, {**read_monitor_settings(host).token_files, **token_files})
    return Monitor(fetcher, Ledger(host.directory / "monitor.sqlite"))


def _monitored(state: LogState) -> dict[str, list[Target]]:
    """Return the targets that the monitor can read, by location. Several products can share a location."""
    found = defaultdict[str, list[Target]](list)
    for target in () if isinstance(state.settings, Unreadable) else state.settings.targets or ():
        if target.location and Location.parse(target.location).kind in KINDS:
            found[target.location].append(target)
    return found


def _log_findings(state: LogState, *, at: datetime) -> Iterator[Finding]:
    if isinstance(state.settings, Unreadable):
        yield _cannot_tell("This version of Quorumseal cannot read the policy's targets. Upgrade it.")
        return
    if not (monitored := _monitored(state)):
        yield _cannot_tell("The policy has no target with a location that the monitor can read.")
    for target in state.settings.targets or ():
        if target.location and target.location not in monitored:
            text = f"The target {target.name} is not monitored, because its kind of location is unknown."
            yield Finding(severity=Severity.FACT, text=text)
    if state.witness_state.at + MAX_LOG_AGE < at:
        yield _cannot_tell(
            "The log has had no entry for two days, so a revocation or a new target may be missing."
        )
    for pending in (pending for pending in state.unconfirmed if pending.due <= at):
        text, advice = unconfirmed_texts(pending)
        yield Finding(severity=Severity.CRITICAL, text=f"{text}.", advice=advice)


def _load_shipped(host: AgentHost, state: LogState) -> ShippedList | None:
    """Return the list that the policy names. The download verifies a local copy without using the network."""
    digest = None if isinstance(state.settings, Unreadable) else state.settings.shipped
    if digest is None:
        return {}
    path = host.directory / f"shipped-{digest.removeprefix('sha256:')}.txt"
    try:
        host.download(digest, path, max_bytes=MAX_SHIPPED_BYTES, seconds=MAX_COORDINATOR_SECONDS)
        return read_shipped(read_bytes(str(path), MAX_SHIPPED_BYTES))
    except QuorumsealError:
        return None
