# SPDX-License-Identifier: Apache-2.0
"""Keys by label, the same in every run."""

import hashlib
from functools import cache

from quorumseal.kernel.signers import Key
from quorumseal.proofs.signatures.keys import Ed25519PrivateKey, P256PrivateKey, PrivateKey
from tests.harness.authenticators import FakePasskey, FakeSecurityKey


@cache
def secret(label: str) -> PrivateKey:
    """Return the key of ``alice``, ``alice/2``, ``alice/witness`` or ``log``; an ending chooses a scheme."""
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
def key(label: str) -> Key:
    return Key.of(secret(label).public)


def key_ids(labels: str) -> frozenset[str]:
    return frozenset(key(each).id for each in labels.split())


def owner(label: str) -> str:
    return label.partition("/")[0]
