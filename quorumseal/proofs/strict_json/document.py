# SPDX-License-Identifier: Apache-2.0
"""Strict JSON: bytes to values, and values to canonical bytes (RFC 8785).

The standard library parses.  By itself it would keep the last of two equal keys, accept NaN and lone
surrogates, and recurse without a limit; the hooks and checks here refuse these.
"""

import json
from collections import Counter
from collections.abc import Callable
from itertools import accumulate
from typing import Final, NoReturn, TypeAlias

from quorumseal.errors import FormatError, quoted

JsonValue: TypeAlias = dict[str, "JsonValue"] | list["JsonValue"] | str | int | bool | None

DEFAULT_MAX_BYTES: Final = 1 << 20
MAX_DEPTH: Final = 32
MAX_VALUES: Final = 250_000  # an empty list takes 3 bytes, and twenty times that in memory
MAX_INTEGER: Final = 2**53 - 1  # a reader that uses doubles would see a larger one as another number

_WHITESPACE: Final = " \t\n\r"
_DEPTH_CHANGE: Callable[[int], int] = {ord("["): 1, ord("{"): 1, ord("]"): -1, ord("}"): -1}.__getitem__
_NOT_STRUCTURE: Final = bytes(byte for byte in range(256) if byte not in b"[]{},")
_TOO_MANY_VALUES: Final = f"the document has more than {MAX_VALUES} values"


def read_json(data: bytes, *, max_bytes: int = DEFAULT_MAX_BYTES) -> JsonValue:
    if len(data) > max_bytes:
        raise FormatError(f"the document has more than {max_bytes} bytes")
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
        what = error.msg.removesuffix(" at").removesuffix(" starting")  # the place is said before it
        raise FormatError(f"this is not JSON at line {error.lineno} column {error.colno}: {what}") from None
    if text[end:].strip(_WHITESPACE):
        raise FormatError(f"{quoted(text[end:])} follows the document")
    may_have_surrogate = "\\ud" in text or "\\uD" in text
    del text  # it may take four times the bytes of the document, and a check may take as much again
    if may_have_surrogate:
        _check_texts(value)
    return value  # type: ignore[no-any-return]  # raw_decode is typed Any; the hooks leave only JsonValue


def write_json(value: JsonValue) -> bytes:
    """Return canonical bytes that are read back as ``value``; otherwise raise a ``ValueError``."""
    try:
        data = canonical_json(value)
        same = read_json(data, max_bytes=len(data)) == value
    except (ValueError, TypeError, AttributeError, RecursionError, FormatError) as error:
        raise ValueError(f"strict JSON cannot carry this value: {error}") from error
    if not same:
        raise ValueError("strict JSON cannot carry this value: it would be read back as another")
    return data


def canonical_json(value: JsonValue) -> bytes:
    """Return the canonical bytes of a value that is known to be strict JSON."""
    return _ENCODER.encode(value).encode()


def _check_structure(data: bytes) -> None:
    """Refuse deep nesting and too many values before the parser spends time and memory on them."""
    opened = data.count(b"[") + data.count(b"{")
    if opened <= MAX_DEPTH and opened + data.count(b",") <= MAX_VALUES:
        return
    if b"\\" in data:
        data = data.replace(b"\\\\", b"").replace(b'\\"', b"")
    if data.count(b'"') > 4 * MAX_VALUES:  # a value has at most two texts: its own, and its name's
        raise FormatError(_TOO_MANY_VALUES)
    marks = b"".join(data.split(b'"')[::2]).translate(None, _NOT_STRUCTURE)
    brackets = marks.replace(b",", b"")
    if len(marks) - brackets.count(b"]") - brackets.count(b"}") > MAX_VALUES:
        raise FormatError(_TOO_MANY_VALUES)
    depth = max(accumulate(map(_DEPTH_CHANGE, brackets)), default=0)
    if depth > MAX_DEPTH:
        raise FormatError(f"the document has more than {MAX_DEPTH} levels of objects and lists")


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
            for item in value.values():
                _check_texts(item)


def _check_text(text: str) -> None:
    try:
        text.encode()
    except UnicodeEncodeError:
        raise FormatError(f"{quoted(text)} has half a surrogate pair") from None


def _read_object(pairs: list[tuple[str, JsonValue]]) -> dict[str, JsonValue]:
    fields = dict(pairs)
    if len(fields) != len(pairs):
        twice = next(key for key, count in Counter(key for key, _ in pairs).items() if count > 1)
        raise FormatError(f"an object has the field {quoted(twice)} twice")
    if not "".join(fields).isascii():  # RFC 8785 sorts others by UTF-16, which few languages do by themselves
        raise FormatError("an object has a field whose name is not ASCII")
    return fields


def _read_integer(digits: str) -> int:
    if digits == "-0":
        _refuse_number(digits)
    # The length first: Python takes long to convert a very long number.
    if len(digits) > len(str(-MAX_INTEGER)) or abs(int(digits)) > MAX_INTEGER:
        raise FormatError(f"{quoted(digits)} is beyond ±{MAX_INTEGER}")
    return int(digits)


def _refuse_number(number: str) -> NoReturn:
    raise FormatError(f"{quoted(number)} is not a plain integer")


_ENCODER: Final = json.JSONEncoder(ensure_ascii=False, sort_keys=True, separators=(",", ":"))
_DECODER: Final = json.JSONDecoder(
    object_pairs_hook=_read_object,
    parse_int=_read_integer,
    parse_float=_refuse_number,
    parse_constant=_refuse_number,
)
