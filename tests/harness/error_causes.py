# SPDX-License-Identifier: Apache-2.0
"""Tells from a command's output which check refused, because a screen shows only the code and the message."""

import re
from typing import Final

from quorumseal.messages.errors import EXPLANATIONS

_PHRASES: Final = {
    "decision.checks review": "these checks: ",
    "delivery.not_possible stopped": "cannot be delivered, because",
    "enrollment.unconfirmed fingerprint": "that the enrolled keys belong to",
    "join.mismatch log": "does not have the log of",
    "key.kms replaced": "The signature from {key} does not match",
    "key.unlisted argument": "No policy has ever listed a signer named",
    "proposal.name missing": "--yes requires the name of another administrator's proposal",
    "proposal.name several": "several proposals are waiting for you",
    "proposal.name unknown": "There is no open proposal named",
    "proposal.needs_review unproven": "--yes cannot invalidate releases",
    "proposal.needs_review unseen_blocks": "--yes cannot confirm the blocks",
    "release_key.not_allowed product": "The policy does not assign the key",
    "request.deadline extension": "The ratification is due by",
    "request.not_allowed cancel": "You cannot cancel",
    "service.failed diff": "The files changed during the review",
    "shares.unusable missing": "This computer has no share of the release key",
    "transfer.unreadable damaged": "is damaged or incomplete",
    "usage.file exists": "already ",
}
"""A part of the message for each cause whose wording is not in ``EXPLANATIONS``."""


def add_cause(code: str, text: str) -> str:
    """Return the code with the cause whose message is in the text, or the code alone if there is none."""
    for key, message, *_ in (*_PHRASES.items(), *EXPLANATIONS):
        pattern = ".+".join(map(re.escape, re.split(r"\{\w+\}", message)))
        if key.startswith(f"{code} ") and re.search(pattern, text):
            return key
    return code
