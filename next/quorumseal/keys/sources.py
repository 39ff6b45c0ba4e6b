# SPDX-License-Identifier: Apache-2.0
"""A key source is the text by which settings and options name a private key."""

from collections.abc import Callable

from quorumseal.proofs.signatures.keys import PrivateKey, PublicKey


def open_key(source: str, passphrase: Callable[[], bytes]) -> PrivateKey:
    """Open a file of ours or of OpenSSH, ``ssh-agent:…`` or ``pkcs11:…``; ask only if that is needed."""
    raise NotImplementedError


def read_public_key(source: str) -> PublicKey:
    """Return its public half, without a passphrase or a touch."""
    raise NotImplementedError


def create_key_file(path: str, passphrase: bytes | None) -> PrivateKey:
    """Make an Ed25519 key in a new file that only its owner can read."""
    raise NotImplementedError


def find_own_keys() -> list[str]:
    """Return the sources of the SSH keys that this person has already."""
    raise NotImplementedError
