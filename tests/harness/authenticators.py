# SPDX-License-Identifier: Apache-2.0
"""Software security keys and passkeys, which can also make signatures that a real device would not make."""

import hashlib
import json
from base64 import urlsafe_b64encode
from typing import Final

from cryptography.hazmat.primitives.asymmetric.utils import decode_dss_signature

from quorumseal.frozen import Frozen
from quorumseal.proofs.signatures.authenticators import STATEMENT_NAMESPACE, signed_by_openssh
from quorumseal.proofs.signatures.encodings import ssh_string
from quorumseal.proofs.signatures.keys import PrivateKey, PublicKey, Scheme

PAGE: Final = "https://approve.acme.example"
TOUCHED = 0x01
VERIFIED = 0x04
SYNCED = 0x18
EXTENDED = 0x80


class FakeSecurityKey(Frozen, eq=False):
    """Simulates a FIDO security key that is used through an ssh-agent."""

    bare: PrivateKey
    application: str = "ssh:"
    flags: int = TOUCHED

    @property
    def public(self) -> PublicKey:
        ed25519 = self.bare.public.scheme is Scheme.ED25519
        scheme = Scheme.SECURITY_KEY_ED25519 if ed25519 else Scheme.SECURITY_KEY_P256
        return PublicKey.from_raw(scheme, self.bare.public.raw, self.application)

    def sign(self, message: bytes) -> bytes:
        data = signed_by_openssh(message, STATEMENT_NAMESPACE)
        head = bytes([self.flags]) + (7).to_bytes(4)
        made = self.bare.sign(_hash(self.application.encode()) + head + _hash(data))
        kind = self.public.ssh_blob[4 : 4 + self.public.ssh_blob[3]]
        return ssh_string(kind) + ssh_string(_as_openssh(made, self.bare)) + head


class FakePasskey(Frozen, eq=False):
    """Simulates a WebAuthn passkey in a browser."""

    bare: PrivateKey
    """The underlying private key, which must be a P-256 key."""
    origin: str = PAGE
    flags: int = TOUCHED | VERIFIED
    asked_by: str = PAGE
    """The origin of the web page that requests the signature."""
    members: tuple[tuple[str, object], ...] = (("crossOrigin", False),)
    """The client data fields that the browser adds after ``type``, ``challenge``, and ``origin``."""
    extensions: bytes = b""

    @property
    def public(self) -> PublicKey:
        return PublicKey.from_raw(Scheme.PASSKEY, self.bare.public.raw, self.origin)

    def sign(self, message: bytes) -> bytes:
        challenge = urlsafe_b64encode(signed_by_openssh(message, STATEMENT_NAMESPACE)).decode().rstrip("=")
        said = {"type": "webauthn.get", "challenge": challenge, "origin": self.asked_by, **dict(self.members)}
        client_data = json.dumps(said, separators=(",", ":")).encode()
        head = bytes([self.flags]) + bytes(4)
        host = self.origin.split("/")[2].split(":")[0]
        made = self.bare.sign(_hash(host.encode()) + head + self.extensions + _hash(client_data))
        parts = b"webauthn-sk-ecdsa-sha2-nistp256@openssh.com", _as_openssh(made, self.bare)
        rest = self.asked_by.encode(), client_data, self.extensions
        return b"".join(map(ssh_string, parts)) + head + b"".join(map(ssh_string, rest))


def _hash(data: bytes) -> bytes:
    return hashlib.sha256(data).digest()


def _as_openssh(made: bytes, bare: PrivateKey) -> bytes:
    if bare.public.scheme is Scheme.ED25519:
        return made
    numbers = decode_dss_signature(made)
    return b"".join(ssh_string(number.to_bytes(number.bit_length() // 8 + 1)) for number in numbers)
