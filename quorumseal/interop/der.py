# SPDX-License-Identifier: Apache-2.0
"""A minimal encoder and strict parser for ASN.1 DER (ITU-T X.690), sufficient for RFC 3161 timestamps."""

from typing import Final, NamedTuple

INTEGER: Final = 0x02
OCTET_STRING: Final = 0x04
GENERALIZED_TIME: Final = 0x18
SEQUENCE: Final = 0x30
_LONG_FORM: Final = 0x80
_HIGH_TAG: Final = 0x1F
_MAX_LENGTH_BYTES: Final = 4


class DerElement(NamedTuple):
    """A DER element, consisting of a one-byte tag and the content without its length prefix."""

    tag: int
    content: bytes


def encode_der(tag: int, content: bytes) -> bytes:
    size = len(content)
    if size < _LONG_FORM:
        return bytes((tag, size)) + content
    digits = size.to_bytes((size.bit_length() + 7) // 8)
    return bytes((tag, _LONG_FORM | len(digits))) + digits + content


def read_der_elements(data: bytes) -> list[DerElement]:
    """Parse consecutive DER elements. Raise ``ValueError`` if any part of ``data`` is not valid DER."""
    elements, offset = [], 0
    while offset < len(data):
        tag, content, size = _read_first_element(data[offset:])
        elements.append(DerElement(tag, content))
        offset += size
    return elements


def read_der_element(data: bytes, tag: int) -> bytes:
    """Return an element's content. Raise ``ValueError`` unless ``data`` is one element with this tag."""
    elements = read_der_elements(data)
    if len(elements) != 1 or elements[0].tag != tag:
        raise ValueError(f"expected one element of tag {tag:#04x}, got {len(elements)}")
    return elements[0].content


def _read_first_element(data: bytes) -> tuple[int, bytes, int]:
    """Return the tag, the content, and the total encoded size of the first element in ``data``."""
    tag, size, start = data[0], data[1] if len(data) > 1 else len(data), 2
    if tag & _HIGH_TAG == _HIGH_TAG:
        raise ValueError("expected a one-byte tag, got a multi-byte tag")
    if size >= _LONG_FORM:
        start += size - _LONG_FORM
        digits = data[2:start]
        if not 1 <= len(digits) <= _MAX_LENGTH_BYTES or len(data) < start:
            raise ValueError("expected a length field of 1 to 4 bytes, got an invalid length field")
        size = int.from_bytes(digits)
    content = data[start : start + size]
    if len(content) != size or not data.startswith(encode_der(tag, content)):
        raise ValueError("expected a DER element, got a truncated element or a non-minimal length")
    return tag, content, start + size


def read_sequence(data: bytes) -> list[DerElement]:
    """Return the members of the single DER ``SEQUENCE`` in ``data``."""
    return read_der_elements(read_der_element(data, SEQUENCE))
