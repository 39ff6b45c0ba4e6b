# SPDX-License-Identifier: Apache-2.0
"""Tells people which holders a threshold key or its signature is waiting for, and what to do about it."""

from collections.abc import Mapping, Sequence

from quorumseal.errors import UserFacingError
from quorumseal.record.awaited_holders import WAITING, AwaitedHolder
from quorumseal.terminal.formatting import names_text
from quorumseal.terminal.holder_text import advise_holders, describe_holders


class HoldersAwaitedError(UserFacingError):
    """A signature or a key is waiting for some holders. The next step is for the reason to resolve first."""

    def __init__(
        self, holders: Sequence[AwaitedHolder], subject: str = "The signature", verb: str = "is"
    ) -> None:
        self.holders = tuple(holders)
        next_step, command = advise_holders(holders)
        super().__init__(
            WAITING, f"{subject} {verb} waiting for {describe_holders(holders)}", next_step, command=command
        )


def describe_waits(
    waiting: Mapping[str, Sequence[AwaitedHolder]], opening: str = "The"
) -> list[HoldersAwaitedError]:
    """Describe ``ReleaseKeyStatus.waiting``, with one error for all releases, or keys, with the same cause.

    A subject without a version stands for a product's key, which is either new or has an absent holder.
    """
    subjects_by_cause: dict[tuple[AwaitedHolder, ...], list[str]] = {}
    for subject, holders in waiting.items():
        subjects_by_cause.setdefault(tuple(holders), []).append(subject)

    errors = []
    for cause, subjects in subjects_by_cause.items():
        releases = [subject for subject in subjects if "@" in subject]
        if releases:
            names = names_text([release.replace("@", " ") for release in releases])
            errors.append(HoldersAwaitedError(cause, f"{opening} signing of {names}"))

        # A waiting release already tells the reader about its product's key.
        mentioned = {release.partition("@")[0] for release in releases}
        products = [subject for subject in subjects if "@" not in subject and subject not in mentioned]
        if products:
            noun, verb = ("keys", "are") if len(products) > 1 else ("key", "is")
            errors.append(HoldersAwaitedError(cause, f"{opening} {noun} for {names_text(products)}", verb))
    return errors
