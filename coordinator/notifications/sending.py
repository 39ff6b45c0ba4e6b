# SPDX-License-Identifier: Apache-2.0
"""Addresses and sends one channel's messages, and remembers who has received what.

A notification is derived from the log again and again, so the sender stores a *mark* for everything that it
has sent. A mark is a short hash. When Bob is asked to approve a request, two marks are stored:

* One for Bob, the notification's kind, the request, and the notification's ``round``. This mark keeps Bob
  from getting the same message twice.
* One without the round. When a reminder is due, the notification has a new round, so only this mark is
  found, and the subject then starts with "Reminder:".

Marks are stored after sending, so a crash can repeat a message, but cannot lose it. They are stored in named
sets, such as one for each release, so that a lookup loads only a few of them.
"""

from collections import deque
from collections.abc import Iterator, Sequence
from hashlib import sha256
from itertools import chain
from typing import Final, NamedTuple

from coordinator.notifications.combining import MAX_COMBINED_MESSAGES, combine, rank
from coordinator.services.context import ServiceContext
from coordinator.services.passkey_links import passkey_link
from quorumseal.channels.notification import (
    AddressError,
    Channel,
    Message,
    Notification,
    SendError,
    recipients,
    without_agent,
)
from quorumseal.channels.settings import SERVICE, NotificationSettings
from quorumseal.replay.log_state import LogState
from quorumseal.statements.policy_settings import is_demo

ADDRESS_COMMAND: Final = "quorumseal coordinator email NAME=ADDRESS"
_MARK_BYTES: Final = 8


class Marks(NamedTuple):
    """The two marks that record a notification to a person."""

    any_round: bytes
    this_round: bytes


def marks_for(notification: Notification, name: str) -> Marks:
    matter = f"{name} {notification.kind} {notification.about}"
    return Marks(any_round=make_mark(matter), this_round=make_mark(f"{matter} {notification.round}"))


def make_mark(text: str) -> bytes:
    return sha256(text.encode()).digest()[:_MARK_BYTES]


class Unsent(NamedTuple):
    """A message that is due, and the marks to add to the set ``marks_name`` once it has been sent."""

    topic: str
    """What the message is about, as ``topics`` defines it. A failure is reported under this name."""
    message: Message
    marks_name: str
    marks: set[bytes]


class ChannelSender:
    """Sends messages through one channel. It never waits to retry, because the dispatcher schedules that."""

    def __init__(self, context: ServiceContext, settings: NotificationSettings, name: str) -> None:
        self._context = context
        self._settings = settings
        self._name = name
        self.is_down = False
        """Whether the receiver was unavailable at the latest attempt."""
        self._refused: dict[str, str | None] = {}
        """The recipients whose latest message was refused, with the stored address that they had then."""

    def read_settings(self) -> NotificationSettings:
        """Return the settings, with the addresses that are stored now."""
        return self._settings.with_addresses(self._context.addresses())

    def read_channel(self) -> Channel:
        return self.read_settings().channels[self._name]

    def find_refused(self) -> set[str]:
        """Return whose latest message was refused, unless the operator has corrected the address since."""
        addresses = self._context.addresses()
        return {name for name, address in self._refused.copy().items() if addresses.get(name) == address}

    def load_marks(self, marks_name: str) -> set[bytes]:
        stored = self._context.get_value(SERVICE, f"{self._name} told {marks_name}") or b""
        return {stored[start : start + _MARK_BYTES] for start in range(0, len(stored), _MARK_BYTES)}

    def save_marks(self, marks_name: str, marks: set[bytes]) -> None:
        self._context.put_value(SERVICE, f"{self._name} told {marks_name}", b"".join(sorted(marks)))

    def address(
        self,
        channel: Channel,
        notification: Notification,
        release: str | None,
        state: LogState,
        sent: set[bytes],
    ) -> Iterator[Message]:
        """Yield a notification's messages for the recipients whose marks are not in ``sent``.

        The channel decides whether each recipient gets a message of their own, or all of them share one.
        """
        organization = state.root.organization
        phones = without_agent(state)
        reached = sorted(filter(channel.reaches, notification.to & recipients(state)))
        marks = {name: marks_for(notification, name) for name in reached}
        unsent = [name for name in reached if marks[name].this_round not in sent]

        for names in channel.group(unsent):
            subject = notification.subject
            if all(marks[name].any_round in sent for name in names):
                subject = f"Reminder: {subject}"
            if is_demo(state.policy):
                subject = f"Demo: {subject}"

            phone_link = None
            if channel.is_personal and names[0] in notification.phone_links:
                page, request = notification.phone_links[names[0]]
                phone_link = passkey_link(self._context, page, request, names[0])

            round_marks = b"".join(marks[name].this_round for name in names)
            yield Message(
                id=sha256(organization.encode() + round_marks).hexdigest(),
                organization=organization,
                release=release,
                notification=notification,
                to=names,
                subject=subject,
                command="" if phones.issuperset(names) else notification.command,
                link=phone_link or self._settings.find_page(release),
            )

    def send_separately(self, messages: Sequence[Unsent]) -> dict[str, Exception]:
        """Send each message by itself. Return the errors by topic."""
        return self._send([[unsent] for unsent in messages])

    def send_combined(self, messages: Sequence[Unsent]) -> dict[str, Exception]:
        """Send each person one email with all of their messages. Return the errors by topic."""
        return self._send(_group_by_recipient(messages))

    def _send(self, groups: Sequence[Sequence[Unsent]]) -> dict[str, Exception]:
        """Send each group as one message. If only some recipients fail, the others are still tried."""
        if not groups:
            return {}

        channel = self.read_channel()
        errors: dict[str, Exception] = {}
        remaining = deque(groups)
        while remaining:
            group = remaining.popleft()
            try:
                self._send_group(channel, group)
            except Exception as error:
                if not isinstance(error, SendError) or error.is_down:
                    # Either the receiver is unavailable, or marks probably cannot be stored, in which case
                    # every further message would be repeated later.
                    return errors | {unsent.topic: error for unsent in chain(group, *remaining)}
                if len(group) > 1 and not isinstance(error, AddressError):
                    # A member could word a reason so that a spam filter refuses the alert next to it, so
                    # each part is tried by itself.
                    remaining.extend([unsent] for unsent in group)
                else:
                    errors |= {unsent.topic: error for unsent in group}
        return errors

    def _send_group(self, channel: Channel, group: Sequence[Unsent]) -> None:
        if not self._context.is_serving:
            raise SendError("this coordinator is now a standby", is_down=True)

        self._send_and_record(channel, combine([unsent.message for unsent in group]))
        for unsent in group:
            self.save_marks(unsent.marks_name, self.load_marks(unsent.marks_name) | unsent.marks)

    def _send_and_record(self, channel: Channel, message: Message) -> None:
        """Send a message, and remember the result in ``is_down`` and for ``find_refused``."""
        try:
            channel.send(message, at=self._context.now())
        except SendError as error:
            self.is_down = error.is_down
            if not error.is_down:
                addresses = self._context.addresses()
                self._refused.update({name: addresses.get(name) for name in message.to})
            if isinstance(error, AddressError):
                error.next_step = f"Sending is retried for a week. To correct {message.to[0]}'s address:"
                error.command = ADDRESS_COMMAND
            raise

        self.is_down = False
        for name in message.to:
            self._refused.pop(name, None)


def _group_by_recipient(messages: Sequence[Unsent]) -> list[list[Unsent]]:
    """Return the contents of each email. Both the emails and their contents are in order of urgency."""
    groups = []
    newest_group: dict[tuple[str, ...], list[Unsent]] = {}
    for unsent in sorted(messages, key=lambda unsent: rank(unsent.message)):
        to = unsent.message.to
        if to not in newest_group or len(newest_group[to]) == MAX_COMBINED_MESSAGES:
            newest_group[to] = []
            groups.append(newest_group[to])
        newest_group[to].append(unsent)
    return groups
