# SPDX-License-Identifier: Apache-2.0
"""An invitation is one line: ``alice@acme@coordinator.acme.example:7443/aoBkB9jt…``."""

from quorumseal.proofs.signatures.keys import PrivateKey
from quorumseal.value import Value, field


class Invitation(Value):
    """Who may join which organisation, where, and the proof for both sides."""

    name: str
    organisation: str
    address: str
    """``HOST:PORT``, or several with commas."""
    code: bytes = field(repr=False)
    """Sixteen random bytes, the seed of a key.  The coordinator keeps only its public half."""
    fingerprint: bytes = b""
    """Of the coordinator's certificate; empty if a public authority issued it."""

    def __str__(self) -> str:
        raise NotImplementedError

    @property
    def key(self) -> PrivateKey:
        raise NotImplementedError


def read_invitation(text: str) -> Invitation:
    raise NotImplementedError


def certificate_fingerprint(certificate_pem: bytes) -> bytes:
    raise NotImplementedError
