# SPDX-License-Identifier: Apache-2.0
"""What a line is worth."""

from enum import StrEnum


class Severity(StrEnum):
    """The six marks of findings, the worst first; and one for what is still to come."""

    CRITICAL = "alarm"
    """A proof failed, or something new runs by itself."""
    WARNING = "warning"
    UNKNOWN = "unknown"
    """Not looked into."""
    PROVED = "proved"
    """By a signature or a digest; nothing else gets it."""
    CLAIM = "claim"
    """Somebody's word."""
    FACT = "fact"
    WAITING = "waiting"
    """No finding has it."""

    @property
    def rank(self) -> int:
        """Sorts the worst first."""
        return list(Severity).index(self)
