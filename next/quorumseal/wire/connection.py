# SPDX-License-Identifier: Apache-2.0
"""The gRPC client."""

from quorumseal.proofs.signatures.keys import PrivateKey
from quorumseal.wire.invitations import Invitation
from quorumseal.wire.link import Link


def connect(address: str, certificate_pem: bytes | None, organisation: str, agent_key: PrivateKey) -> Link:
    """Return a link at once; its calls reach whichever of the addresses serves."""
    raise NotImplementedError


def fetch_certificate(invitation: Invitation) -> bytes | None:
    """Return the certificate that the invitation names, or None if a public authority vouches."""
    raise NotImplementedError


def fetch_needs_signing_key(invitation: Invitation, certificate_pem: bytes | None) -> bool:
    """Ask whether the invitation is a signer's or an auditor's; refuse one that is used or over."""
    raise NotImplementedError
