# SPDX-License-Identifier: Apache-2.0
"""Creates and parses invitations, with which a new signer or auditor joins an organization.

An invitation is one line of text, such as ``alice@acme@coordinator.acme.example:7443/aoBkB9jt…``. Its last
part contains a secret that authenticates the invitee. If the coordinator has a self-signed certificate, that
part also contains the certificate's fingerprint, which prevents a man-in-the-middle attack.

An administrator's agent appends a name and a verification code to the line, in its ``introductions`` module.
This parser refuses such a code, because the coordinator must not be able to supply one.
"""

import os
import re
from base64 import urlsafe_b64decode, urlsafe_b64encode
from contextlib import suppress
from hashlib import sha256
from typing import Final

from quorumseal.errors import QuorumsealError
from quorumseal.frozen import Frozen, Hidden, field
from quorumseal.proofs.signatures.encodings import read_pem
from quorumseal.proofs.signatures.keys import Ed25519PrivateKey, PrivateKey
from quorumseal.proofs.strict_json.values import check_name

SERVER_NAME: Final = "coordinator.quorumseal.invalid"
"""The host name in a coordinator's self-signed certificate, regardless of the coordinator's real address."""
CODE_BYTES: Final = 16
FINGERPRINT_BYTES: Final = 16
MAX_ADDRESSES: Final = 8

_ADDRESS: Final = r"(?:\[[0-9A-Fa-f:.]{2,45}\]|[A-Za-z0-9_.-]{1,253}):[0-9]{1,5}"
_LINE: Final = re.compile(r"([^@]+)@([^@]+)@([^@/]+)/([A-Za-z0-9_-]+)")


class Invitation(Frozen):
    """An invitation to join an organization. ``str()`` returns the line to send to the invitee."""

    name: str
    organization: str
    address: str
    """The coordinator's address as ``HOST:PORT``, or several addresses separated by commas."""
    code: Hidden[bytes] = field(default_factory=lambda: os.urandom(CODE_BYTES))
    """The random secret from which ``key`` is derived. The coordinator stores only the public key."""
    fingerprint: bytes = b""
    """The fingerprint of the coordinator's certificate, or empty if a public authority issued it."""

    def __str__(self) -> str:
        secret = urlsafe_b64encode(self.code + self.fingerprint).decode().rstrip("=")
        return f"{self.name}@{self.organization}@{self.address}/{secret}"

    @property
    def key(self) -> PrivateKey:
        """The private key with which the invitee authenticates to the coordinator in order to enroll."""
        text = f"quorumseal-invitation/v1\n{self.organization}\n{self.name}\n".encode()
        return Ed25519PrivateKey(sha256(text + self.code).digest())


def read_invitation(text: str) -> Invitation:
    """Parse an invitation in canonical form. Errors never quote the text, because it contains a secret."""
    line = text.strip()
    parts = _LINE.fullmatch(line)
    if not parts:
        raise QuorumsealError("invitation.malformed")

    name, organization, address, secret = parts.groups()
    padding = "=" * (-len(secret) % 4)
    with suppress(ValueError, QuorumsealError):
        data = urlsafe_b64decode(secret + padding)
        invitation = Invitation(
            name=check_name(name),
            organization=check_name(organization),
            address=",".join(read_addresses(address)),
            code=data[:CODE_BYTES],
            fingerprint=data[CODE_BYTES:],
        )
        has_valid_length = len(data) in (CODE_BYTES, CODE_BYTES + FINGERPRINT_BYTES)
        if has_valid_length and str(invitation) == line:
            return invitation
    raise QuorumsealError("invitation.malformed")


def read_addresses(text: str) -> tuple[str, ...]:
    """Split and validate a list of addresses such as ``one.acme.example:7443,two.acme.example:7443``."""
    addresses = tuple(address.strip() for address in text.split(","))
    if len(addresses) > MAX_ADDRESSES or not all(map(_is_address, addresses)):
        raise QuorumsealError("settings.unusable", cause="address", address=text)
    return addresses


def certificate_fingerprint(certificate_pem: bytes) -> bytes:
    """Return the first 16 bytes of the SHA-256 hash of the first certificate in a chain, the server's own."""
    first, end, _ = certificate_pem.partition(b"-----END CERTIFICATE-----")
    try:
        _, certificate = read_pem(first + end + b"\n", "CERTIFICATE")
    except ValueError:
        raise QuorumsealError("settings.unusable", cause="certificate") from None
    return sha256(certificate).digest()[:FINGERPRINT_BYTES]


def _is_address(text: str) -> bool:
    if not re.fullmatch(_ADDRESS, text):
        return False
    port = int(text.rpartition(":")[2])
    return port < 1 << 16
