# SPDX-License-Identifier: Apache-2.0
"""Defines the severity levels of findings and of messages on screens."""

from enum import StrEnum


class Severity(StrEnum):
    """How serious or how reliable a finding or message is. Members are listed from most to least severe."""

    CRITICAL = "critical"
    """A verification failed, or the release adds code that runs automatically."""
    WARNING = "warning"
    UNKNOWN = "unknown"
    """Something was not examined."""
    PROVED = "proved"
    """Verified by a signature or a digest. No weaker form of evidence gets this level."""
    CLAIM = "claim"
    """Reported by someone else, and not verified."""
    FACT = "fact"
    """Neutral information."""
    WAITING = "waiting"
    """Something is still pending. This level is used only for messages, never for findings."""

    @property
    def rank(self) -> int:
        """A sort key that puts the most severe level first."""
        return list(Severity).index(self)
