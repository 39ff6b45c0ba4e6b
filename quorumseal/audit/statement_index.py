# SPDX-License-Identifier: Apache-2.0
"""What an audit records about each statement: its extra index keys, and the attachments that it refers to."""

from collections.abc import Iterator
from datetime import datetime
from enum import StrEnum

from quorumseal.audit.formatting import request_of
from quorumseal.frozen import Frozen
from quorumseal.kernel.policy import Action
from quorumseal.kernel.statements import Approval, Decision, Rejection, Request, Statement
from quorumseal.statements.notes import (
    DecisionNotes,
    Receipt,
    RequestNotes,
    Veto,
    attachments_of,
    statement_notes,
)


class AuditIndexKey(StrEnum):
    """Extra index keys that let queries find unusual statements without rereading every regular release."""

    DECISION = "audit decision"
    REJECTION = "audit rejection"
    VETO = "audit veto"
    BREAK_GLASS = "audit break-glass"
    WAIVER = "audit waiver"
    LIFT = "audit lift"
    RECEIPT = "audit receipt"


class AttachmentKind(StrEnum):
    """The kind of content in an attachment."""

    FINDINGS = "findings"
    TEXT = "text"
    EVIDENCE = "evidence"


class AttachmentReference(Frozen):
    """A reference from a logged statement to an attachment, which may or may not be available."""

    at: datetime
    signer: str
    request: str | None
    content: AttachmentKind
    digest: str | None
    """The attachment's digest, or None if an approval does not refer to any findings."""


def audit_keys_of(statement: Statement) -> list[AuditIndexKey]:
    """Return the extra index keys that apply to a statement."""
    request = statement if isinstance(statement, Request) else None
    applies = {
        AuditIndexKey.DECISION: isinstance(statement, Decision),
        AuditIndexKey.REJECTION: isinstance(statement, Rejection),
        AuditIndexKey.VETO: isinstance(statement, Veto),
        AuditIndexKey.RECEIPT: isinstance(statement, Receipt),
        AuditIndexKey.BREAK_GLASS: request is not None and request.action is Action.BREAK_GLASS,
        AuditIndexKey.WAIVER: request is not None and bool(request.waivers),
        AuditIndexKey.LIFT: request is not None and bool(request.lifts),
    }
    return [index_key for index_key in AuditIndexKey if applies[index_key]]


def references_of(statement: Statement, at: datetime) -> Iterator[AttachmentReference]:
    """Yield a reference to each attachment of a statement that was logged at the given time."""
    for content, digest in _attached_to(statement):
        yield AttachmentReference(
            at=at, signer=statement.signer, request=request_of(statement), content=content, digest=digest
        )


def _attached_to(statement: Statement) -> Iterator[tuple[AttachmentKind, str | None]]:
    notes = statement_notes(statement)
    if isinstance(notes, RequestNotes):
        yield from ((AttachmentKind.EVIDENCE, evidence.attachment) for evidence in notes.evidence)
        texts = [notes.reason]
    elif isinstance(notes, DecisionNotes):
        if notes.findings or isinstance(statement, Approval):
            yield AttachmentKind.FINDINGS, notes.findings
        texts = [notes.reason]
    else:
        texts = [*attachments_of(statement)]
    yield from ((AttachmentKind.TEXT, digest) for digest in texts if digest)
