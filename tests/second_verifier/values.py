# SPDX-License-Identifier: Apache-2.0
"""Values, each in its one spelling (docs/spec/encodings.md, Values)."""

import base64
import binascii
import hashlib
import re
import unicodedata
from datetime import UTC, datetime, timedelta
from typing import Any

from tests.second_verifier.refusals import Refusal, require

_NAME = re.compile(r"[a-z0-9]([a-z0-9._-]{0,62}[a-z0-9])?")
_VERSION = re.compile(r"[A-Za-z0-9][A-Za-z0-9._+-]{0,63}")
_ORIGIN = re.compile(r"[A-Za-z0-9]([A-Za-z0-9._/:~-]{0,126}[A-Za-z0-9])?")
_CEREMONY = re.compile(r"[0-9a-f]{8}-[0-9a-f]{4}-7[0-9a-f]{3}-[89ab][0-9a-f]{3}-[0-9a-f]{12}")
_FINGERPRINT = re.compile(r"SHA256:[A-Za-z0-9+/]{42}[AEIMQUYcgkosw048]")
_DIGEST = re.compile(r"sha256:[0-9a-f]{64}")
_HEX = re.compile(r"[0-9a-f]{64}")
_INSTANT = re.compile(r"(\d{4})-(\d\d)-(\d\d)T(\d\d):(\d\d):(\d\d)\.(\d{3})Z", re.ASCII)
_DEVICE = re.compile(r"(con|prn|aux|nul|(com|lpt)[0-9\u00b9\u00b2\u00b3]) *(\..*)?", re.IGNORECASE)
_HIDDEN = {"Cc", "Cf", "Cn", "Co", "Cs", "Zl", "Zp", "Zs"}
_BLANK = [
    (0x34F, 0x34F),
    (0x115F, 0x1160),
    (0x17B4, 0x17B5),
    (0x180B, 0x180F),
    (0x2800, 0x2800),
    (0x3164, 0x3164),
    (0xFE00, 0xFE0F),
    (0xFFA0, 0xFFA0),
    (0x13441, 0x13442),
    (0x16FE4, 0x16FE4),
    (0x1D159, 0x1D159),
    (0xE0100, 0xE01EF),
]


def _written(pattern: re.Pattern[str], value: Any) -> str:
    require(isinstance(value, str), "json.invalid_field", f"{value!r:.60}")
    require(pattern.fullmatch(value) is not None, "value.format", f"{value!r:.80}")
    return str(value)


def name(value: Any) -> str:
    return _written(_NAME, value)


def version(value: Any) -> str:
    return _written(_VERSION, value)


def origin(value: Any) -> str:
    return _written(_ORIGIN, value)


def ceremony(value: Any) -> str:
    return _written(_CEREMONY, value)


def digest(value: Any) -> str:
    return _written(_DIGEST, value)


def fingerprint(value: Any) -> str:
    return _written(_FINGERPRINT, value)


def hexadecimal(value: Any) -> str:
    """Read a digest without its prefix, as in-toto and proofs write it."""
    return _written(_HEX, value)


def instant(value: Any) -> int:
    """Return milliseconds since 1970."""
    parts = _INSTANT.fullmatch(_written(_INSTANT, value))
    assert parts is not None
    *whole, milliseconds = map(int, parts.groups())
    try:
        at = datetime(*whole, tzinfo=UTC)  # type: ignore[misc, arg-type]
    except ValueError as bad:
        raise Refusal("value.format", str(value)) from bad
    return (at - datetime(1970, 1, 1, tzinfo=UTC)) // _SECOND * 1000 + milliseconds


_SECOND = timedelta(seconds=1)


def _is_shown(text: str) -> bool:
    return all(
        c == " "
        or (unicodedata.category(c) not in _HIDDEN and not any(low <= ord(c) <= high for low, high in _BLANK))
        for c in text
    )


def line(value: Any, longest: int = 256) -> str:
    """Read a line of visible text."""
    require(isinstance(value, str), "json.invalid_field", f"{value!r:.60}")
    require(
        _is_shown(value) and 1 <= len(value) <= longest and value == value.strip(" "),
        "value.format",
        f"{value!r:.80}",
    )
    require(unicodedata.is_normalized("NFC", value), "value.format")
    return str(value)


def artifact(value: Any) -> str:
    """Read an artifact's name, a path that is the same file on every system."""
    require(isinstance(value, str), "json.invalid_field", f"{value!r:.60}")
    require(_is_shown(value) and unicodedata.is_normalized("NFC", value), "value.format", f"{value!r:.80}")
    good = len(value.encode()) <= 512 and all(
        1 <= len(part.encode()) <= 255
        and re.fullmatch(r"[A-Za-z0-9 !()+,.=@^_~\x80-\U0010ffff-]+", part)
        and part[0] not in " .-"
        and part[-1] not in " ."
        and "  " not in part
        and not _DEVICE.fullmatch(part)
        for part in value.split("/")
    )
    require(good, "value.format", f"{value!r:.80}")
    return str(value)


def same_file(name: str) -> str:
    """Return a key that is equal for names that differ only in case."""
    return unicodedata.normalize("NFC", name.casefold())


def address(value: Any) -> str:
    return line(value, longest=2048)


def base64_bytes(value: Any, code: str = "envelope.base64") -> bytes:
    """Read canonical base64 with padding."""
    require(isinstance(value, str), "json.invalid_field", f"{value!r:.60}")
    try:
        found = base64.b64decode(value.encode("ascii"), validate=True)
    except (binascii.Error, UnicodeEncodeError, ValueError) as bad:
        raise Refusal(code) from bad
    require(base64.b64encode(found).decode() == value, code)
    return found


def sha256(data: bytes) -> str:
    return "sha256:" + hashlib.sha256(data).hexdigest()
