# SPDX-License-Identifier: Apache-2.0
"""Accepts a signed statement together with exactly the attachments that it references.

Because attachments cannot be uploaded separately, the database never contains orphaned attachments.
"""

from collections.abc import Mapping
from datetime import datetime
from typing import Final

from coordinator.membership.membership import run_maintenance
from coordinator.storage.storage import Transaction
from coordinator.writer.writer import Batch
from quorumseal.errors import require
from quorumseal.proofs.signatures.dsse import Envelope
from quorumseal.rules.attachments import Attachment, check_attachments
from quorumseal.rules.notes import KeyBlock, Unreadable, attachments_of, statement_notes

MAX_ATTACHMENTS: Final = 64
_QUOTA_EXEMPT_BYTES: Final = 64 << 10
"""Attachments up to this total size are exempt from the quota, so that the quota cannot prevent a veto."""
_QUOTA: Final = "attached"


def take_statement(
    envelope: Envelope, attachments: Mapping[str, Attachment], daily_bytes: int, batch: Batch
) -> None:
    """Log a statement and store its attachments. If the attachments are rejected, nothing is logged."""
    state_machine = batch.state_machine
    before = state_machine.state
    require(before is not None, "coordinator.not_founded")
    statement = state_machine.submit(envelope)
    if state_machine.state is before:
        return  # The statement is a duplicate. Do not restore attachments that were erased since then.
    check_attachments(statement, [*attachments.values()])
    # Only a rejection or a key block is accepted with unreadable notes. The digests in such notes may not all
    # refer to attachments.
    if not isinstance(statement_notes(statement), Unreadable):
        require(attachments_of(statement) <= attachments.keys(), "attachment.missing")
    size = sum(len(attachment.data) for attachment in attachments.values())
    _charge(batch.transaction, statement.signer, size, daily_bytes, at=state_machine.at)
    for attachment in attachments.values():
        batch.transaction.put_attachment(attachment)
    if isinstance(statement, KeyBlock):
        run_maintenance(batch)


def _charge(transaction: Transaction, signer: str, size: int, daily_bytes: int, *, at: datetime) -> None:
    if size <= _QUOTA_EXEMPT_BYTES:
        return
    today = at.date().isoformat().encode()
    day, _, counted = (transaction.kv_get(_QUOTA, signer) or b"").partition(b" ")
    used = size + (int(counted) if day == today else 0)
    require(used <= daily_bytes, "attachment.quota", signer=signer, limit=daily_bytes)
    transaction.kv_put(_QUOTA, signer, b"%b %d" % (today, used))
