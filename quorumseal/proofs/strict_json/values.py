# SPDX-License-Identifier: Apache-2.0
"""The one spelling of each instant, digest and name (docs/specification.md, Values).

None depends on a version of Unicode, so verifiers of any age and language agree.
"""

import hashlib
import re
from contextlib import suppress
from datetime import UTC, datetime
from typing import Final

from quorumseal.errors import FormatError, quoted
from quorumseal.frozen import instant_text as instant_text

_HASH: Final = re.compile(r"[0-9a-f]{64}")
_DIGEST: Final = re.compile(r"sha256:[0-9a-f]{64}")
_NAME: Final = re.compile(r"[a-z0-9](?:[a-z0-9._-]{0,62}[a-z0-9])?")
_ORIGIN: Final = re.compile(r"[A-Za-z0-9](?:[A-Za-z0-9._/:~-]{0,126}[A-Za-z0-9])?")
_VERSION: Final = re.compile(r"[A-Za-z0-9][A-Za-z0-9._+-]{0,63}")
_ADDRESS: Final = re.compile(r"[!-~]{1,2048}")
_INSTANT: Final = re.compile(r"2[0-9]{3}-[0-9]{2}-[0-9]{2}T[0-2][0-9]:[0-9]{2}:[0-9]{2}\.[0-9]{3}Z")
_NOT_IN_PATHS: Final = re.compile(r"[\x00-\x1f\x7f-\x9f\\]")
MAX_PATH_BYTES: Final = 512


def digest_of(data: bytes) -> str:
    return "sha256:" + hashlib.sha256(data).hexdigest()


def check_digest(text: str) -> str:
    return _check_pattern(_DIGEST, text, "a digest such as sha256:<64 hexadecimal digits>")


def read_hash(text: str) -> bytes:
    return bytes.fromhex(_check_pattern(_HASH, text, "64 lower-case hexadecimal digits"))


def check_name(text: str) -> str:
    """Return the name of a signer, role, check, product, scheme or organization, if it is valid."""
    return _check_pattern(_NAME, text, "a name of a-z 0-9 . _ - (1 to 64, letters or digits at both ends)")


def check_log_origin(text: str) -> str:
    """Return a log's origin, which is also its key's name (C2SP signed-note), if it is valid."""
    return _check_pattern(
        _ORIGIN, text, "an origin of A-Z a-z 0-9 . _ / : ~ - (1 to 128, a URL without scheme)"
    )


def check_version(text: str) -> str:
    return _check_pattern(_VERSION, text, "a version of A-Z a-z 0-9 . _ + - (1 to 64)")


def check_address(text: str) -> str:
    return _check_pattern(_ADDRESS, text, "an address of 1 to 2,048 visible ASCII characters")


def check_artifact_name(text: str) -> str:
    """Return a path if it stays below its directory."""
    if (
        len(text.encode(errors="surrogatepass")) > MAX_PATH_BYTES
        or _NOT_IN_PATHS.search(text)
        or any(part in ("", ".", "..") for part in text.split("/"))
    ):
        raise FormatError(f"expected a relative path of at most {MAX_PATH_BYTES} bytes, got {quoted(text)}")
    return text


def read_instant(text: str) -> datetime:
    with suppress(ValueError):
        if _INSTANT.fullmatch(text) and instant_text(at := datetime.fromisoformat(text)) == text:
            return at
    raise FormatError(f"expected an instant such as 2026-11-20T14:07:00.000Z, got {quoted(text)}")


def truncate_to_milliseconds(at: datetime) -> datetime:
    """Return the instant as it is written: in UTC, without microseconds."""
    return at.astimezone(UTC).replace(microsecond=at.microsecond // 1000 * 1000)


def _check_pattern(pattern: re.Pattern[str], text: str, expected: str) -> str:
    if pattern.fullmatch(text) is None:
        raise FormatError(f"expected {expected}, got {quoted(text)}")
    return text
