# SPDX-License-Identifier: Apache-2.0
"""A statement arrives with all the attachments that it names, and with no others.  So none is an orphan."""

from collections.abc import Mapping
from datetime import datetime
from typing import Final

from coordinator.membership.enrolments import sponsor
from coordinator.membership.membership import roll_of
from coordinator.storage.storage import Transaction
from coordinator.writer.writer import Batch
from quorumseal.kernel.statements import Request, Statement
from quorumseal.proofs.signatures.dsse import Envelope
from quorumseal.refusal import require
from quorumseal.rules.attachments import MAX_ATTACHED_BYTES, SALT_BYTES, Attachment
from quorumseal.rules.notes import Block, attachments_of, request_notes

MAX_ATTACHMENTS: Final = 256
MAX_TEXT_BYTES: Final = 256 << 10
"""Of an attachment that is no evidence: everybody who lists releases downloads it."""
_ALWAYS_TAKEN_BYTES: Final = 64 << 10
"""So that no quota stops a veto with its reason."""
_QUOTA: Final = "attached"


def take_statement(
    envelope: Envelope, attachments: Mapping[str, Attachment], daily_bytes: int, batch: Batch
) -> None:
    """Log a statement.  The writer takes it back if its attachments are refused."""
    step = batch.step
    before = step.state
    require(before is not None, "coordinator.founding")
    statement = step.submit(envelope)
    if step.state is before:
        return  # it stood there already, and what was erased since stays erased
    _check_attachments(statement, attachments)
    if attachments:
        size = sum(len(each.data) for each in attachments.values())
        _charge(batch.transaction, statement.signer, size, daily_bytes, at=step.at)
    for each in attachments.values():
        batch.transaction.put_attachment(each)
    if isinstance(statement, Block):
        sponsor(batch.transaction, roll_of(batch), statement, at=step.at)


def _check_attachments(statement: Statement, attachments: Mapping[str, Attachment]) -> None:
    named = attachments_of(statement)
    require(named <= attachments.keys(), "attachment.missing")
    require(attachments.keys() <= named, "attachment.unnamed")
    sizes = {digest: len(each.data) - SALT_BYTES for digest, each in attachments.items()}
    require(sum(sizes.values()) <= MAX_ATTACHED_BYTES, "attachment.too_large", limit=MAX_ATTACHED_BYTES)
    texts = named
    if isinstance(statement, Request):
        reason = request_notes(statement).reason
        texts = frozenset(() if reason is None else (reason,))
    require(
        all(sizes[each] <= MAX_TEXT_BYTES for each in texts), "attachment.too_large", limit=MAX_TEXT_BYTES
    )


def _charge(transaction: Transaction, signer: str, size: int, daily_bytes: int, *, at: datetime) -> None:
    if size <= _ALWAYS_TAKEN_BYTES:
        return
    today = at.date().isoformat().encode()
    day, _, counted = (transaction.find_paper(_QUOTA, signer) or b"").partition(b" ")
    used = size + (int(counted) if day == today else 0)
    require(used <= daily_bytes, "attachment.quota", name=signer, limit=daily_bytes)
    transaction.put_paper(_QUOTA, signer, b"%b %d" % (today, used))
