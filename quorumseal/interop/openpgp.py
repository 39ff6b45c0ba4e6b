# SPDX-License-Identifier: Apache-2.0
"""Writes OpenPGP certificates and signatures for GPG (RFC 4880, version 4).

The packets are built here, so that any key that makes plain Ed25519 or ECDSA signatures can be used.
"""

import hashlib
from base64 import b64decode, b64encode
from contextlib import suppress
from datetime import datetime
from typing import Final

from quorumseal.interop.openssh import ecdsa_numbers
from quorumseal.proofs.signatures.encodings import write_pem
from quorumseal.proofs.signatures.keys import PrivateKey, PublicKey, Scheme

_KEY_TIME: Final = (1_767_225_600).to_bytes(4)
"""The creation time of every key, January 1, 2026.

An OpenPGP fingerprint covers the creation time. A fixed time makes the fingerprint depend only on the key.
"""
_PUBLIC_KEY = 6
_USER_ID = 13
_SIGNATURE = 2
_BINARY_DOCUMENT = 0x00
_POSITIVE_CERTIFICATION = 0x13
_SHA256: Final = 8
_CERTIFIES_AND_SIGNS: Final = b"\x03"
_ALGORITHMS: Final = {
    Scheme.ED25519: (22, bytes.fromhex("092b06010401da470f01"), b"\x40"),
    Scheme.ECDSA_P256: (19, bytes.fromhex("082a8648ce3d030107"), b""),
}
"""For each scheme: the OpenPGP algorithm ID, the encoded curve OID, and the prefix of the public point."""


def openpgp_certificate(key: PrivateKey, name: str) -> bytes:
    """Return a binary, self-signed certificate with the user ID ``name``, for ``gpgv --keyring``."""
    public = _public_key(key.public)
    user = name.encode()
    signed = b"\x99" + len(public).to_bytes(2) + public + b"\xb4" + len(user).to_bytes(4) + user
    signature = _sign(signed, key, _POSITIVE_CERTIFICATION, _KEY_TIME, _subpacket(27, _CERTIFIES_AND_SIGNS))
    return _packet(_PUBLIC_KEY, public) + _packet(_USER_ID, user) + signature


def armor_certificate(certificate: bytes) -> bytes:
    """Return a certificate as text, which ``gpg --import`` can read but ``gpgv`` cannot."""
    return _armor("PUBLIC KEY BLOCK", certificate)


def is_certificate_of(data: bytes, key: PublicKey, name: str) -> bool:
    """Return whether ``data`` is only a certificate that this module wrote for a key, in binary or as text.

    The signature is not compared, because ECDSA makes a different one each time.
    """
    with suppress(ValueError):
        decoded = b64decode(b"".join(data.splitlines()[2:-2]))
        if armor_certificate(decoded) == data:
            data = decoded

    start = _packet(_PUBLIC_KEY, _public_key(key)) + _packet(_USER_ID, name.encode())
    signature_packet = data[len(start) :]
    has_one_more_packet = len(signature_packet) == 3 + int.from_bytes(signature_packet[1:3])
    return data.startswith(start) and has_one_more_packet


def openpgp_signature(message: bytes, key: PrivateKey, at: datetime) -> bytes:
    """Return a detached, ASCII-armored signature of ``message`` for ``gpg --verify``."""
    return _armor("SIGNATURE", _sign(message, key, _BINARY_DOCUMENT, _seconds(at)))


def openpgp_fingerprint(key: PublicKey) -> str:
    return _fingerprint(key).hex().upper()


def _sign(message: bytes, key: PrivateKey, kind: int, at: bytes, extra_subpackets: bytes = b"") -> bytes:
    """Return a signature packet (RFC 4880, section 5.2.3)."""
    fingerprint = _fingerprint(key.public)
    issuer = _subpacket(16, fingerprint[-8:]) + _subpacket(33, b"\4" + fingerprint)
    subpackets = _subpacket(2, at) + issuer + extra_subpackets

    algorithm = _ALGORITHMS[key.public.scheme][0]
    hashed_part = bytes([4, kind, algorithm, _SHA256]) + len(subpackets).to_bytes(2) + subpackets
    signed = message + hashed_part + b"\4\xff" + len(hashed_part).to_bytes(4)
    digest = hashlib.sha256(signed).digest()

    if key.public.scheme is Scheme.ED25519:  # Ed25519 signs the digest. ECDSA hashes the message itself.
        signature = key.sign(digest)
        numbers = signature[:32], signature[32:]
    else:
        numbers = ecdsa_numbers(key.sign(signed))
    return _packet(_SIGNATURE, hashed_part + b"\0\0" + digest[:2] + b"".join(map(_mpi, numbers)))


def _public_key(key: PublicKey) -> bytes:
    algorithm, curve, prefix = _ALGORITHMS[key.scheme]
    return b"\4" + _KEY_TIME + bytes([algorithm]) + curve + _mpi(prefix + key.raw)


def _fingerprint(key: PublicKey) -> bytes:
    public = _public_key(key)
    return hashlib.sha1(b"\x99" + len(public).to_bytes(2) + public, usedforsecurity=False).digest()


def _seconds(at: datetime) -> bytes:
    return int(at.timestamp()).to_bytes(4)


def _mpi(digits: bytes) -> bytes:
    """Encode a big-endian number as an OpenPGP multiprecision integer (MPI)."""
    number = int.from_bytes(digits)
    return number.bit_length().to_bytes(2) + number.to_bytes((number.bit_length() + 7) // 8)


def _subpacket(kind: int, content: bytes) -> bytes:
    return bytes([len(content) + 1, kind]) + content


def _packet(tag: int, content: bytes) -> bytes:
    return bytes([0x81 | tag << 2]) + len(content).to_bytes(2) + content


def _armor(label: str, packets: bytes) -> bytes:
    """Encode packets in ASCII armor, with the checksum that GPG expects (RFC 4880, section 6.1)."""
    begin, *lines, end, _ = write_pem(f"PGP {label}", packets).split(b"\n")
    check = b"=" + b64encode(_crc24(packets).to_bytes(3))
    return b"\n".join([begin, b"", *lines, check, end, b""])


def _crc24(data: bytes) -> int:
    crc = 0xB704CE
    for byte in data:
        crc ^= byte << 16
        for _ in range(8):
            crc <<= 1
            if crc & 0x1000000:
                crc ^= 0x1864CFB
    return crc
