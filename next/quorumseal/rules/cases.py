# SPDX-License-Identifier: Apache-2.0
"""A ceremony with all that the log says about it."""

from collections.abc import Mapping
from datetime import datetime
from enum import StrEnum

from quorumseal.kernel.ceremony import Ceremony
from quorumseal.kernel.statements import Request
from quorumseal.rules.history import History, Logged
from quorumseal.rules.notes import Extension, Reminder, Report
from quorumseal.value import Value


class Ending(StrEnum):
    """How a ceremony ends."""

    COMMITTED = "committed"
    REJECTED = "rejected"
    CANCELLED = "cancelled"
    EXPIRED = "expired"
    SUPERSEDED = "superseded"
    VOID = "void"
    """Its requester's key is blocked, or another policy came."""


class Declared(Value):
    """A declaration about a ceremony, and when it was logged."""

    at: datetime
    declaration: Extension | Reminder | Report


class Case(Value):
    """A ceremony, its declarations, its end, and who witnessed its commit."""

    ceremony: Ceremony
    chain: tuple[Logged, ...]
    """The request, one entry for each decision, and then perhaps the commit or abort."""
    declared: tuple[Declared, ...] = ()
    ending: Ending | None = None
    ended_at: datetime | None = None
    witnessed: Mapping[str, datetime]
    """When each witness first cosigned its commit."""

    @property
    def request(self) -> Request:
        return self.ceremony.request

    @property
    def is_committed(self) -> bool:
        return self.ending is Ending.COMMITTED

    @property
    def is_witnessed(self) -> bool:
        """Whether it has a bundle."""
        return len(self.witnessed) >= self.ceremony.policy.log.threshold

    @property
    def deadline(self) -> datetime:
        """With its extensions."""
        raise NotImplementedError


def load_case(history: History, request: str) -> Case:
    raise NotImplementedError


def cases_of(history: History, product: str, version: str) -> list[Case]:
    """Return all cases of a version, the oldest first."""
    raise NotImplementedError


def newest_releases(
    history: History, count: int, *, product: str | None = None, before: int | None = None
) -> list[tuple[int, str, str]]:
    """Return position, product and version of releases, by their first request, the newest first."""
    raise NotImplementedError
