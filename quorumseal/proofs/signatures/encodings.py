# SPDX-License-Identifier: Apache-2.0
"""DER (as far as ECDSA needs it), base64, PEM and OpenSSH's strings, each read in one spelling only."""

import base64
from typing import Annotated, Final, TypeAlias

from quorumseal.errors import FormatError
from quorumseal.proofs.strict_json.objects import text_format

_DER_INTEGER, _DER_SEQUENCE = 0x02, 0x30
_MAX_NUMBER_BYTES: Final = 33
"""Of P-256, with the zero that keeps a number positive.  So DER needs one byte for each length."""
_PEM_LINE_CHARS: Final = 64
_MAX_PEM_BYTES: Final = 16 * 1024


def decode_base64(text: str) -> bytes:
    """Read canonical base64 with padding (RFC 4648, section 4); raise a ValueError for any other."""
    try:
        data = base64.b64decode(text, validate=True)
    except ValueError:
        raise ValueError("this is not base64") from None
    if encode_base64(data) != text:
        raise ValueError("this is not base64 in its one spelling")
    return data


def encode_base64(data: bytes) -> str:
    return base64.b64encode(data).decode()


def write_pem(label: str, der: bytes) -> bytes:
    """Return ``der`` as PEM in the strict form of RFC 7468."""
    text = encode_base64(der)
    lines = [text[start : start + _PEM_LINE_CHARS] for start in range(0, len(text), _PEM_LINE_CHARS)]
    return "\n".join([f"-----BEGIN {label}-----", *lines, f"-----END {label}-----", ""]).encode()


def read_pem(pem: bytes | str, *labels: str) -> tuple[str, bytes]:
    """Return label and DER of a file's only PEM block; line ends and surrounding blanks may differ."""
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
                raise ValueError("it is folded or ended in an unusual way")
            return label, der
    raise ValueError(f"its first line does not say BEGIN {' or BEGIN '.join(labels)}")


def ssh_string(data: bytes) -> bytes:
    """Return the bytes after their length (RFC 4251, section 5)."""
    return len(data).to_bytes(4) + data


def der_from_ssh(numbers: bytes) -> bytes:
    """Return an ECDSA signature in DER; OpenSSH writes its two numbers without a frame (RFC 5656)."""
    reader = SshReader(numbers)
    both = reader.string(), reader.string()
    reader.require_end()
    if any(len(number) > _MAX_NUMBER_BYTES for number in both):
        raise ValueError("a number is too long")
    content = b"".join(bytes((_DER_INTEGER, len(number))) + number for number in both)
    return bytes((_DER_SEQUENCE, len(content))) + content


class SshReader:
    """Reads OpenSSH's numbers, and its strings after their length; raises a ValueError where bytes lack."""

    def __init__(self, data: bytes) -> None:
        self._data = data

    def number(self) -> int:
        return int.from_bytes(self.take(4))

    def string(self) -> bytes:
        return self.take(self.number())

    def take(self, size: int) -> bytes:
        taken, self._data = self._data[:size], self._data[size:]
        if len(taken) != size:
            raise ValueError("it is cut short")
        return taken

    def require_end(self) -> None:
        if self._data:
            raise ValueError("something follows it")


def _read_base64(text: str) -> bytes:
    try:
        return decode_base64(text)
    except ValueError as reason:
        raise FormatError(str(reason)) from None


Base64: TypeAlias = Annotated[bytes, text_format(_read_base64, encode_base64)]
