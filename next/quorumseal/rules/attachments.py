# SPDX-License-Identifier: Apache-2.0
"""Free text, findings and evidence.  Every agent keeps the log for ever, so these stay outside it."""

from typing import Final

from quorumseal.proofs.strict_json.values import digest_of
from quorumseal.value import Value

SALT_BYTES: Final = 16
MAX_ATTACHED_BYTES: Final = 16 << 20
"""With one statement."""


class Attachment(Value):
    """Bytes that a statement names by their digest.  They can be erased, and the digest betrays nothing."""

    data: bytes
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
