# SPDX-License-Identifier: Apache-2.0
"""The one spelling of each instant, digest, name and text (docs/spec/encodings.md, Values)."""

import hashlib
import re
import unicodedata
from base64 import b64decode, b64encode
from contextlib import suppress
from datetime import UTC, date, datetime, time, timedelta
from string import punctuation

from quorumseal.refusal import ValueFormatError
from quorumseal.terminal.foreign_text import is_invisible, quoted
from quorumseal.terminal.times import parse_duration
from quorumseal.value import instant_text as instant_text

EMPTY_DIGEST = "sha256:" + hashlib.sha256(b"").hexdigest()

_DIGEST = re.compile(r"sha256:[0-9a-f]{64}")
_KEY_ID = re.compile(r"SHA256:[A-Za-z0-9+/]{42}[AEIMQUYcgkosw048]")
"""32 bytes in base64 without padding: the last digit's two spare bits are zero."""
_NOTE_SIGNATURE = re.compile(r"[A-Za-z0-9+/]{90}[AEIMQUYcgkosw048]=")
"""68 bytes in base64: the last digit's two spare bits are zero."""
_NAME = re.compile(r"[a-z0-9](?:[a-z0-9._-]{0,62}[a-z0-9])?")
_ORIGIN = re.compile(r"[A-Za-z0-9](?:[A-Za-z0-9._/:~-]{0,126}[A-Za-z0-9])?")
_VERSION = re.compile(r"[A-Za-z0-9][A-Za-z0-9._+-]{0,63}")
_CEREMONY_ID = re.compile(r"[0-9a-f]{8}-[0-9a-f]{4}-7[0-9a-f]{3}-[89ab][0-9a-f]{3}-[0-9a-f]{12}")
_WINDOWS_DEVICE = re.compile(r"(?:con|prn|aux|nul|(?:com|lpt)[0-9¹²³]) *(?:\..*)?")
_FORBIDDEN_IN_FILE_NAMES = frozenset(punctuation) - frozenset("!()+,-.=@^_~")
"""Windows forbids some of the others.  By the rest, a shell or rpmsign reads a name as code."""
_INSTANT_CHARS = len("2026-11-20T14:07:00.000Z")
_MAX_PATH_BYTES = 512
MAX_FILE_NAME_BYTES = 255
"""The limit of the usual file systems, for one folder or file."""
_MAX_LINE_CHARS = 256
_MAX_ADDRESS_CHARS = 2048
"""Percent-encoding takes three characters for a byte."""


def digest_of(data: bytes) -> str:
    return "sha256:" + hashlib.sha256(data).hexdigest()


def digest_from_hex(text: str) -> str:
    return check_digest("sha256:" + text)


def check_digest(text: str) -> str:
    return _check_pattern(_DIGEST, text, "a digest such as sha256:<64 hexadecimal digits>")


def key_id_of(summed: bytes) -> str:
    """Return OpenSSH's fingerprint of a key from the SHA-256 of its SSH encoding."""
    return "SHA256:" + b64encode(summed).decode().rstrip("=")


def check_key_id(text: str) -> str:
    return _check_pattern(_KEY_ID, text, "a key's fingerprint as ssh-add -l shows it, SHA256:…")


def digest_of_key_id(fingerprint: str) -> str:
    return "sha256:" + b64decode(fingerprint.removeprefix("SHA256:") + "=").hex()


def check_note_signature(text: str) -> str:
    return _check_pattern(
        _NOTE_SIGNATURE, text, "a key id and a signature as on the line of a note (68 bytes in base64)"
    )


def check_name(text: str) -> str:
    """Return the name of a signer, role, rule, product or organisation, if it is valid."""
    return _check_pattern(_NAME, text, "a name of a-z 0-9 . _ - (1 to 64, letters or digits at both ends)")


def check_log_origin(text: str) -> str:
    """Return a log's origin, which is also its key's name (C2SP signed-note), if it is valid."""
    return _check_pattern(
        _ORIGIN, text, "an origin of A-Z a-z 0-9 . _ / : ~ - (1 to 128, a URL without scheme)"
    )


def check_version(text: str) -> str:
    return _check_pattern(_VERSION, text, "a version of A-Z a-z 0-9 . _ + - (1 to 64)")


def check_ceremony_id(text: str) -> str:
    return _check_pattern(_CEREMONY_ID, text, "a ceremony id (a lower-case UUIDv7)")


def check_artifact_name(text: str) -> str:
    """Return a relative path if every system takes it for the same file, and screens show all of it."""
    too_long = len(text.encode(errors="surrogatepass")) > _MAX_PATH_BYTES
    why = f"with its folders it has more than {_MAX_PATH_BYTES} bytes" if too_long else ""
    if why := why or next(filter(None, map(_file_name_fault, text.split("/"))), ""):
        raise ValueFormatError(
            "value.format",
            f"{quoted(text)} cannot be the name of an artifact: {why}",
            hint="rename the artifact, or list it under a plain name",
        )
    return text


def _file_name_fault(name: str) -> str:
    """Return what is wrong with one part of a path; empty if nothing is."""
    if not name:
        return "a part of its path is empty"
    if bad := next((each for each in name if each in _FORBIDDEN_IN_FILE_NAMES), ""):
        return f"not every system takes {bad} in a name"
    if bad := next(filter(is_invisible, name), ""):
        return f"screens show nothing where it has U+{ord(bad):04X}"
    if unicodedata.normalize("NFC", name) != name:
        return "its accents are not written in the usual way (NFC)"
    if name[0] in " .-" or name[-1] in " ." or "  " in name:
        return (
            "it begins with a space, a dot or a dash, ends with a space or a dot, or has two spaces in a row"
        )
    if len(name.encode()) > MAX_FILE_NAME_BYTES:
        return f"a part of it has more than {MAX_FILE_NAME_BYTES} bytes"
    return "Windows has a device of that name" if _WINDOWS_DEVICE.fullmatch(name.lower()) else ""


def case_folded_name(name: str) -> str:
    """Return a key that is equal for names of one file on systems that ignore case."""
    return unicodedata.normalize("NFC", name.casefold())


def check_address(text: str) -> str:
    return check_printable(text, max_chars=_MAX_ADDRESS_CHARS)


def check_printable(text: str, *, max_chars: int = _MAX_LINE_CHARS) -> str:
    """Return a line of text if a screen shows all of it: in NFC, without invisible characters."""
    if (
        not 1 <= len(text) <= max_chars
        or text != text.strip()
        or unicodedata.normalize("NFC", text) != text
        or any(is_invisible(character) for character in text)
    ):
        raise ValueFormatError(
            "value.format",
            f"{quoted(text)} is not one line of 1 to {max_chars} visible characters",
            hint="remove invisible characters and unusual spaces",
        )
    return text


def read_instant(text: str) -> datetime:
    try:
        if len(text) == _INSTANT_CHARS and not text.startswith("0"):
            at = datetime.fromisoformat(text)
            if instant_text(at) == text:
                return at
    except (ValueError, OverflowError):  # OverflowError: an offset that leads out of the calendar
        pass
    raise ValueFormatError(
        "value.format", f"expected an instant such as 2026-11-20T14:07:00.000Z, got {quoted(text)}"
    )


def cut_to_milliseconds(at: datetime) -> datetime:
    """Return the instant as it is written: in UTC, without microseconds."""
    return at.astimezone(UTC).replace(microsecond=at.microsecond // 1000 * 1000)


def read_date(text: str) -> date:
    with suppress(ValueError):
        found = date.fromisoformat(text)
        if found.isoformat() == text:
            return found
    raise ValueFormatError("value.format", f"expected a date such as 2026-12-25, got {quoted(text)}")


def read_time_of_day(text: str) -> time:
    with suppress(ValueError):
        found = time.fromisoformat(text)
        if f"{found:%H:%M}" == text:
            return found
    raise ValueFormatError("value.format", f"expected a time of day such as 09:00, got {quoted(text)}")


def read_duration(text: str) -> timedelta:
    """Read ``90s``, ``15m``, ``72h``, ``3d``, ``2w`` or ``1d12h``."""
    try:
        return parse_duration(text)
    except ValueError as error:
        raise ValueFormatError("value.format", str(error)) from None


def _check_pattern(pattern: re.Pattern[str], text: str, expected: str) -> str:
    if pattern.fullmatch(text) is None:
        raise ValueFormatError("value.format", f"expected {expected}, got {quoted(text)}")
    return text
