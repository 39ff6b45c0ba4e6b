# SPDX-License-Identifier: Apache-2.0
"""A ceremony with all that the log says about it."""

from collections.abc import Mapping
from datetime import datetime
from enum import StrEnum
from functools import reduce
from typing import TypeVar

from quorumseal.errors import require
from quorumseal.frozen import Frozen, replace
from quorumseal.kernel.ceremony import Ceremony, add_decision, open_ceremony
from quorumseal.kernel.documents import read_payload
from quorumseal.kernel.entries import Entry, EntryType, read_body
from quorumseal.kernel.statements import Rejection, Request
from quorumseal.kernel.tally import Tally, count
from quorumseal.proofs.signatures.dsse import Envelope
from quorumseal.proofs.strict_json.objects import Digest, JsonObject
from quorumseal.rules import index_keys
from quorumseal.rules.cosignatures import open_sighting
from quorumseal.rules.log_store import LogHistory, StoredEntry
from quorumseal.rules.notes import (
    Extension,
    KeyBlock,
    Reminder,
    Report,
    RequestNotes,
    Unreadable,
    request_notes,
)
from quorumseal.rules.policies import load_policy
from quorumseal.rules.statements import read_declaration

_Declaration = TypeVar("_Declaration", Extension, Reminder, Report)


class EndReason(StrEnum):
    """How a ceremony ends."""

    COMMITTED = "committed"
    REJECTED = "rejected"
    CANCELLED = "cancelled"
    EXPIRED = "expired"
    SUPERSEDED = "superseded"
    VOID = "void"
    """A key that it needs is blocked, another policy came, or the quota of break-glass is used up."""


class LoggedDeclaration(Frozen):
    """A declaration about a ceremony, and when it was logged."""

    at: datetime
    declaration: Extension | Reminder | Report


class Interruption(JsonObject):
    """A request that was open when a new policy was adopted."""

    request: Digest
    release: str
    deadline: datetime


class CeremonyState(Frozen, kw_only=True):
    """A ceremony, its declarations, its end, and who witnessed its commit."""

    ceremony: Ceremony
    notes: RequestNotes | Unreadable
    opening: Tally
    """How it stood before any decision, with no key blocked."""
    chain: tuple[StoredEntry, ...]
    """The request, one entry for each decision, and then perhaps the commit or abort."""
    declared: tuple[LoggedDeclaration, ...] = ()
    ending: EndReason | None = None
    ended_at: datetime | None = None
    witnessed: Mapping[str, datetime]
    """When each witness first cosigned its commit."""

    @classmethod
    def of(cls, ceremony: Ceremony, logged: StoredEntry) -> "CeremonyState":
        """Return the case of a request that has just been logged."""
        notes, opening = request_notes(ceremony.request), count(ceremony, ceremony.policy)
        return cls(ceremony=ceremony, notes=notes, opening=opening, chain=(logged,), witnessed={})

    @property
    def request(self) -> Request:
        return self.ceremony.request

    @property
    def release(self) -> str:
        """As commands name it."""
        return release_name(self.request)

    @property
    def is_committed(self) -> bool:
        return self.ending is EndReason.COMMITTED

    @property
    def is_interrupted(self) -> bool:
        """Whether a new policy ended it. Every other ending has a commit or an abort entry."""
        return self.ending is not None and self.chain[-1].entry.type is EntryType.STATEMENT

    @property
    def has_rejection(self) -> bool:
        """Whether anybody rejected, vetoed, or canceled it."""
        return any(isinstance(signed.decision, Rejection) for signed in self.ceremony.decisions)

    @property
    def objectors(self) -> set[str]:
        """Who rejected it.  A requester who cancels objects to nothing."""
        decisions = (decision.decision for decision in self.ceremony.decisions)
        return {
            decision.signer for decision in decisions if isinstance(decision, Rejection)
        } - self.request.requesters

    @property
    def is_witnessed(self) -> bool:
        """Whether it has a bundle."""
        return len(self.witnessed) >= self.ceremony.policy.log.threshold

    @property
    def deadline(self) -> datetime:
        """The deadline with its extensions, or the signed expiry if the request's notes are unreadable."""
        if isinstance(self.notes, Unreadable):
            return self.request.expires
        extended = (extension.deadline for extension in self.declarations(Extension))
        return min(max([self.notes.deadline, *extended]), self.request.expires)

    def has_decision(self, digest: str) -> bool:
        """A decision counts only in its own ceremony, so no store need be asked."""
        return any(decision.decision.digest == digest for decision in self.ceremony.decisions)

    def declarations(self, kind: type[_Declaration]) -> list[_Declaration]:
        return [each.declaration for each in self.declared if isinstance(each.declaration, kind)]


def release_name(request: Request) -> str:
    return f"{request.product}@{request.version}"


def load_case(history: LogHistory, request: str, *, before: int | None = None) -> CeremonyState:
    """Return a case as it stands, or as it stood before a position."""
    found = history.find(index_keys.ceremony(request), before=before)
    require(bool(found), "ceremony.unknown", request=request)
    policy = load_policy(history, found[0].entry.policy).policy
    return reduce(_continue, found[1:], CeremonyState.of(open_ceremony(policy, found[0].entry), found[0]))


def resume_case(history: LogHistory, ceremony_state: CeremonyState, position: int) -> CeremonyState:
    """Return a case as it stands, from how it stood before a position."""
    found = history.find(index_keys.ceremony(ceremony_state.request.digest))
    return reduce(_continue, (stored for stored in found if stored.position >= position), ceremony_state)


def _continue(ceremony_state: CeremonyState, logged: StoredEntry) -> CeremonyState:
    entry = logged.entry
    match entry.type:
        case EntryType.STATEMENT:
            return replace(
                ceremony_state,
                ceremony=add_decision(ceremony_state.ceremony, entry),
                chain=(*ceremony_state.chain, logged),
            )
        case EntryType.POLICY:
            return replace(ceremony_state, ending=EndReason.VOID, ended_at=entry.at)
        case EntryType.NOTE if entry.ceremony is None:
            seen = open_sighting(entry, ceremony_state.ceremony.policy.log)
            return replace(ceremony_state, witnessed={**ceremony_state.witnessed, seen.witness: seen.at})
        case EntryType.NOTE:
            declaration = read_declaration(read_body(entry, Envelope).payload)
            assert not isinstance(declaration, KeyBlock)  # noqa: S101 - it has no ceremony's label
            return replace(
                ceremony_state,
                declared=(*ceremony_state.declared, LoggedDeclaration(at=entry.at, declaration=declaration)),
            )
        case _:
            return replace(
                ceremony_state,
                chain=(*ceremony_state.chain, logged),
                ending=ending_of(entry),
                ended_at=entry.at,
            )


def ending_of(entry: Entry) -> EndReason:
    """Return what a commit or an abort says.  Why it was aborted is only the coordinator's word."""
    if entry.type is EntryType.COMMIT:
        return EndReason.COMMITTED
    aborts = (reason for reason in EndReason if reason is not EndReason.COMMITTED)
    return next((abort for abort in aborts if entry.body == {"ending": abort}), EndReason.VOID)


def cases_of(history: LogHistory, product: str, version: str) -> list[CeremonyState]:
    """Return all cases of a version, the oldest first."""
    return labelled_cases(history, index_keys.requests(product, version))


def labelled_cases(history: LogHistory, label: str, *, newest: int | None = None) -> list[CeremonyState]:
    """Return the cases of the requests or commits with a label, the oldest first."""
    found = history.find(label, newest=newest)
    return [load_case(history, stored.entry.ceremony or "") for stored in found]


def newest_releases(
    history: LogHistory, most: int, *, product: str | None = None, before: int | None = None
) -> list[tuple[int, str, str]]:
    """Return position, product and version of releases, by their first request, the newest first."""
    found = reversed(history.find(index_keys.releases(product), newest=most, before=before))
    requests = (
        (stored.position, read_payload(read_body(stored.entry, Envelope).payload, Request))
        for stored in found
    )
    return [(position, request.product, request.version) for position, request in requests]
