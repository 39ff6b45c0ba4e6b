# SPDX-License-Identifier: Apache-2.0
"""Runs checks continuously, and announces their findings.

The monitor sends its own notifications, because a hostile coordinator would drop them. It also announces each
new policy and revocation, so that people can notice when the coordinator hides one from it. The heartbeat is
sent only if a check was complete and everything was announced, so a missing heartbeat means trouble.

A finding ends when its item is removed, so its notification may be the only record of an attack. A critical
finding is therefore kept in memory until each channel has sent it.
"""

import sys
import threading
import time
from collections.abc import Iterator, Sequence
from datetime import UTC, datetime, timedelta
from typing import Final

from quorumseal.channels.notification import Channel, Message, Notification, SendError, everybody
from quorumseal.channels.settings import read_settings
from quorumseal.errors import UserFacingError
from quorumseal.record.severity import Severity
from quorumseal.replay.log_state import LogState, revocations_of
from quorumseal.replay.log_store import LogHistory
from quorumseal.system.http_client import HttpRequestError, fetch
from quorumseal.system.services import reporting
from quorumseal.system.settings import read_all_settings, reading_settings
from quorumseal.terminal.error_screen import draw_error
from quorumseal.terminal.formatting import count_text
from quorumseal.terminal.screen import Screen
from signer_agent.context import AgentContext
from signer_agent.monitor.advice import draw_finding
from signer_agent.monitor.check import open_monitor, read_monitor_settings
from signer_agent.monitor.findings import Finding, cannot_tell
from signer_agent.monitor.items import fingerprint_of

REPEAT_INTERVAL: Final = timedelta(hours=1)
MAX_INCOMPLETE_TIME: Final = timedelta(minutes=10)
_TERMINAL: Final = ""
_MAX_LISTED: Final = 10
_MAX_UNSENT_FINDINGS: Final = 1000
_RETRY_SECONDS: Final = 60.0
_KINDS: Final = {
    Severity.CRITICAL: ("monitor-critical", "critical finding"),
    Severity.UNKNOWN: ("monitor-incomplete", "incomplete check"),
    Severity.FACT: ("monitor-news", "log update"),
}


def serve(context: AgentContext, stop: threading.Event) -> None:
    """Run checks until ``stop`` is set, if ``agent.toml`` has a ``[monitor]`` table."""
    if "monitor" not in read_all_settings(context.settings_file):
        return

    while not stop.is_set():
        try:
            Watcher(context).run(stop)
        except UserFacingError as error:  # The agent keeps running, so the error must not scroll away.
            error.lead = "Nothing is being monitored"
            draw_error(error)
            stop.wait(_RETRY_SECONDS)


class Watcher:
    """Checks the policy's targets at an interval, and tells the terminal and each channel what it finds."""

    def __init__(self, context: AgentContext) -> None:
        self._context = context
        self._monitor = open_monitor(context)
        self._settings = read_monitor_settings(context)

        self._channels: dict[str, Channel | None] = {_TERMINAL: None}
        """The channels by name. The one without a name is the terminal."""
        with reading_settings(context.settings_file, "notifications") as fields:
            if fields.names():
                self._channels |= read_settings(fields, context.directory).channels

        self._complete_at = datetime.now(UTC)
        self._sent: dict[tuple[str, Finding], datetime] = {}
        self._unsent: dict[str, list[Finding]] = {name: [] for name in self._channels}
        """The critical findings that each channel has yet to send, oldest first, even if they have ended."""

    def run(self, stop: threading.Event) -> None:
        """Check until ``stop`` is set. An error in one check does not prevent the next check."""
        while not stop.is_set():
            started = time.monotonic()
            with reporting(self._context, "monitor"):
                self.check_once()
            stop.wait(max(0, started + self._settings.interval_seconds - time.monotonic()))

    def check_once(self) -> None:
        """Run one check, announce what is due, and send the heartbeat if nothing failed."""
        findings = [cannot_tell("The check failed. See the agent's output.")]
        with reporting(self._context, "monitor", "the check"):
            report = self._monitor.check(self._context)
            findings = [finding for finding in report.findings if finding.severity is not Severity.FACT]
            self._queue(report.having(Severity.CRITICAL))

        at = datetime.now(UTC)
        state, history = self._context.stored_log()
        is_complete = all(finding.severity is not Severity.UNKNOWN for finding in findings)
        if is_complete:
            self._complete_at = at

        findings += _news(state, history)
        is_announced = self._announce_everywhere(findings, state, at)
        self._forget_resolved(findings)

        if is_complete and is_announced and self._settings.heartbeat:
            _send_heartbeat(self._settings.heartbeat)

    def _queue(self, critical: Sequence[Finding]) -> None:
        """Keep new critical findings until they are sent. A flood cannot displace the earlier ones."""
        for name, unsent in self._unsent.items():
            new = [finding for finding in critical if (name, finding) not in self._sent]
            distinct = list(dict.fromkeys(unsent + new))
            self._unsent[name] = distinct[:_MAX_UNSENT_FINDINGS]

    def _forget_resolved(self, findings: Sequence[Finding]) -> None:
        """Forget when the findings that are no longer among ``findings`` were sent."""
        current = set(findings)
        self._sent = {(name, finding): at for (name, finding), at in self._sent.items() if finding in current}

    def _announce_everywhere(self, findings: Sequence[Finding], state: LogState, at: datetime) -> bool:
        """Announce the findings of each severity on each channel, and return whether nothing failed."""
        successes = 0
        for severity in _KINDS:
            # A short outage is shown only on the terminal.
            is_brief = severity is Severity.UNKNOWN and at < self._complete_at + MAX_INCOMPLETE_TIME
            for name in self._channels:
                is_muted = is_brief and name != _TERMINAL
                with reporting(self._context, "monitor", f"{severity} notifications by {name}"):
                    if not is_muted:
                        self._announce(name, self._select_due(name, severity, findings, at), state, at)
                    successes += 1

        return successes == len(_KINDS) * len(self._channels)

    def _announce(self, name: str, due: Sequence[Finding], state: LogState, at: datetime) -> None:
        """Announce findings of one severity on one channel."""
        if not due:
            return

        failures = []
        if channel := self._channels[name]:
            failures = _send(channel, due, state, at)
        else:
            for finding in due[:_MAX_LISTED]:
                draw_finding(finding, Screen(sys.stderr))

        self._sent |= {(name, finding): at for finding in due}
        self._unsent[name] = [finding for finding in self._unsent[name] if (name, finding) not in self._sent]
        if failures:
            raise failures[0]

    def _select_due(
        self, name: str, severity: Severity, findings: Sequence[Finding], at: datetime
    ) -> list[Finding]:
        """Return the findings that are new to a channel, followed by the ones that it is time to repeat."""
        distinct = dict.fromkeys([*self._unsent[name], *findings])
        group = [finding for finding in distinct if finding.severity is severity]
        unsent = [finding for finding in group if (name, finding) not in self._sent]
        if severity is Severity.FACT:
            return unsent

        sent = (finding for finding in group if (name, finding) in self._sent)
        reminders = [finding for finding in sent if self._sent[name, finding] + REPEAT_INTERVAL <= at]
        return unsent + reminders


def _send_heartbeat(url: str) -> None:
    try:
        fetch(url, max_bytes=1 << 16, seconds=10)
    except HttpRequestError as error:
        reason = f"the heartbeat failed: {error}"
        raise UserFacingError(
            "notification.undelivered", reason, "Check its URL.", cause="heartbeat"
        ) from None


def _news(state: LogState, history: LogHistory) -> Iterator[Finding]:
    text = f"The monitor follows policy number {len(state.policy.lineage)}."
    yield Finding(Severity.FACT, text, key=state.policy.digest)

    for outcome in reversed(revocations_of(state, history)):
        if revocation := outcome.revocation:
            event = "put on hold" if revocation.until else "revoked"
            text = f"The monitor knows that {revocation.product}@{revocation.version} was {event}."
            yield Finding(Severity.FACT, text, key=outcome.commit)


def _summarize(findings: Sequence[Finding], state: LogState, at: datetime) -> Notification:
    lines = [finding.message or finding.text for finding in findings[:_MAX_LISTED]]
    if len(findings) > _MAX_LISTED:
        lines.append(f"There are {len(findings) - _MAX_LISTED:,} more.")

    kind, noun = _KINDS[findings[0].severity]
    return Notification(
        kind=kind,
        about=fingerprint_of(state.root.organization, str(at), lines),
        at=at,
        to=everybody(state),
        subject=f"Registry monitor: {count_text(len(findings), noun)}",
        paragraphs=(" ".join(lines)[:2500],),
    )


def _send(channel: Channel, findings: Sequence[Finding], state: LogState, at: datetime) -> list[SendError]:
    """Send one message about all the findings, so that a flood of items is not a flood of messages.

    Returns:
        The errors for individual recipients, if the message reached at least one other recipient.
    """
    notification = _summarize(findings, state, at)
    recipients = sorted(name for name in notification.to if channel.reaches(name))
    groups = list(channel.group(recipients))
    if not groups:
        raise SendError("the channel reaches no member and not audit")

    failures = []
    for names in groups:
        message = Message(
            id=fingerprint_of(notification.about, names),
            organization=state.root.organization,
            release=None,
            notification=notification,
            to=names,
            subject=notification.subject,
            command="quorumseal monitor",
            link=None,
        )
        try:
            channel.send(message, at=at)
        except SendError as error:  # One rejected address must not keep the message from the others.
            failures.append(error)
            if error.is_down:
                raise

    # A message that reached somebody is not sent again, because the others would then get it every minute.
    if len(failures) == len(groups):
        raise failures[0]
    return failures
