# SPDX-License-Identifier: Apache-2.0
"""Strict JSON: bytes to values, and values to canonical bytes (RFC 8785).

The standard library parses.  By itself it would keep the last of two equal keys, accept NaN and lone
surrogates, and recurse without a limit; the hooks and checks here refuse these.
"""

import json
import re
from collections import Counter
from collections.abc import Callable
from itertools import accumulate
from typing import NoReturn, TypeAlias

from quorumseal.refusal import FormatError, quoted

JsonValue: TypeAlias = dict[str, "JsonValue"] | list["JsonValue"] | str | int | bool | None

MAX_DOCUMENT_BYTES = 1 << 20
MAX_DEPTH = 32
MAX_VALUES = 250_000  # an empty list takes 3 bytes, and twenty times that in memory
MAX_INTEGER = 2**53 - 1  # a reader that uses doubles would see a larger one as another number

_WHITESPACE = " \t\n\r"
_DEPTH_CHANGE: Callable[[int], int] = {ord("["): 1, ord("{"): 1, ord("]"): -1, ord("}"): -1}.__getitem__
_NOT_STRUCTURE = bytes(byte for byte in range(256) if byte not in b"[]{},")
_MAX_SHOWN_CHARS = 40
_BEYOND_BASIC_PLANE = re.compile("[\U00010000-\U0010ffff]")


def read_json(data: bytes, *, max_bytes: int = MAX_DOCUMENT_BYTES) -> JsonValue:
    if len(data) > max_bytes:
        raise FormatError(f"this has {len(data)} bytes, and at most {max_bytes} belong here")
    if data.startswith(b"\xef\xbb\xbf"):
        raise FormatError("the document begins with a byte order mark")
    try:
        text = data.decode("utf-8")
    except UnicodeDecodeError as error:
        raise FormatError(f"byte {error.start} is not UTF-8") from None
    _check_structure(data)
    try:
        value, end = _DECODER.raw_decode(text, len(text) - len(text.lstrip(_WHITESPACE)))
    except json.JSONDecodeError as error:
        raise FormatError(f"no JSON at line {error.lineno} column {error.colno}: {error.msg}") from None
    if text[end:].strip(_WHITESPACE):
        raise FormatError(f"after the JSON stands {quoted(text[end:])}")
    plain = text.isascii() and "\\u" not in text
    del text  # it may take four times the bytes of the document, and a check may take as much again
    if not plain:
        _check_texts(value)
    return value  # type: ignore[no-any-return]  # raw_decode is typed Any; the hooks leave only JsonValue


def write_json(value: JsonValue) -> bytes:
    """Return canonical bytes that are read back as ``value``; otherwise raise a ``ValueError``."""
    try:
        data = canonical_json(value)
        same = read_json(data, max_bytes=len(data)) == value
    except (ValueError, TypeError, AttributeError, RecursionError, FormatError) as error:
        raise ValueError(
            f"expected a value that strict JSON can carry, got one that it cannot: {error}"
        ) from error
    if not same:
        raise ValueError("expected text keys and lists, got others: they would be read back as another value")
    return data


def canonical_json(value: JsonValue) -> bytes:
    """Return the canonical bytes of a value that is known to be strict JSON."""
    text = _ENCODER.encode(value)
    if not text.isascii() and _BEYOND_BASIC_PLANE.search(text):
        text = _UNSORTED_ENCODER.encode(_sort_keys(value))
    return text.encode()


def _sort_keys(value: JsonValue) -> JsonValue:
    """Sort keys by UTF-16 units (RFC 8785, section 3.2.3), unlike Python's order beyond U+FFFF."""
    match value:
        case list():
            return [_sort_keys(item) for item in value]
        case dict():
            keys = sorted(value, key=lambda key: key.encode("utf-16-be"))
            return {key: _sort_keys(value[key]) for key in keys}
        case _:
            return value


def _check_structure(data: bytes) -> None:
    """Refuse deep nesting and too many values before the parser spends time and memory on them."""
    opened = data.count(b"[") + data.count(b"{")
    if opened <= MAX_DEPTH and opened + data.count(b",") <= MAX_VALUES:
        return
    if b"\\" in data:
        data = data.replace(b"\\\\", b"").replace(b'\\"', b"")
    if data.count(b'"') > 4 * MAX_VALUES:  # a value has at most two texts: its own, and its name's
        raise _too_many_values()
    marks = b"".join(data.split(b'"')[::2]).translate(None, _NOT_STRUCTURE)
    brackets = marks.replace(b",", b"")
    if len(marks) - brackets.count(b"]") - brackets.count(b"}") > MAX_VALUES:
        raise _too_many_values()
    depth = max(accumulate(map(_DEPTH_CHANGE, brackets)), default=0)
    if depth > MAX_DEPTH:
        raise FormatError(f"at most {MAX_DEPTH} levels of objects and lists, not {depth}")


def _too_many_values() -> FormatError:
    return FormatError("the document has too many values")


def _check_texts(value: JsonValue) -> None:
    """Refuse texts that UTF-8 cannot encode."""
    match value:
        case str():
            if not value.isascii():
                _check_text(value)
        case list():
            for item in value:
                _check_texts(item)
        case dict():
            for key, item in value.items():
                _check_texts(key)
                _check_texts(item)


def _check_text(text: str) -> None:
    try:
        text.encode()
    except UnicodeEncodeError:
        raise FormatError(f"half a surrogate pair is in {quoted(text)}") from None


def _read_object(pairs: list[tuple[str, JsonValue]]) -> dict[str, JsonValue]:
    fields = dict(pairs)
    if len(fields) != len(pairs):
        twice = next(key for key, count in Counter(key for key, _ in pairs).items() if count > 1)
        raise FormatError(f"an object has the field {quoted(twice)} twice")
    return fields


def _read_integer(digits: str) -> int:
    if digits == "-0":
        _refuse_number(digits)
    # The length first: Python takes long to convert a very long number.
    if len(digits) > len(str(-MAX_INTEGER)) or abs(int(digits)) > MAX_INTEGER:
        raise FormatError(f"{digits[:_MAX_SHOWN_CHARS]} is beyond ±{MAX_INTEGER}")
    return int(digits)


def _refuse_number(number: str) -> NoReturn:
    raise FormatError(f"{number[:_MAX_SHOWN_CHARS]} is no plain integer")


_ENCODER = json.JSONEncoder(ensure_ascii=False, sort_keys=True, separators=(",", ":"))
_UNSORTED_ENCODER = json.JSONEncoder(ensure_ascii=False, separators=(",", ":"))
_DECODER = json.JSONDecoder(
    object_pairs_hook=_read_object,
    parse_int=_read_integer,
    parse_float=_refuse_number,
    parse_constant=_refuse_number,
)
