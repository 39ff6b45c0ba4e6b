# SPDX-License-Identifier: Apache-2.0
"""Adds a requester's reason to notifications, if the operator has set ``include_reasons``.

The reason is untrusted. Every line of it is marked as a quotation, so that it cannot pass for our own text.
It is also short, because a requester could otherwise make an alert so large that its receiver refuses it.
"""

import textwrap
from typing import Final

from quorumseal.channels.notification import Notification
from quorumseal.frozen import replace
from quorumseal.record.release_record import ReleaseRecord
from quorumseal.terminal.untrusted_text import visible

_MAX_LINES: Final = 4
_COLUMNS: Final = 64
"""This is narrower than an email, which would wrap a longer line without marking its second part."""


def with_reason(notification: Notification, record: ReleaseRecord) -> Notification:
    """Quote the reason for an open request in the first paragraph, which every channel sends."""
    request = next((request for request in record.requests if request.digest in notification.about), None)
    if request is None or not request.is_open or not request.reason:
        return notification

    reason = " ".join(request.reason.split())
    lines = textwrap.wrap(visible(reason, limit=len(reason)), _COLUMNS, max_lines=_MAX_LINES)
    quoted = [f"> {line}" for line in lines]
    first, *others = notification.paragraphs
    first = "\n".join([first, f"{request.requester} gave this reason, which is not verified:", *quoted])
    return replace(notification, paragraphs=(first, *others))
