# SPDX-License-Identifier: Apache-2.0
"""Defines notifications, their recipients, and the interface of the channels that deliver them."""

from collections.abc import Iterable, Mapping, Sequence
from datetime import datetime
from typing import Final, Protocol

from quorumseal.errors import UserFacingError
from quorumseal.frozen import Frozen, field
from quorumseal.rules.state import LogState

AUDIT: Final = "audit"
"""The name of a special recipient who is not a signer, but receives all organization-wide notifications."""
MAX_DELIVERY_SECONDS: Final = 10.0


class Notification(Frozen, kw_only=True):
    """An event that people should be told about.

    Recipients cannot verify a notification, so it never contains a check mark. To prevent phishing, it also
    never contains free-form text from a person or a file.
    """

    kind: str
    about: str
    """The object of the event, such as a request's digest. With ``kind`` and ``round``, it deduplicates."""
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
    phone_links: Mapping[str, str] = field(default_factory=dict)
    """Approval links by recipient. A link gives access to the findings, so shared channels never get one."""


class Message(Frozen):
    """A notification that is addressed to specific recipients on one channel."""

    id: str
    """An identifier that stays the same across retries, so that a receiver can discard duplicates."""
    organisation: str
    release: str | None
    notification: Notification
    to: tuple[str, ...]
    subject: str
    command: str
    link: str | None


class Channel(Protocol):
    """A way to deliver messages: an SMTP server, a Slack channel, or a webhook."""

    @property
    def is_personal(self) -> bool:
        """Whether each message can be read only by its recipient."""

    def reaches(self, name: str) -> bool:
        """Return whether this channel can deliver messages to the named person."""

    def group(self, names: Sequence[str]) -> Iterable[tuple[str, ...]]:
        """Divide recipients into groups, each of which receives a single message."""

    def deliver(self, message: Message, *, at: datetime) -> None:
        """Send a message and wait until the receiver accepts it. Raises ``DeliveryError`` on failure."""


class DeliveryError(UserFacingError):
    """A message was not delivered. The reason never quotes the receiver, which could echo a secret."""

    def __init__(self, reason: str, *, is_down: bool = False) -> None:
        next_step = "Delivery is retried for a week. Check the receiver and the [notifications] settings."
        super().__init__("notification.not_taken", reason, next_step)
        self.is_down = is_down
        """Whether the whole channel is unavailable, so that messages to other people would also fail."""


def members(state: LogState) -> frozenset[str]:
    """Return the names of all people in the policy or the root of trust, excluding machine signers."""
    return state.policy.persons | state.root.persons


def everybody(state: LogState) -> frozenset[str]:
    """Return the recipients of an organization-wide notification: all members and the audit recipient."""
    return members(state) | {AUDIT}


def without_agent(state: LogState) -> frozenset[str]:
    """Return the names of the signers who have only passkeys, and therefore cannot run commands."""
    return frozenset(
        signer.name for signer in state.policy.signers if all(key.is_passkey for key in signer.keys)
    )
