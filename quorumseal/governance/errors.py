# SPDX-License-Identifier: Apache-2.0
"""The errors of this directory.  They are made where a person reads them, so they have their words."""

from quorumseal.errors import QuorumsealError


class PolicyError(QuorumsealError):
    """A ``policy.toml`` or a proposal will not do.  Its words are safe to show."""

    def __init__(self, code: str, reason: str, next_step: str, command: str = "") -> None:
        super().__init__(code)
        self.reason, self.next_step = reason, next_step
        self.command = command
        """What follows ``quorumseal`` in the next step."""

    def __str__(self) -> str:
        return self.reason


def mistake(
    reason: str, next_step: str = "Correct it, and run the command again.", command: str = ""
) -> PolicyError:
    return PolicyError("policy.mistake", reason, next_step, command)


def unworkable(reason: str, next_step: str) -> PolicyError:
    return PolicyError("policy.unworkable", reason, next_step)


def unsafe(
    reason: str, next_step: str = "Sign nothing, and tell your colleagues.", command: str = ""
) -> PolicyError:
    return PolicyError("proposal.unsafe", reason, next_step, command)
