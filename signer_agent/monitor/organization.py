# SPDX-License-Identifier: Apache-2.0
"""Reads from an organization's log what to monitor, and reports when that log cannot be relied on."""

from collections import defaultdict
from collections.abc import Iterator
from datetime import datetime, timedelta
from pathlib import Path
from tempfile import TemporaryDirectory
from typing import Final

from quorumseal.errors import QuorumsealError, UserFacingError
from quorumseal.messages.formatting import unconfirmed_texts
from quorumseal.proofs.strict_json.values import digest_of
from quorumseal.record.severity import Severity
from quorumseal.replay.log_state import LogState
from quorumseal.statements.notes import Unreadable
from quorumseal.statements.policy_settings import Target
from quorumseal.statements.shipped_list import MAX_SHIPPED_BYTES, ShippedList, read_shipped
from quorumseal.system.files import read_bytes
from quorumseal.terminal.times import time_text
from signer_agent.context import AgentContext
from signer_agent.monitor.findings import Finding, cannot_tell
from signer_agent.monitor.items import KINDS, Location

MAX_LOG_AGE: Final = timedelta(days=2)
MAX_COORDINATOR_SECONDS: Final = 15.0
NO_SHIPPED_LIST: Final = Finding(
    Severity.UNKNOWN,
    "The policy's shipped.txt cannot be downloaded, so acknowledged items may be reported.",
    advice='To upload it again, an administrator runs "quorumseal policy edit --shipped shipped.txt".',
)


def monitored_targets(state: LogState) -> dict[str, list[Target]]:
    """Return the targets that the monitor can read, by location. Several products can share a location."""
    by_location = defaultdict[str, list[Target]](list)
    if isinstance(state.settings, Unreadable):
        return by_location

    for target in state.settings.targets or ():
        if target.location and Location.parse(target.location).kind in KINDS:
            by_location[target.location].append(target)
    return by_location


def log_findings(state: LogState, *, at: datetime) -> Iterator[Finding]:
    """Yield the findings about the log and the policy themselves."""
    if isinstance(state.settings, Unreadable):
        yield cannot_tell("This version of Quorumseal cannot read the policy's targets. Upgrade it.")
        return

    monitored = monitored_targets(state)
    if not monitored:
        yield cannot_tell("The policy has no target with a location that the monitor can read.")
    for target in state.settings.targets or ():
        if target.location and target.location not in monitored:
            text = (
                f"The target {target.name} is not monitored, because its location is not npm, pypi, or oci."
            )
            yield Finding(Severity.FACT, text)

    if state.witness_state.at + MAX_LOG_AGE < at:
        text = "The log has had no entry for two days, so a revocation or a new target may be missing."
        yield cannot_tell(text)

    for lagging in state.lagging_publishers:
        if lagging.due <= at:
            text, advice = unconfirmed_texts(lagging)
            yield Finding(Severity.CRITICAL, f"{text}.", advice=advice)


def sync_finding(error: UserFacingError, state: LogState) -> Finding:
    """Describe a failed update of the log. Anything but an outage may mean a hostile coordinator."""
    severity = Severity.FACT if error.code == "coordinator.unreachable" else Severity.UNKNOWN
    return Finding(severity, f"{error.reason}. The local log ends at {time_text(state.witness_state.at)}.")


def load_shipped(context: AgentContext, state: LogState) -> ShippedList | None:
    """Return the list that the policy names. A verified copy is kept for outages of the coordinator."""
    if isinstance(state.settings, Unreadable) or state.settings.shipped is None:
        return {}

    digest = state.settings.shipped
    path = context.directory / f"shipped-{digest.removeprefix('sha256:')}.txt"
    try:
        if path.exists():
            data = read_bytes(str(path), MAX_SHIPPED_BYTES)
            if digest_of(data) == digest:
                return read_shipped(data)

        # The command and the service can run at the same time, and must not append to the same file.
        with TemporaryDirectory(dir=context.directory) as directory:
            draft = Path(directory, path.name)
            context.download(digest, draft, max_bytes=MAX_SHIPPED_BYTES, seconds=MAX_COORDINATOR_SECONDS)
            data = draft.read_bytes()
            draft.replace(path)
        return read_shipped(data)
    except QuorumsealError, OSError:
        return None
