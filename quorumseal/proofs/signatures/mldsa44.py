# SPDX-License-Identifier: Apache-2.0
"""Pure ML-DSA-44 (FIPS 204) with an empty context, which is the second key of every hybrid key.

An ML-DSA public key is large, so roots and policies list only its digest. The key itself travels with each of
its signatures.
"""

from collections.abc import Callable, Iterator
from contextlib import contextmanager
from functools import lru_cache
from typing import Final

from quorumseal.errors import BadSignatureError, UnsupportedLibraryError

RAW_BYTES: Final = 1312
SIGNATURE_BYTES: Final = 2420
SEED_BYTES: Final = 32
_MAX_CACHED_KEYS: Final = 256


def verify(raw: bytes, signature: bytes, message: bytes) -> None:
    """Raise ``BadSignatureError`` unless the public key ``raw`` made ``signature`` over ``message``."""
    from cryptography.exceptions import InvalidSignature

    try:
        _load_verifier(raw)(signature, message)
    except InvalidSignature, ValueError:
        raise BadSignatureError("the ML-DSA signature is invalid for this key and message") from None


@lru_cache(maxsize=_MAX_CACHED_KEYS)
def _load_verifier(raw: bytes) -> Callable[[bytes, bytes], None]:
    with _requiring_support():
        from cryptography.hazmat.primitives.asymmetric.mldsa import MLDSA44PublicKey

        return MLDSA44PublicKey.from_public_bytes(raw).verify


def open_seed(seed: bytes) -> tuple[bytes, Callable[[bytes], bytes]]:
    """Return the raw public key for a 32-byte seed, and a function that signs messages with that key."""
    with _requiring_support():
        from cryptography.hazmat.primitives.asymmetric.mldsa import MLDSA44PrivateKey

        key = MLDSA44PrivateKey.from_seed_bytes(seed)
    return key.public_key().public_bytes_raw(), key.sign


@contextmanager
def _requiring_support() -> Iterator[None]:
    """Report a ``cryptography`` package that is too old, or was built with an OpenSSL that is too old."""
    from cryptography.exceptions import UnsupportedAlgorithm

    try:
        yield
    except ImportError, UnsupportedAlgorithm:
        raise UnsupportedLibraryError("The installed cryptography package does not support ML-DSA") from None
