# SPDX-License-Identifier: Apache-2.0
"""The token by which a coordinator knows its caller.

An agent key signs the organization's name and an instant at most an hour ahead.  The signed text can be
neither a cosignature nor an envelope, and the coordinator chooses nothing in it.  So a thief of a token can
use it until it ends, and cannot have anything else signed.
"""

from base64 import urlsafe_b64decode, urlsafe_b64encode
from collections.abc import Sequence
from datetime import UTC, datetime, timedelta
from typing import Final, Self

from quorumseal.errors import BadSignatureError, QuorumsealError, require
from quorumseal.frozen import Frozen, Hidden
from quorumseal.proofs.signatures.keys import PrivateKey, PublicKey

CALL_HEADER: Final = "authorization"
VERSION_HEADER: Final = "quorumseal-version"
TOKEN_LIFETIME: Final = timedelta(hours=1)
TOKEN_RENEWED_AFTER: Final = timedelta(seconds=10)
"""Agents make a new token after this time: it shows the caller's clock."""
MAX_TOKEN_LIFETIME: Final = timedelta(minutes=70)
"""How far ahead a token may end: its lifetime, and ten minutes for a fast clock."""

_SCHEME: Final = "Quorumseal "
_KEY_BYTES, _EXPIRY_BYTES, _SIGNATURE_BYTES = 32, 8, 64
_YEAR_9999: Final = 253_370_764_800


class AuthToken(Frozen):
    """The token that came with a call; unverified."""

    key: bytes
    """The bare Ed25519 key."""
    expires: int
    """POSIX seconds."""
    signature: Hidden[bytes]

    @classmethod
    def make(cls, organisation: str, key: PrivateKey, *, at: datetime) -> Self:
        expires = int((at + TOKEN_LIFETIME).timestamp())
        return cls(key=key.public.raw, expires=expires, signature=key.sign(_text(organisation, expires)))

    @classmethod
    def read(cls, headers: Sequence[str]) -> Self:
        require(len(headers) == 1, "caller.token")
        try:
            data = urlsafe_b64decode(headers[0].removeprefix(_SCHEME) + "=")
        except ValueError:
            raise QuorumsealError("caller.token") from None
        token = cls(
            key=data[:_KEY_BYTES],
            expires=int.from_bytes(data[_KEY_BYTES : _KEY_BYTES + _EXPIRY_BYTES]),
            signature=data[_KEY_BYTES + _EXPIRY_BYTES :],
        )
        is_whole = len(token.signature) == _SIGNATURE_BYTES and token.expires < _YEAR_9999
        require(is_whole and str(token) == headers[0], "caller.token")
        return token

    def __str__(self) -> str:
        data = self.key + self.expires.to_bytes(_EXPIRY_BYTES) + self.signature
        return _SCHEME + urlsafe_b64encode(data).decode().rstrip("=")

    def check_signed(self, key: PublicKey, organisation: str) -> None:
        try:
            key.verify(self.signature, _text(organisation, self.expires))
        except BadSignatureError:
            raise QuorumsealError("caller.unknown") from None  # a forger does not learn whose keys are known

    @property
    def signed_at(self) -> datetime:
        return datetime.fromtimestamp(self.expires, UTC) - TOKEN_LIFETIME

    def holds_at(self, at: datetime) -> bool:
        """Whether it has not ended, and does not end later than an honest token."""
        return at.timestamp() < self.expires <= (at + MAX_TOKEN_LIFETIME).timestamp()


def _text(organisation: str, expires: int) -> bytes:
    return f"quorumseal-call/v1\n{organisation}\n{expires}\n".encode()
