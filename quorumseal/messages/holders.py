# SPDX-License-Identifier: Apache-2.0
"""Tells people which holders a threshold key or its signature is waiting for, and what to do about it.

A threshold key is split into shares, and a holder is the agent that has one of them. The coordinator needs
the holders both to generate a product's key and to sign each release with it.
"""

from collections.abc import Mapping, Sequence
from typing import NamedTuple

from quorumseal.errors import UserFacingError
from quorumseal.record.awaited_holders import WAITING, AwaitedHolder
from quorumseal.terminal.formatting import names_text
from quorumseal.terminal.holder_text import advise_holders, describe_holders


class HoldersAwaitedError(UserFacingError):
    """A signature or a key is waiting for some holders.

    Holders can be missing for different reasons. The advice addresses only the first reason.
    """

    def __init__(
        self, holders: Sequence[AwaitedHolder], subject: str = "The signature", verb: str = "is"
    ) -> None:
        self.holders = tuple(holders)
        next_step, command = advise_holders(holders)
        super().__init__(
            WAITING, f"{subject} {verb} waiting for {describe_holders(holders)}", next_step, command=command
        )


class _Subject(NamedTuple):
    product: str
    version: str
    """This is empty if the product's key itself is waiting."""


def describe_waits(
    waiting: Mapping[str, Sequence[AwaitedHolder]], opening: str = "The"
) -> list[HoldersAwaitedError]:
    """Return errors that say what is waiting. Releases, or keys, with the same holders share an error.

    Args:
        waiting: The awaited holders by subject, as the coordinator reports them. A subject is either a
            release that is not yet signed (``widget@1.0``), or a product whose key is not ready (``widget``).
        opening: The first words of each error, such as "The coordinator reports that the".
    """
    subjects_by_cause: dict[tuple[AwaitedHolder, ...], list[_Subject]] = {}
    for text, holders in waiting.items():
        product, _, version = text.partition("@")
        subjects_by_cause.setdefault(tuple(holders), []).append(_Subject(product, version))

    errors = []
    for cause, subjects in subjects_by_cause.items():
        releases = [subject for subject in subjects if subject.version]
        if releases:
            names = names_text([f"{release.product} {release.version}" for release in releases])
            errors.append(HoldersAwaitedError(cause, f"{opening} signing of {names}"))

        # The other subjects are keys. A product is left out if the error above names its release.
        mentioned = {release.product for release in releases}
        products = [subject.product for subject in subjects if subject.product not in mentioned]
        if products:
            noun, verb = ("keys", "are") if len(products) > 1 else ("key", "is")
            errors.append(HoldersAwaitedError(cause, f"{opening} {noun} for {names_text(products)}", verb))
    return errors
