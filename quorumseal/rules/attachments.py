# SPDX-License-Identifier: Apache-2.0
"""Free text, findings and evidence.  Every agent keeps the log for ever, so these stay outside it."""

from collections.abc import Sequence
from typing import Final

from quorumseal.errors import require
from quorumseal.kernel.statements import Request, Statement
from quorumseal.proofs.signatures.encodings import Base64
from quorumseal.proofs.strict_json.objects import JsonObject
from quorumseal.proofs.strict_json.values import digest_of
from quorumseal.rules.notes import attachments_of, request_notes, require_readable

SALT_BYTES: Final = 16
MAX_ATTACHED_BYTES: Final = 16 << 20
"""With one statement."""
MAX_TEXT_BYTES: Final = 256 << 10
"""Of an attachment that is no evidence: a reason, a report, or findings."""


class Attachment(JsonObject):
    """Bytes that a statement names by their digest.  They can be erased, and the digest betrays nothing."""

    data: Base64
    """A salt, then the content."""

    @classmethod
    def of(cls, content: bytes, *, salt: bytes) -> "Attachment":
        if len(salt) != SALT_BYTES:
            raise ValueError(f"a salt has {SALT_BYTES} bytes")
        return cls(data=salt + content)

    @property
    def digest(self) -> str:
        return digest_of(self.data)

    @property
    def content(self) -> bytes:
        return self.data[SALT_BYTES:]


def check_attachments(statement: Statement, attachments: Sequence[Attachment]) -> None:
    """Refuse attachments that a statement does not name, or that are too large.  Any may be missing."""
    sizes = {attachment.digest: len(attachment.data) for attachment in attachments}
    require(sizes.keys() <= attachments_of(statement), "attachment.unnamed")
    require(sum(sizes.values()) <= MAX_ATTACHED_BYTES, "attachment.too_large", limit=MAX_ATTACHED_BYTES)
    notes = require_readable(request_notes(statement)) if isinstance(statement, Request) else None
    evidence = {evidence.attachment for evidence in notes.evidence} - {notes.reason} if notes else set()
    texts = (size for digest, size in sizes.items() if digest not in evidence)
    require(max(texts, default=0) <= MAX_TEXT_BYTES, "attachment.too_large", limit=MAX_TEXT_BYTES)
