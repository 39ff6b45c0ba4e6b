# SPDX-License-Identifier: Apache-2.0
"""The one record of a release.  Terminal, pages, notifications and audit packs only draw it."""

from collections.abc import Mapping, Sequence
from datetime import datetime
from enum import StrEnum

from quorumseal.kernel.policy import Action
from quorumseal.record.findings import Finding
from quorumseal.rules.attachments import Attachment
from quorumseal.rules.cases import Case
from quorumseal.rules.history import History
from quorumseal.rules.state import LogState
from quorumseal.value import Value


class State(StrEnum):
    """How a release stands."""

    WAITING = "waiting"
    APPROVED = "approved"
    """It waits for a witness."""
    PUBLISHED = "published"
    REJECTED = "rejected"
    EXPIRED = "expired"
    CANCELLED = "cancelled"
    HELD = "held"
    REVOKED = "revoked"
    """Itself, or a key that its approval needs."""
    LAPSED = "lapsed"


class Verdict(Value):
    """The first line of every screen."""

    state: State
    break_glass: bool
    until: datetime | None
    alarms: int
    warnings: int


class SeatedApproval(Value):
    """An approval that has a seat."""

    who: str
    by_passkey: bool
    at: datetime
    despite: tuple[str, ...]
    """The codes of the warnings that were shown."""


class RoleRecord(Value):
    """One role of a quorum."""

    role: str
    needs: int
    signed: tuple[SeatedApproval, ...]
    awaits: tuple[str, ...]
    """Whose turn it is; nobody whose keys are blocked."""


class RequestRecord(Value):
    """One ceremony of the release."""

    digest: str
    action: Action
    requester: str
    is_open: bool
    deadline: datetime
    seats: tuple[RoleRecord, ...]


class SharedFinding(Value):
    """A finding with all who signed it.  Findings add up: none cancels another."""

    finding: Finding
    signed_by: tuple[str, ...]


class Event(Value):
    """A line of the timeline; ``wrote`` is foreign text."""

    at: datetime
    what: str
    who: str | None = None
    wrote: str | None = None


class NamedDigest(Value):
    """An artifact, or evidence."""

    name: str
    digest: str


class NextStep(Value):
    """Who should do what."""

    who: tuple[str, ...]
    do: str


class Record(Value):
    """Never signed, never stored; ``plain`` of it is what ``--json`` prints."""

    product: str
    version: str
    as_of: datetime
    verdict: Verdict
    requests: tuple[RequestRecord, ...]
    """The oldest first."""
    findings: tuple[SharedFinding, ...]
    timeline: tuple[Event, ...]
    files: tuple[NamedDigest, ...]
    evidence: tuple[NamedDigest, ...]
    witnesses: tuple[str, ...]
    next: tuple[NextStep, ...]


def make_record(
    cases: Sequence[Case],
    state: LogState,
    history: History,
    attachments: Mapping[str, Attachment],
    *,
    at: datetime,
) -> Record:
    """Make the record of one version from all its cases, with the attachments of ``digests_to_read``."""
    raise NotImplementedError


def digests_to_read(cases: Sequence[Case]) -> frozenset[str]:
    """Return the attachments that a record shows: reasons, findings and reports, but no evidence."""
    raise NotImplementedError
