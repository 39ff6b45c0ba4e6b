# SPDX-License-Identifier: Apache-2.0
"""Simulates the two ways in which an installed ``cryptography`` package can lack ML-DSA."""

import sys
from collections.abc import Iterator
from contextlib import contextmanager
from typing import Final
from unittest.mock import Mock

from cryptography.exceptions import UnsupportedAlgorithm

from quorumseal.proofs.signatures import mldsa44

OLD_VERSION = "no mldsa module"
OLD_OPENSSL = "UnsupportedAlgorithm"
DEFECTS: Final = (OLD_VERSION, OLD_OPENSSL)
_MODULE: Final = "cryptography.hazmat.primitives.asymmetric.mldsa"


@contextmanager
def without_mldsa(defect: str) -> Iterator[None]:
    """Make the ML-DSA module fail to import, or make it refuse every key as it does with an old OpenSSL."""
    refuse = Mock(side_effect=UnsupportedAlgorithm("ML-DSA-44 is not supported by this backend."))
    module = Mock(
        MLDSA44PublicKey=Mock(from_public_bytes=refuse), MLDSA44PrivateKey=Mock(from_seed_bytes=refuse)
    )
    mldsa44._load_verifier.cache_clear()  # An old library would never have loaded these keys.
    # Restoring all of sys.modules would also unload every module that was imported in the meantime.
    real = sys.modules.pop(_MODULE, None)
    sys.modules[_MODULE] = None if defect == OLD_VERSION else module  # type: ignore[assignment]
    try:
        yield
    finally:
        del sys.modules[_MODULE]
        if real is not None:
            sys.modules[_MODULE] = real
