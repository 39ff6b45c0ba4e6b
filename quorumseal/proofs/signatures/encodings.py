# SPDX-License-Identifier: Apache-2.0
"""Strict encoders and decoders for base64, PEM, the SSH wire format, and DER-encoded ECDSA signatures."""

import base64
from typing import Annotated, Final

from quorumseal.errors import FormatError
from quorumseal.proofs.strict_json.objects import text_format

_DER_INTEGER = 0x02
_DER_SEQUENCE = 0x30
_MAX_NUMBER_BYTES: Final = 33
"""The size of a P-256 integer plus a leading zero byte. At this size, every DER length fits in one byte."""
_PEM_LINE_CHARS: Final = 64
_MAX_PEM_BYTES: Final = 16 * 1024


def decode_base64(text: str) -> bytes:
    """Decode canonical base64 with padding (RFC 4648, section 4). Raise ``ValueError`` for anything else."""
    try:
        data = base64.b64decode(text, validate=True)
    except ValueError:
        raise ValueError("this is not base64") from None

    # Complete groups of three bytes have only one encoding, so only the rest has to be compared.
    groups = len(data) // 3
    if encode_base64(data[3 * groups :]) != text[4 * groups :]:
        raise ValueError("this is not base64 in canonical form")
    return data


def encode_base64(data: bytes) -> str:
    return base64.b64encode(data).decode()


def write_pem(label: str, der: bytes) -> bytes:
    """Return ``der`` as PEM in the strict form of RFC 7468."""
    text = encode_base64(der)
    lines = [text[start : start + _PEM_LINE_CHARS] for start in range(0, len(text), _PEM_LINE_CHARS)]
    return "\n".join([f"-----BEGIN {label}-----", *lines, f"-----END {label}-----", ""]).encode()


def read_pem(pem: bytes | str, *labels: str) -> tuple[str, bytes]:
    """Parse a file that contains exactly one PEM block with one of the labels, and return its label and DER.

    Any line endings and surrounding white space are accepted. Other deviations raise ``ValueError``.
    """
    try:
        text = pem if isinstance(pem, str) else pem.decode("ascii")
    except UnicodeDecodeError:
        raise ValueError("it is not ASCII") from None
    if len(text) > _MAX_PEM_BYTES:
        raise ValueError(f"it has more than {_MAX_PEM_BYTES} bytes")

    lines = text.strip().splitlines()
    for label in labels:
        if lines and lines[0] == f"-----BEGIN {label}-----":
            der = decode_base64("".join(lines[1:-1]))
            if write_pem(label, der).decode().splitlines() != lines:
                raise ValueError("its line lengths or its END line are not in the standard PEM form")
            return label, der
    raise ValueError(f"its first line does not say BEGIN {' or BEGIN '.join(labels)}")


def ssh_string(data: bytes) -> bytes:
    """Encode bytes as an SSH string, which has a four-byte length prefix (RFC 4251, section 5)."""
    return len(data).to_bytes(4) + data


def der_from_ssh(numbers: bytes) -> bytes:
    """Convert an ECDSA signature from the SSH format, which is two integers (RFC 5656), to DER."""
    reader = SshReader(numbers)
    r = reader.string()
    s = reader.string()
    reader.require_end()
    if any(len(number) > _MAX_NUMBER_BYTES for number in (r, s)):
        raise ValueError("a number is too long")

    content = b"".join(bytes((_DER_INTEGER, len(number))) + number for number in (r, s))
    return bytes((_DER_SEQUENCE, len(content))) + content


class SshReader:
    """Reads integers and strings in the SSH wire format. Raises ``ValueError`` if the data is too short."""

    def __init__(self, data: bytes) -> None:
        self._data = data

    def number(self) -> int:
        return int.from_bytes(self.take(4))

    def string(self) -> bytes:
        return self.take(self.number())

    def take(self, size: int) -> bytes:
        taken = self._data[:size]
        self._data = self._data[size:]
        if len(taken) != size:
            raise ValueError("it is truncated")
        return taken

    def require_end(self) -> None:
        if self._data:
            raise ValueError("it has trailing data")


def _read_base64(text: str) -> bytes:
    try:
        return decode_base64(text)
    except ValueError as reason:
        raise FormatError(str(reason)) from None


Base64 = Annotated[bytes, text_format(_read_base64, encode_base64)]
