# SPDX-License-Identifier: Apache-2.0
"""What there is to say, to whom, and what takes it there."""

from collections.abc import Iterable, Mapping, Sequence
from datetime import datetime
from typing import Final, Protocol

from quorumseal.errors import UserFacingError
from quorumseal.frozen import Frozen, field
from quorumseal.rules.state import LogState

AUDIT: Final = "audit"
"""A recipient who is no member, and hears what everybody hears."""
MAX_DELIVERY_SECONDS: Final = 10.0


class Notification(Frozen, kw_only=True):
    """It is the coordinator's word.  So it has no tick, and no text that a person or a file supplied."""

    kind: str
    about: str
    """Such as a request's digest.  Each person hears once of each kind, about and round."""
    round: str = ""
    """Another one makes it a reminder."""
    at: datetime
    """From when it is to be said."""
    to: frozenset[str]
    subject: str
    paragraphs: tuple[str, ...]
    """Slack gets only the first."""
    command: str = ""
    """For those who have an agent."""
    phone_links: Mapping[str, str] = field(default_factory=dict)
    """By name.  Whoever has one can read the findings, so none goes where several people read."""


class Message(Frozen):
    """A notification on its way."""

    id: str
    """The same at each attempt."""
    organisation: str
    release: str | None
    notification: Notification
    to: tuple[str, ...]
    subject: str
    command: str
    link: str | None


class Channel(Protocol):
    """A mail server, a chat or a webhook."""

    @property
    def is_personal(self) -> bool:
        """Whether only its recipient reads a message."""

    def reaches(self, name: str) -> bool: ...

    def group(self, names: Sequence[str]) -> Iterable[tuple[str, ...]]:
        """Return who shares one message."""

    def deliver(self, message: Message, *, at: datetime) -> None:
        """Return once the receiver has it; else raise ``DeliveryError``."""


class DeliveryError(UserFacingError):
    """The reason has no text of the receiver's, which may repeat a secret."""

    def __init__(self, reason: str, *, is_down: bool = False) -> None:
        next_step = "It is tried again for a week. Mend the receiver, or [notifications] in the settings."
        super().__init__("notification.not_taken", reason, next_step)
        self.is_down = is_down
        """Whether nobody else would be reached there either."""


def members(state: LogState) -> frozenset[str]:
    """Return the persons of policy and root, whatever keys they have."""
    return state.policy.persons | state.root.persons


def everybody(state: LogState) -> frozenset[str]:
    return members(state) | {AUDIT}


def without_agent(state: LogState) -> frozenset[str]:
    """Return who has only passkeys, and so no use for a command."""
    return frozenset(
        signer.name for signer in state.policy.signers if all(key.is_passkey for key in signer.keys)
    )
