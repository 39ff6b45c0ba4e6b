# SPDX-License-Identifier: Apache-2.0
"""Test keys that are derived from labels, so that they are the same in every run."""

import hashlib
from functools import cache

from quorumseal.kernel.signers import Key
from quorumseal.proofs.signatures.keys import (
    Ed25519PrivateKey,
    HybridPrivateKey,
    MlDsaPrivateKey,
    P256PrivateKey,
    PrivateKey,
)
from tests.harness.authenticators import FakePasskey, FakeSecurityKey


@cache
def secret(label: str) -> PrivateKey:
    """Return the private key for a label such as ``alice``, ``alice/2``, ``alice/witness``, or ``log``.

    The suffix selects the type of key: ``/phone`` is a passkey, ``/stick`` and ``/p256-stick`` are security
    keys, and ``/p256`` is a P-256 key. All other labels produce Ed25519 keys.

    A label that contains ``/hybrid``, such as ``alice/hybrid`` or ``alice/hybrid/witness``, is a hybrid key.
    Its first key is the key whose label lacks that part, so the two have the same ID.
    """
    if "/hybrid" in label:
        return HybridPrivateKey(secret(label.replace("/hybrid", "")), second_secret(label))
    seed = hashlib.sha256(label.encode()).digest()
    match label.rpartition("/")[2]:
        case "phone":
            return FakePasskey(bare=P256PrivateKey(seed))
        case "stick":
            return FakeSecurityKey(bare=Ed25519PrivateKey(seed))
        case "p256-stick":
            return FakeSecurityKey(bare=P256PrivateKey(seed))
        case "p256":
            return P256PrivateKey(seed)
    return Ed25519PrivateKey(seed)


@cache
def second_secret(label: str) -> MlDsaPrivateKey:
    """Return the second key of the hybrid key with this label."""
    return MlDsaPrivateKey(hashlib.sha256(f"second key of {label}".encode()).digest())


@cache
def key(label: str) -> Key:
    """Return the public key for a label, in the form that a policy lists."""
    return Key.of(secret(label).public)


def key_ids(labels: str) -> frozenset[str]:
    return frozenset(key(label).id for label in labels.split())


def owner(label: str) -> str:
    """Return the name of the member who owns a key, such as ``alice`` for the label ``alice/phone``."""
    return label.partition("/")[0]
