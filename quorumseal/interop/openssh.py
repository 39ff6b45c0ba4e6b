# SPDX-License-Identifier: Apache-2.0
"""Writes the files that ``ssh-keygen -Y verify`` reads, as specified in OpenSSH's PROTOCOL.sshsig."""

from typing import Final

from quorumseal.proofs.signatures.authenticators import signed_by_openssh, write_ssh_signature
from quorumseal.proofs.signatures.encodings import ssh_string
from quorumseal.proofs.signatures.keys import PrivateKey, PublicKey, Scheme

NAMESPACE: Final = "file"


def ssh_signature(message: bytes, key: PrivateKey) -> bytes:
    """Return a detached, ASCII-armored OpenSSH signature of ``message`` in the ``file`` namespace."""
    raw_signature = key.sign(signed_by_openssh(message, NAMESPACE))
    if key.public.scheme is Scheme.ECDSA_P256:
        raw_signature = b"".join(map(ssh_string, ecdsa_numbers(raw_signature)))
    signature = ssh_string(key.public.ssh_type) + ssh_string(raw_signature)
    return write_ssh_signature(key.public.ssh_blob, NAMESPACE, signature)


def allowed_signer(key: PublicKey, name: str) -> bytes:
    """Return an OpenSSH allowed signers file that accepts ``key`` for the identity ``name``."""
    return f'{name} namespaces="{NAMESPACE}" {key.ssh_line}\n'.encode()


def ecdsa_numbers(signature: bytes) -> tuple[bytes, bytes]:
    """Return r and s from a DER-encoded P-256 signature.

    The signature must be known to be well formed, because each DER length is assumed to be one byte.
    """
    end_of_r = 4 + signature[3]
    return signature[4:end_of_r], signature[end_of_r + 2 :]
