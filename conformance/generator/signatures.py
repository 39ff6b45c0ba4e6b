# SPDX-License-Identifier: Apache-2.0
"""Signing functions that each deviate from section 5 of the specification in one way."""

from base64 import urlsafe_b64encode
from hashlib import sha256, sha512
from itertools import count
from typing import Final

from cryptography.hazmat.primitives.asymmetric.utils import decode_dss_signature
from nacl.bindings import crypto_core_ed25519_add, crypto_scalarmult_ed25519_base_noclamp

from conformance.generator.edits import Edit, unchanged
from tests.harness.keys import secret

L: Final = 2**252 + 27742317777372353535851937790883648493
N: Final = 0xFFFFFFFF00000000FFFFFFFFFFFFFFFFBCE6FAADA7179E84F3B9CAC2FC632551
NEUTRAL: Final = (1).to_bytes(32, "little")
NEUTRAL_MISSPELT: Final = (2**255 - 19 + 1).to_bytes(32, "little")
OF_ORDER_8: Final = bytes.fromhex("c7176a703d4dd84fba3c0b760d10670f2a2053fa2c39ccc64ec7fd7792ac037a")
ED25519 = secret("alice")
P256 = secret("alice/p256")
PAGE: Final = "https://approve.acme.example"
ED25519_TYPE = b"sk-ssh-ed25519@openssh.com"
P256_TYPE = b"sk-ecdsa-sha2-nistp256@openssh.com"
CLIENT: Final = '{"type":"webauthn.get","challenge":"CHALLENGE","origin":"ORIGIN","crossOrigin":false}'


def point(scalar: int, plus: bytes = NEUTRAL) -> bytes:
    """Return [scalar]B + plus."""
    if scalar == 0:
        return plus
    return crypto_core_ed25519_add(
        crypto_scalarmult_ed25519_base_noclamp(scalar.to_bytes(32, "little")), plus
    )


def schnorr(
    public: bytes, scalar: int, *, nonce: int | None = None, plus: bytes = NEUTRAL, s: int = 0
) -> Edit:
    """Sign with R = [nonce]B + plus, and add ``s`` to S.

    If no nonce is given, choose one for which 8 divides k, so that the verification equation is satisfied
    even if the key has a small-order component.
    """

    def sign(message: bytes) -> bytes:
        def k(r: int) -> int:
            return int.from_bytes(sha512(point(r, plus) + public + message).digest(), "little") % L

        r = next(trial for trial in count(1) if k(trial) % 8 == 0) if nonce is None else nonce
        return point(r, plus) + ((r + k(r) * scalar) % L + s).to_bytes(32, "little")

    return sign


def integer(number: int) -> bytes:
    """Return the content of a DER integer."""
    return number.to_bytes(number.bit_length() // 8 + 1)


def ecdsa(*, high: bool = False, r: Edit = unchanged, s: Edit = unchanged) -> Edit:
    def sign(message: bytes) -> bytes:
        first, second = decode_dss_signature(P256.sign(message))
        second = max(second, N - second) if high else min(second, N - second)
        both = b"".join(bytes([2, len(part)]) + part for part in (r(integer(first)), s(integer(second))))
        return bytes([0x30, len(both)]) + both

    return sign


def security_key(
    kind: bytes = ED25519_TYPE,
    *,
    application: str = "ssh:",
    flags: int = 0x01,
    namespace: bytes = b"quorumseal",
    r: Edit = unchanged,
) -> Edit:
    def sign(message: bytes) -> bytes:
        head = bytes([flags, 0, 0, 0, 7])
        data = _hash(application.encode()) + head + _hash(_data(message, namespace))
        return _strings(kind, _bare_p256(data, r) if b"ecdsa" in kind else ED25519.sign(data)) + head

    return sign


def passkey(
    origin: str = PAGE,
    *,
    flags: int = 0x05,
    client: str = CLIENT,
    extensions: bytes = b"",
    host: str = "",
    named: str = "",
    counter: int = 0,
) -> Edit:
    def sign(message: bytes) -> bytes:
        challenge = urlsafe_b64encode(_data(message)).decode().rstrip("=")
        said = (
            client.replace("ORIGIN", origin).replace("CHALLENGE", challenge).encode(errors="surrogateescape")
        )
        head = bytes([flags]) + counter.to_bytes(4)
        known_as = host or origin.split("/")[2].split(":")[0]
        bare = _bare_p256(_hash(known_as.encode()) + head + extensions + _hash(said))
        tail = _strings((named or origin).encode(), said, extensions)
        return _strings(b"webauthn-" + P256_TYPE, bare) + head + tail

    return sign


def passkey_of_size(size: int) -> Edit:
    """Return a passkey signer that tries counter values until its signature has exactly ``size`` bytes."""

    def sign(message: bytes) -> bytes:
        padding = bytes(size - len(passkey()(message)))
        tries = (passkey(flags=0x85, extensions=padding, counter=counter)(message) for counter in count())
        return next(signature for signature in tries if len(signature) == size)

    return sign


def _bare_p256(data: bytes, edit_r: Edit = unchanged) -> bytes:
    r, s = decode_dss_signature(P256.sign(data))
    return _strings(edit_r(integer(r)), integer(s))


def _data(message: bytes, namespace: bytes = b"quorumseal") -> bytes:
    return b"SSHSIG" + _strings(namespace, b"", b"sha512", sha512(message).digest())


def _strings(*parts: bytes) -> bytes:
    return b"".join(len(part).to_bytes(4) + part for part in parts)


def _hash(data: bytes) -> bytes:
    return sha256(data).digest()
