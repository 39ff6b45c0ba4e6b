# SPDX-License-Identifier: Apache-2.0
"""The reasons why a signature of a threshold key can be waiting for a holder.

Holders and the coordinator send only these fixed words, so neither can put instructions on a user's screen.
"""

from enum import StrEnum
from typing import Final

from quorumseal.proofs.strict_json.objects import JsonObject, Name

WAITING: Final = "share.waiting"
"""The code of the error that names the awaited holders."""


class HolderReason(StrEnum):
    """Why a holder has not contributed to a signature.

    The coordinator observes ``UNLISTED``, ``NOT_RUNNING``, and ``INVALID``. The holder reports the others.
    """

    UNLISTED = "unlisted"
    """The holder's agent key is blocked, or the policy lists none."""
    NOT_RUNNING = "not-running"
    INVALID = "invalid"
    """The holder sent an invalid commitment or signature share."""
    INTERRUPTED = "interrupted"
    """The holder has no nonces for this attempt, or no recent copy of the log. Another attempt may work."""
    NO_SHARE = "no-share"
    KEY_NOT_ACCEPTED = "key-not-accepted"
    POLICY_NOT_ACCEPTED = "policy-not-accepted"
    REFUSED = "refused"

    @classmethod
    def read(cls, text: str) -> HolderReason:
        """Parse an untrusted reason. A reason that only a later version knows counts as a refusal."""
        return cls(text) if text in set(cls) else cls.REFUSED

    @property
    def is_refusal(self) -> bool:
        """Whether only a new policy or a new acceptance is likely to change the holder's answer."""
        return self in (self.NO_SHARE, self.KEY_NOT_ACCEPTED, self.POLICY_NOT_ACCEPTED, self.REFUSED)


class AwaitedHolder(JsonObject):
    """A holder that a signature is waiting for."""

    name: Name
    reason: HolderReason
