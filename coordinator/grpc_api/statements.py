# SPDX-License-Identifier: Apache-2.0
"""A statement arrives with all the attachments that it names, and with no others.  So none is an orphan."""

from collections.abc import Mapping
from datetime import datetime
from typing import Final

from coordinator.membership.membership import tend
from coordinator.storage.storage import Transaction
from coordinator.writer.writer import Batch
from quorumseal.errors import require
from quorumseal.proofs.signatures.dsse import Envelope
from quorumseal.rules.attachments import Attachment, check_attachments
from quorumseal.rules.notes import KeyBlock, Unreadable, attachments_of, statement_notes

MAX_ATTACHMENTS: Final = 64
_ALWAYS_TAKEN_BYTES: Final = 64 << 10
"""So that no quota stops a veto with its reason."""
_QUOTA: Final = "attached"


def take_statement(
    envelope: Envelope, attachments: Mapping[str, Attachment], daily_bytes: int, batch: Batch
) -> None:
    """Log a statement.  The writer takes it back if its attachments are refused."""
    state_machine = batch.step
    before = state_machine.state
    require(before is not None, "coordinator.not_founded")
    statement = state_machine.submit(envelope)
    if state_machine.state is before:
        return  # it stood there already, and what was erased since stays erased
    check_attachments(statement, [*attachments.values()])
    # Only a rejection or a block gets here with unreadable notes, whose digests may not all be attachments.
    if not isinstance(statement_notes(statement), Unreadable):
        require(attachments_of(statement) <= attachments.keys(), "attachment.missing")
    size = sum(len(attachment.data) for attachment in attachments.values())
    _charge(batch.transaction, statement.signer, size, daily_bytes, at=state_machine.at)
    for each in attachments.values():
        batch.transaction.put_attachment(each)
    if isinstance(statement, KeyBlock):
        tend(batch)


def _charge(transaction: Transaction, signer: str, size: int, daily_bytes: int, *, at: datetime) -> None:
    if size <= _ALWAYS_TAKEN_BYTES:
        return
    today = at.date().isoformat().encode()
    day, _, counted = (transaction.find_paper(_QUOTA, signer) or b"").partition(b" ")
    used = size + (int(counted) if day == today else 0)
    require(used <= daily_bytes, "attachment.quota", signer=signer, limit=daily_bytes)
    transaction.kv_put(_QUOTA, signer, b"%b %d" % (today, used))
