# SPDX-License-Identifier: Apache-2.0
"""Tells people which holders a signature of a threshold key is waiting for, and what to do about it."""

from collections.abc import Mapping, Sequence

from quorumseal.errors import UserFacingError
from quorumseal.record.awaited_holders import WAITING, AwaitedHolder
from quorumseal.terminal.formatting import names_text
from quorumseal.terminal.holder_text import advise_holders, describe_holders


class HoldersAwaitedError(UserFacingError):
    """A signature is waiting for some holders. The next step is for the reason to resolve first."""

    def __init__(self, holders: Sequence[AwaitedHolder], subject: str = "The signature") -> None:
        self.holders = tuple(holders)
        next_step, command = advise_holders(holders)
        super().__init__(
            WAITING, f"{subject} is waiting for {describe_holders(holders)}", next_step, command=command
        )


def describe_waits(
    waiting: Mapping[str, Sequence[AwaitedHolder]], opening: str = "The"
) -> list[HoldersAwaitedError]:
    """Describe ``ReleaseKeyStatus.waiting``, with one error for all signatures with the same cause."""
    names_by_cause: dict[tuple[AwaitedHolder, ...], list[str]] = {}
    for subject, holders in waiting.items():
        name = subject.replace("@", " ") if "@" in subject else f"{subject}'s public key files"
        names_by_cause.setdefault(tuple(holders), []).append(name)

    return [
        HoldersAwaitedError(holders, f"{opening} signing of {names_text(names)}")
        for holders, names in names_by_cause.items()
    ]
