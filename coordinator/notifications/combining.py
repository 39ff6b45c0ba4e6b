# SPDX-License-Identifier: Apache-2.0
"""Combines the messages that are due to one person into one email.

One event can have many consequences. A departure, for example, is a new policy, can end an emergency release,
and gives someone a duty. No message is judged to be redundant, because a wrong judgment could cost someone
their veto. Each keeps its text, its command, and its link, and the most urgent one supplies the subject.
"""

from collections.abc import Sequence
from hashlib import sha256
from typing import Final

from quorumseal.channels.notification import COMMAND_INDENT, Message
from quorumseal.frozen import replace

MAX_COMBINED_MESSAGES: Final = 20
"""Keeps an email small enough to be accepted and read. Further messages go into another email."""
_SUBJECTS_BY_URGENCY: Final = (
    "Break-glass: review",
    "Urgent",
    "Do not",
    "Vetoed",
    "Revoked",
    "A key",
    "Break-glass",
    "You can veto",
    "Please",
    "Action needed",
)
"""How subjects begin. Urgent and regular requests have the same kind, so kinds cannot be ranked."""
_SEPARATOR: Final = "-" * 40


def rank(message: Message) -> int:
    """Return a sort key that puts a veto window first, followed by other alerts, tasks, and news."""
    notification = message.notification
    if notification.kind == "veto":
        return -1

    for position, start in enumerate(_SUBJECTS_BY_URGENCY):
        if notification.subject.startswith(start):
            return position
    return len(_SUBJECTS_BY_URGENCY)


def combine(messages: Sequence[Message]) -> Message:
    """Return one message that contains all of these, which have the same recipient, in the given order."""
    first, *others = messages
    if not others:
        return first

    paragraphs = ["\n".join(f"{number}. {message.subject}" for number, message in enumerate(messages, 1))]
    for number, message in enumerate(messages, 1):
        paragraphs.append(f"{_SEPARATOR}\n{number}. {message.subject}")
        paragraphs.extend(message.notification.paragraphs)
        paragraphs.extend(COMMAND_INDENT + line for line in (message.command, message.link) if line)

    ids = " ".join(message.id for message in messages)
    return replace(
        first,
        id=sha256(ids.encode()).hexdigest(),
        subject=f"{first.subject} (and {len(others)} more)",
        notification=replace(first.notification, paragraphs=tuple(paragraphs)),
        command="",
        link=None,
    )
