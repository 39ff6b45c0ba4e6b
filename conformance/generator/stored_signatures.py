# SPDX-License-Identifier: Apache-2.0
"""Keeps the ML-DSA signatures of the cases in a file, so that every run writes the same bytes.

ML-DSA signing is randomized, and ``cryptography`` has no deterministic variant. Each record in the file is
the SHA-256 of a public key and a message, followed by the signature. Empty the file to sign anew.
"""

from collections.abc import Iterator
from contextlib import contextmanager
from hashlib import sha256
from pathlib import Path
from typing import Final
from unittest.mock import patch

from quorumseal.proofs.signatures.keys import MlDsaPrivateKey
from quorumseal.proofs.signatures.mldsa44 import SIGNATURE_BYTES

_FILE: Final = Path(__file__).with_suffix(".bin")
_HASH_BYTES: Final = 32
_RECORD_BYTES: Final = _HASH_BYTES + SIGNATURE_BYTES


@contextmanager
def stored_signatures(*, save: bool) -> Iterator[None]:
    """Make ML-DSA keys return the stored signature of a message, and sign only if there is none.

    If ``save`` is true, the file afterward contains exactly the signatures that were used.
    """
    data = _FILE.read_bytes()
    sign = MlDsaPrivateKey.sign
    records = (data[start : start + _RECORD_BYTES] for start in range(0, len(data), _RECORD_BYTES))
    stored = {record[:_HASH_BYTES]: record[_HASH_BYTES:] for record in records}
    used: dict[bytes, bytes] = {}

    def sign_once(key: MlDsaPrivateKey, message: bytes) -> bytes:
        name = sha256(key.raw + message).digest()
        if name not in used:
            used[name] = stored.get(name) or sign(key, message)
        return used[name]

    with patch.object(MlDsaPrivateKey, "sign", sign_once):
        yield
    if save:
        _FILE.write_bytes(b"".join(name + signature for name, signature in sorted(used.items())))
