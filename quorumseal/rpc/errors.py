# SPDX-License-Identifier: Apache-2.0
"""Converts errors to and from ``google.rpc.Status`` messages, as gRPC's richer error model defines them.

The status contains an ``ErrorInfo`` with the error's code and a few facts (named values), which the client
turns into sentences. The client discards the status message and all other free text, so a compromised
coordinator cannot display misleading instructions to a signer.

The ``google.rpc`` modules are imported only when an RPC fails, so that they do not slow down every command.
"""

import re
from contextlib import suppress
from datetime import datetime
from typing import Final

from google.protobuf.message import DecodeError

from quorumseal.errors import CoordinatorError, Fact, FormatError, QuorumsealError
from quorumseal.proofs.strict_json.values import format_timestamp, read_instant

ERROR_TRAILER: Final = "grpc-status-details-bin"
ERROR_DOMAIN: Final = "quorumseal.dev"
MAX_INFO_BYTES: Final = 3072
"""The size limit for an ``ErrorInfo``. gRPC may drop trailers that total more than 8 KiB."""
MAX_FACTS: Final = 8
MAX_TEXTS_PER_FACT: Final = 16

RETRYABLE_CODES: Final = frozenset(
    {
        "coordinator.busy",
        "coordinator.cannot_write",
        "coordinator.closing",
        "coordinator.read_only",
        "coordinator.standby",
        "coordinator.storage",
    }
)
"""The codes of temporary errors. A retry, or another of the coordinator's addresses, may succeed."""

HALTED_CODES: Final = frozenset({"coordinator.log_key", "log.restored", "log.rolled_back"})
"""Codes which mean that the coordinator did not process the request, and cannot until someone intervenes."""

_REASON: Final = re.compile(r"(BREAK_GLASS|[A-Z]{1,24})_([A-Z_]{1,32})")
"""Matches the two parts of an error code in the spelling of ``ErrorInfo``, such as ``REQUEST_EXPIRED``."""
_NUMBER: Final = re.compile(r"0|[1-9][0-9]{0,14}")
_FACT_NAME: Final = re.compile(r"[a-z_]{1,24}")
_WORD: Final = re.compile(r"[A-Za-z0-9][A-Za-z0-9._:/@+~-]{0,127}")
"""Matches a name, version, or digest. Spaces are excluded, so a fact cannot be a sentence or a command."""
_FAMILIES: Final = re.compile(
    r"attachment|block|break_glass|caller|ceremony|cosignature|decision|enrollment|invitation"
    r"|job|limit|message|proposal|request|service|statement|storage"
)
_CODES: Final = frozenset(
    {
        "bundle.missing",
        "coordinator.internal_error",
        "coordinator.not_set_up",
        "key.blocked",
        "key.taken",
        "key.unlisted",
        "policy.expired",
        "policy.unreadable",
        "release.unknown",
        "status.full",
        "status.missing",
        "status.too_large",
    }
)
"""Other codes that a coordinator may return. Only the client may report a revocation or a split view."""


def write_error(error: QuorumsealError, status_code: int, message: str) -> bytes:
    """Serialize an error as a ``google.rpc.Status``, with the facts that ``read_error`` would accept."""
    from google.rpc.error_details_pb2 import ErrorInfo
    from google.rpc.status_pb2 import Status

    info = ErrorInfo(reason=error.code.replace(".", "_").upper(), domain=ERROR_DOMAIN)
    for name, fact in list(error.facts.items())[:MAX_FACTS]:
        if (text := write_fact(fact)) is not None:
            info.metadata[name] = text
            if info.ByteSize() > MAX_INFO_BYTES:
                del info.metadata[name]

    status = Status(code=status_code, message=message)
    status.details.add().Pack(info)
    return status.SerializeToString()


def read_error(data: bytes) -> CoordinatorError:
    """Parse an untrusted ``google.rpc.Status``, keeping only facts that are single words, numbers, or times.

    If the code is malformed or is not allowed from a coordinator, the result is ``coordinator.refused``.
    """
    from google.rpc.error_details_pb2 import ErrorInfo
    from google.rpc.status_pb2 import Status

    info = ErrorInfo()
    with suppress(DecodeError):
        for detail in Status.FromString(data).details:
            if detail.Unpack(info):
                break

    reason = _REASON.fullmatch(info.reason)
    if info.domain != ERROR_DOMAIN or not reason:
        return CoordinatorError("coordinator.refused")
    code = ".".join(reason.groups()).lower()
    if not is_allowed_error_code(code):
        return CoordinatorError("coordinator.refused", said=code)

    names = [name for name in sorted(info.metadata) if _FACT_NAME.fullmatch(name)]
    facts = {}
    for name in names[:MAX_FACTS]:
        fact = _read_fact(name, info.metadata[name])
        if fact is not None:
            facts[name] = fact
    return CoordinatorError(code, **facts)


def is_allowed_error_code(code: str) -> bool:
    """Whether clients accept this error code from a coordinator."""
    is_in_family = _FAMILIES.fullmatch(code.partition(".")[0]) is not None
    return is_in_family or code in _CODES | RETRYABLE_CODES | HALTED_CODES


def write_fact(fact: Fact) -> str | None:
    """Return a fact as an ``ErrorInfo`` metadata value, or None if it is free text, which is not sent."""
    if isinstance(fact, tuple):
        words = [word for word in fact if _WORD.fullmatch(word)]
        return "".join(f"{word}," for word in words[:MAX_TEXTS_PER_FACT])

    text = format_timestamp(fact) if isinstance(fact, datetime) else str(fact)
    return text if _WORD.fullmatch(text) else None


def _read_fact(name: str, text: str) -> Fact | None:
    """Infer a fact's type, because ``ErrorInfo`` has only strings. Each list item ends in a comma."""
    if not text or "," in text:
        items = text.split(",")[:MAX_TEXTS_PER_FACT]
        return tuple(item for item in items if _WORD.fullmatch(item))
    if name in ("limit", "size") and _NUMBER.fullmatch(text):  # Other digits can be a name or a version.
        return int(text)
    with suppress(FormatError):
        return read_instant(text)
    return text if _WORD.fullmatch(text) else None
