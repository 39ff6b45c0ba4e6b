# SPDX-License-Identifier: Apache-2.0
"""Defines notifications, their recipients, and the interface of the channels that send them.

This module also schedules reminders, halfway to a deadline and shortly before it.
"""

from collections.abc import Iterable, Mapping, Sequence
from datetime import datetime, timedelta
from typing import Final, Protocol

from quorumseal.errors import UserFacingError
from quorumseal.frozen import Frozen, field
from quorumseal.replay.log_state import LogState

AUDIT: Final = "audit"
"""The name of a special recipient who is not a signer, but receives all organization-wide notifications."""
MAX_SEND_SECONDS: Final = 10.0
COMMAND_INDENT: Final = "    "
"""Starts a line that contains a command. Such a line is never wrapped, so that it can be pasted."""


class Notification(Frozen, kw_only=True):
    """An event that people should be told about.

    Recipients cannot verify a notification, so it never contains a check mark. To prevent phishing, a
    notification contains no free-form text from a person or a file, unless the operator asks for reasons.
    """

    kind: str
    about: str
    """The object of the event, such as a request's digest.

    Together with ``kind`` and ``round``, this value identifies a notification, so that it is not sent twice.
    """
    round: str = ""
    """Changing this value causes the notification to be sent again, as a reminder."""
    at: datetime
    """The earliest time at which to send the notification."""
    to: frozenset[str]
    subject: str
    paragraphs: tuple[str, ...]
    """The body text. A Slack message contains only the first paragraph."""
    command: str = ""
    """A suggested command, for the recipients who have an agent."""
    phone_links: Mapping[str, tuple[str, str]] = field(default_factory=dict)
    """The approval page and the request to open on it, by recipient.

    A link gives access to findings, so shared channels get none.
    """
    replaces: Notification | None = None
    """Another notification about the same event, which is never sent to someone who has received this one."""


class Message(Frozen):
    """A notification that is addressed to specific recipients on one channel."""

    id: str
    """An identifier that stays the same across retries, so that a receiver can discard duplicates."""
    organization: str
    release: str | None
    notification: Notification
    to: tuple[str, ...]
    subject: str
    command: str
    link: str | None


class Channel(Protocol):
    """A way to send messages: an SMTP server, a Slack channel, or a webhook."""

    @property
    def is_personal(self) -> bool:
        """Whether each message can be read only by its recipient."""

    @property
    def combines_messages(self) -> bool:
        """Whether the messages that are due to one person at the same time are sent as one."""

    def reaches(self, name: str) -> bool:
        """Return whether this channel can send messages to the named person."""

    def group(self, names: Sequence[str]) -> Iterable[tuple[str, ...]]:
        """Divide recipients into groups, each of which receives a single message."""

    def send(self, message: Message, *, at: datetime) -> None:
        """Send a message and wait until the receiver accepts it. Raises ``SendError`` on failure."""


class SendError(UserFacingError):
    """A message was not sent. The reason never quotes the receiver, which could echo a secret."""

    def __init__(self, reason: str, *, is_down: bool = False) -> None:
        next_step = "Sending is retried for a week. Check the receiver and the [notifications] settings."
        super().__init__("notification.undelivered", reason, next_step, cause="refused")
        self.is_down = is_down
        """Whether the whole channel is unavailable, so that messages to other people would also fail."""


class AddressError(SendError):
    """An email was not sent because of its recipient's address."""


def members(state: LogState) -> frozenset[str]:
    """Return the names of all people in the policy or the root of trust, excluding machine signers."""
    return state.policy.persons | state.root.persons


def everybody(state: LogState) -> frozenset[str]:
    """Return the recipients of an organization-wide notification: all members and the audit recipient.

    The audit recipient is the special name ``audit``, which receives notifications but is not a signer.
    """
    return members(state) | {AUDIT}


def recipients(state: LogState) -> frozenset[str]:
    """Return everyone who may be notified at all. A machine's messages go to its operator."""
    return everybody(state) | {signer.name for signer in state.policy.signers}


def without_agent(state: LogState) -> frozenset[str]:
    """Return the names of the signers who have only passkeys, and therefore cannot run commands."""
    signers = state.policy.signers
    return frozenset(signer.name for signer in signers if all(key.is_passkey for key in signer.keys))


LAST_CALL: Final = timedelta(hours=2)
MIN_REMINDER_GAP: Final = timedelta(hours=1)


def half_time(start: datetime, end: datetime) -> datetime:
    """Return the midpoint between two times."""
    return start + (end - start) / 2


def latest_round(start: datetime, end: datetime, *, at: datetime) -> datetime:
    """Return when the latest reminder of a deadline became due, or ``start`` if none has.

    Several missed reminders therefore result in only one.
    """
    reminders = sorted([half_time(start, end), end - LAST_CALL])

    latest = start
    for reminder in reminders:
        if latest + MIN_REMINDER_GAP <= reminder <= at:
            latest = reminder
    return latest
