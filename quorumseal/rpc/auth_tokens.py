# SPDX-License-Identifier: Apache-2.0
"""Creates and parses the bearer tokens that authenticate an agent's RPCs to the coordinator.

To create a token, an agent signs the organization's name and an expiry time one hour in the future. The
signed text cannot be mistaken for a cosignature or an envelope, and the coordinator chooses no part of it. An
attacker who steals a token can therefore use it until it expires, but cannot get anything else signed.
"""

from base64 import urlsafe_b64decode, urlsafe_b64encode
from collections.abc import Sequence
from datetime import UTC, datetime, timedelta
from typing import Final, Self

from quorumseal.errors import BadSignatureError, QuorumsealError, require
from quorumseal.frozen import Frozen, Hidden
from quorumseal.proofs.signatures.keys import PrivateKey, PublicKey

AUTH_HEADER: Final = "authorization"
VERSION_HEADER: Final = "quorumseal-version"
TOKEN_LIFETIME: Final = timedelta(hours=1)
TOKEN_RENEWAL_INTERVAL: Final = timedelta(seconds=10)
"""How often agents create a new token. The coordinator reads the caller's clock from the token's expiry."""
MAX_TOKEN_LIFETIME: Final = timedelta(minutes=70)
"""The longest accepted time until a token expires, which allows for a clock that is ten minutes fast."""

_SCHEME: Final = "Quorumseal "
_KEY_BYTES = 32
_EXPIRY_BYTES = 8
_SIGNATURE_BYTES = 64
_YEAR_9999: Final = 253_370_764_800


class AuthToken(Frozen):
    """An authentication token. A parsed token is unverified until ``check_signed`` has been called."""

    key: bytes
    """The caller's raw Ed25519 public key."""
    expires: int
    """The expiry time, in seconds since the Unix epoch."""
    signature: Hidden[bytes]

    @classmethod
    def make(cls, organization: str, key: PrivateKey, *, at: datetime) -> Self:
        """Create a token that is valid for ``TOKEN_LIFETIME``, starting at the time ``at``."""
        expires = int((at + TOKEN_LIFETIME).timestamp())
        signature = key.sign(_text(organization, expires))
        return cls(key=key.public.raw, expires=expires, signature=signature)

    @classmethod
    def read(cls, headers: Sequence[str]) -> Self:
        """Parse an RPC's authorization headers. There must be exactly one, in canonical encoding."""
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
        is_well_formed = len(token.signature) == _SIGNATURE_BYTES and token.expires < _YEAR_9999
        require(is_well_formed and str(token) == headers[0], "caller.token")
        return token

    def __str__(self) -> str:
        data = self.key + self.expires.to_bytes(_EXPIRY_BYTES) + self.signature
        return _SCHEME + urlsafe_b64encode(data).decode().rstrip("=")

    def check_signed(self, key: PublicKey, organization: str) -> None:
        """Raise ``caller.unknown`` unless ``key`` signed this token for the given organization."""
        try:
            key.verify(self.signature, _text(organization, self.expires))
        except BadSignatureError:
            # An unknown key causes the same error, so an attacker cannot find out which keys are registered.
            raise QuorumsealError("caller.unknown") from None

    @property
    def signed_at(self) -> datetime:
        """When the token was created, according to the caller's clock."""
        return datetime.fromtimestamp(self.expires, UTC) - TOKEN_LIFETIME

    def is_valid_at(self, at: datetime) -> bool:
        """Whether the token is unexpired at the given time, and expires within ``MAX_TOKEN_LIFETIME``."""
        return at.timestamp() < self.expires <= (at + MAX_TOKEN_LIFETIME).timestamp()


def _text(organization: str, expires: int) -> bytes:
    return f"quorumseal-call/v1\n{organization}\n{expires}\n".encode()
