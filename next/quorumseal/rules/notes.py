# SPDX-License-Identifier: Apache-2.0
"""What signers sign for the coordinator's rules alone: the ``notes`` of statements, and declarations."""

from datetime import datetime
from typing import TypeAlias

from quorumseal.kernel.signers import Key
from quorumseal.kernel.statements import Decision, Request, Statement
from quorumseal.proofs.strict_json.objects import Address, ArtifactName, Digest, JsonObject, Name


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
    """Has the coordinator refuse keys of one signer.  Their owner's word is enough, or two people's."""

    TYPE = "https://quorumseal.dev/block/v1"

    policy: Digest
    owner: Name
    keys: frozenset[Digest]
    """The ids of signing keys and of agent keys."""
    invitation: Key | None = None
    """With which the owner may enrol new keys once these are blocked; only a colleague's counts."""
    reason: Digest | None = None


Declaration: TypeAlias = Extension | Reminder | Report | Block
"""It stands in a ``note`` entry."""


def request_notes(request: Request) -> RequestNotes:
    raise NotImplementedError


def decision_notes(decision: Decision) -> DecisionNotes:
    raise NotImplementedError


def attachments_of(statement: Statement) -> frozenset[str]:
    """Return the digests of all attachments that a statement names."""
    raise NotImplementedError
