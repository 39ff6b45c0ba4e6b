# SPDX-License-Identifier: Apache-2.0
"""Parses strict JSON, and serializes values as canonical JSON (RFC 8785).

The standard library does the parsing. By default, it would keep the last of two duplicate keys, accept NaN
and lone surrogates, and nest as deeply as the stack allows. The hooks and checks here reject duplicate keys,
NaN, lone surrogates, and excessive nesting.
"""

import json
from collections import Counter
from collections.abc import Callable
from itertools import accumulate
from typing import Final, NoReturn

from msgspec.json import Encoder

from quorumseal.errors import FormatError, quoted

type JsonValue = dict[str, JsonValue] | list[JsonValue] | str | int | bool | None

DEFAULT_MAX_BYTES: Final = 1 << 20
MAX_DEPTH: Final = 32
MAX_VALUES: Final = 250_000  # An empty list takes 3 bytes in a document, but twenty times that in memory.
MAX_INTEGER: Final = 2**53 - 1  # A parser that uses floating point could round a larger integer.

_WHITESPACE: Final = " \t\n\r"
_DEPTH_CHANGE: Callable[[int], int] = {ord("["): 1, ord("{"): 1, ord("]"): -1, ord("}"): -1}.__getitem__
_NOT_STRUCTURE: Final = bytes(byte for byte in range(256) if byte not in b'[]{},"')
_TOO_MANY_VALUES: Final = f"the document has more than {MAX_VALUES} values"


def read_json(data: bytes, *, max_bytes: int = DEFAULT_MAX_BYTES) -> JsonValue:
    """Parse untrusted bytes as strict JSON, or raise ``FormatError``. The input need not be canonical."""
    _check_size(data, max_bytes)
    if data.startswith(b"\xef\xbb\xbf"):
        raise FormatError("the document begins with a byte order mark")
    try:
        text = data.decode("utf-8")
    except UnicodeDecodeError as error:
        raise FormatError(f"byte {error.start} is not UTF-8") from None

    _check_structure(data)
    start = len(text) - len(text.lstrip(_WHITESPACE))
    try:
        value, end = _DECODER.raw_decode(text, start)
    except json.JSONDecodeError as error:
        # Our message gives the position first.
        problem = error.msg.removesuffix(" at").removesuffix(" starting")
        raise FormatError(
            f"this is not JSON at line {error.lineno} column {error.colno}: {problem}"
        ) from None
    if text[end:].strip(_WHITESPACE):
        raise FormatError(f"unexpected text {quoted(text[end:])} follows the document")

    may_have_surrogate = "\\" in text and ("\\ud" in text or "\\uD" in text)  # One character is found faster.
    del text  # The string can be four times the document's size, and the next check can need as much again.
    if may_have_surrogate:
        _check_strings(value)
    return value  # type: ignore[no-any-return]  # raw_decode is typed Any; the hooks leave only JsonValue


def write_json(value: JsonValue) -> bytes:
    """Serialize a value as canonical JSON. Raise ``ValueError`` if the result would not round-trip."""
    try:
        data = canonical_json(value)
        round_trips = read_json(data, max_bytes=len(data)) == value
    except (ValueError, TypeError, AttributeError, RecursionError, FormatError) as error:
        raise ValueError(f"strict JSON cannot represent this value: {error}") from error
    if not round_trips:
        raise ValueError("strict JSON cannot represent this value: it would be read back differently")
    return data


def canonical_json(value: JsonValue) -> bytes:
    """Serialize a value as canonical JSON without checking it. The value must be valid strict JSON."""
    return _ENCODER.encode(value)


def check_json_limits(data: bytes, *, max_bytes: int) -> None:
    """Raise ``FormatError`` if a document is too large or too deep for ``read_json``, without parsing it."""
    _check_size(data, max_bytes)
    _check_structure(data)


def _check_size(data: bytes, max_bytes: int) -> None:
    if len(data) > max_bytes:
        raise FormatError(f"the document has more than {max_bytes} bytes")


def _check_structure(data: bytes) -> None:
    """Reject deep nesting and too many values before the parser spends time and memory on them."""
    # A short document cannot have too many values. ``replace`` finds rare bytes much faster than ``count``.
    if len(data) <= MAX_VALUES:
        opening_brackets = len(data) - len(data.replace(b"[", b"").replace(b"{", b""))
        if opening_brackets <= MAX_DEPTH:
            return

    # Keep only brackets, commas, and the quotation marks that begin or end a string.
    if b"\\" in data:
        data = data.replace(b"\\\\", b"").replace(b'\\"', b"")
    data = data.translate(None, _NOT_STRUCTURE)
    if data.count(b'"') > 4 * MAX_VALUES:  # Each value accounts for at most two strings: its key and itself.
        raise FormatError(_TOO_MANY_VALUES)

    # Most strings are now empty. Removing two adjacent quotation marks moves nothing into or out of a string.
    outside_strings = b"".join(data.replace(b'""', b"").split(b'"')[::2])
    brackets = outside_strings.replace(b",", b"")
    value_count = len(outside_strings) - brackets.count(b"]") - brackets.count(b"}")
    if value_count > MAX_VALUES:
        raise FormatError(_TOO_MANY_VALUES)

    depth = max(accumulate(map(_DEPTH_CHANGE, brackets)), default=0)
    if depth > MAX_DEPTH:
        raise FormatError(f"the document has more than {MAX_DEPTH} levels of objects and lists")


def _check_strings(value: JsonValue) -> None:
    """Reject strings with lone surrogates, which UTF-8 cannot encode."""
    match value:
        case str():
            if not value.isascii():
                _check_string(value)
        case list():
            for item in value:
                _check_strings(item)
        case dict():
            for item in value.values():
                _check_strings(item)


def _check_string(text: str) -> None:
    try:
        text.encode()
    except UnicodeEncodeError:
        raise FormatError(f"{quoted(text)} contains half of a surrogate pair") from None


def _read_object(pairs: list[tuple[str, JsonValue]]) -> dict[str, JsonValue]:
    if len(pairs) == 1:  # A status file has one such object for each release.
        name, value = pairs[0]
        if name.isascii():
            return {name: value}

    fields = dict(pairs)
    if len(fields) != len(pairs):
        counts = Counter(key for key, _ in pairs)
        duplicate = next(key for key, count in counts.items() if count > 1)
        raise FormatError(f"an object has the field {quoted(duplicate)} twice")

    # RFC 8785 sorts keys by UTF-16 code units, which few languages do by default. For ASCII, all orders
    # agree.
    if not "".join(fields).isascii():
        raise FormatError("an object has a field whose name is not ASCII")
    return fields


def _read_integer(digits: str) -> int:
    if digits == "-0":
        _reject_number(digits)
    # Check the length first, because converting a very long number is slow in Python.
    if len(digits) > len(str(-MAX_INTEGER)) or abs(int(digits)) > MAX_INTEGER:
        raise FormatError(f"{quoted(digits)} is outside the range ±{MAX_INTEGER}")
    return int(digits)


def _reject_number(number: str) -> NoReturn:
    raise FormatError(f"{quoted(number)} is not a plain integer")


# Every entry and payload is serialized again to check that it is canonical. This encoder produces the same
# bytes as the standard library's, which is several times slower.
_ENCODER: Final = Encoder(order="sorted")
_DECODER: Final = json.JSONDecoder(
    object_pairs_hook=_read_object,
    parse_int=_read_integer,
    parse_float=_reject_number,
    parse_constant=_reject_number,
)
