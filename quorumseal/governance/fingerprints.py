# SPDX-License-Identifier: Apache-2.0
"""Computes the fingerprints by which people identify keys, on screens and on the command line."""

from quorumseal.kernel.signers import Key, load_key


def fingerprint(key: Key) -> str:
    """Return a key's fingerprint (which covers its second key), or the key's ID if it cannot be loaded."""
    loaded = load_key(key)
    return key.id if loaded is None else loaded.fingerprint
