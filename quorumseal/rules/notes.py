# SPDX-License-Identifier: Apache-2.0
"""What signers sign for the coordinator's rules alone: the ``notes`` of statements, and declarations."""

from contextlib import suppress
from datetime import datetime
from typing import Final, TypeAlias, TypeVar

from quorumseal.kernel.documents import Predicate
from quorumseal.kernel.signers import Key
from quorumseal.kernel.statements import Decision, Request, Statement
from quorumseal.proofs.strict_json.fields import Fields
from quorumseal.proofs.strict_json.objects import Address, ArtifactName, Digest, JsonObject, Name
from quorumseal.refusal import Refusal

TOKEN_FILE: Final = "job.jwt"  # noqa: S105 - the name of the evidence that is a job's token
_Notes = TypeVar("_Notes", bound=JsonObject)


class Evidence(JsonObject):
    """A file that the requester attached."""

    name: ArtifactName
    attachment: Digest


class RequestNotes(JsonObject):
    """The ``notes`` of a request.  Texts are attachments."""

    deadline: datetime
    supersedes: Digest | None = None
    reason: Digest | None = None
    download: Address | None = None
    """The folder on the web in which approvers find the artifacts."""
    evidence: tuple[Evidence, ...] = ()


class DecisionNotes(JsonObject):
    """The ``notes`` of an approval or a rejection."""

    findings: Digest | None = None
    reason: Digest | None = None
    organisation: Name | None = None
    product: Name | None = None
    """These two are for stock tools, which see an approval without its request.  Nothing here reads them."""


class Extension(Statement):
    """Moves a deadline, at most to the signed expiry."""

    TYPE = "https://quorumseal.dev/extension/v1"

    request: Digest
    deadline: datetime


class Reminder(Statement):
    """Asks again those who are awaited."""

    TYPE = "https://quorumseal.dev/reminder/v1"

    request: Digest


class Report(Statement):
    """Says what happened in a break-glass release."""

    TYPE = "https://quorumseal.dev/report/v1"

    request: Digest
    text: Digest


class Block(Statement):
    """Has the coordinator refuse keys of one signer.  ``blocks`` says whose word is enough."""

    TYPE = "https://quorumseal.dev/block/v1"

    policy: Digest
    owner: Name
    keys: frozenset[Digest]
    """The ids of signing keys and of agent keys."""
    invitation: Key | None = None
    """With which the owner may enrol new keys once these are blocked; only the second colleague's counts."""
    reason: Digest | None = None


Declaration: TypeAlias = Extension | Reminder | Report | Block
"""It stands in a ``note`` entry."""


def find_notes(document: Predicate, kind: type[_Notes]) -> _Notes | None:
    """Return the notes, if this version can read them.  The kernel takes any, so none may stop a reader."""
    with suppress(Refusal):
        return kind.read(Fields(document.notes))
    return None


def check_notes(document: Predicate, kind: type[JsonObject]) -> None:
    """Refuse notes of which a part would be ignored: their signer expects something of it."""
    if document.notes is not None:
        fields = Fields(document.notes)
        kind.read(fields)
        fields.require_all_read()


def request_notes(request: Request) -> RequestNotes:
    return find_notes(request, RequestNotes) or RequestNotes(deadline=request.expires)


def decision_notes(decision: Decision) -> DecisionNotes:
    return find_notes(decision, DecisionNotes) or DecisionNotes()


def attachments_of(statement: Statement) -> frozenset[str]:
    """Return the digests of all attachments that a statement names."""
    named: list[str | None] = []
    match statement:
        case Request():
            notes = request_notes(statement)
            named = [notes.reason, *(each.attachment for each in notes.evidence)]
        case Decision():
            said = decision_notes(statement)
            named = [said.findings, said.reason]
        case Report():
            named = [statement.text]
        case Block():
            named = [statement.reason]
    return frozenset(filter(None, named))
