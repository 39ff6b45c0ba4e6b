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
    keys = []
    if isinstance(statement, Decision):
        keys.append(AuditIndexKey.DECISION)
    if isinstance(statement, Rejection):
        keys.append(AuditIndexKey.REJECTION)
    if isinstance(statement, Veto):
        keys.append(AuditIndexKey.VETO)
    if isinstance(statement, Receipt):
        keys.append(AuditIndexKey.RECEIPT)

    if isinstance(statement, Request):
        if statement.action is Action.BREAK_GLASS:
            keys.append(AuditIndexKey.BREAK_GLASS)
        if statement.waivers:
            keys.append(AuditIndexKey.WAIVER)
        if statement.lifts:
            keys.append(AuditIndexKey.LIFT)
    return keys


def references_of(statement: Statement, at: datetime) -> Iterator[AttachmentReference]:
    """Yield a reference to each attachment of a statement that was logged at the given time."""
    for content, digest in _attached_to(statement):
        yield AttachmentReference(
            at=at, signer=statement.signer, request=request_of(statement), content=content, digest=digest
        )


def _attached_to(statement: Statement) -> Iterator[tuple[AttachmentKind, str | None]]:
    notes = statement_notes(statement)
    if isinstance(notes, RequestNotes):
        for evidence in notes.evidence:
            yield AttachmentKind.EVIDENCE, evidence.attachment
        texts = [notes.reason]
    elif isinstance(notes, DecisionNotes):
        if notes.findings or isinstance(statement, Approval):
            yield AttachmentKind.FINDINGS, notes.findings
        texts = [notes.reason]
    else:
        texts = list(attachments_of(statement))

    for digest in texts:
        if digest:
            yield AttachmentKind.TEXT, digest
