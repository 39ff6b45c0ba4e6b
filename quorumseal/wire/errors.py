# SPDX-License-Identifier: Apache-2.0
"""Serializes the errors that the coordinator returns to its callers.

An error is sent as a code and a few facts (named values), which the client turns into sentences. Because no
free text is accepted, a compromised coordinator cannot display misleading instructions to a signer.
"""

import re
from datetime import datetime
from typing import Final

from google.protobuf.message import DecodeError

from quorumseal.errors import CoordinatorError, Fact, FormatError, QuorumsealError
from quorumseal.proofs.strict_json.parser_and_writer import MAX_INTEGER
from quorumseal.proofs.strict_json.values import format_timestamp, read_instant
from quorumseal.wire.v1 import coordinator_pb2 as wire

ERROR_TRAILER: Final = "quorumseal-refusal-bin"
MAX_ERROR_BYTES: Final = 4096
"""gRPC drops trailers that are twice this size."""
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

HALTED_CODES: Final = frozenset({"coordinator.log_key", "log.restored", "log.rewound"})
"""Codes which mean that the coordinator did not process the request, and cannot until someone intervenes."""

_CODE: Final = re.compile(r"[a-z_]{1,24}\.[a-z_]{1,32}")
_FACT_NAME: Final = re.compile(r"[a-z_]{1,24}")
_WORD: Final = re.compile(r"[A-Za-z0-9][A-Za-z0-9._:/@+~-]{0,127}")
"""Matches a name, version, or digest. Spaces are excluded, so a fact cannot be a sentence or a command."""
_FAMILIES: Final = re.compile(
    r"add_on|attachment|block|break_glass|caller|ceremony|cosignature|decision|enrollment|extension|hold"
    r"|invitation|job|limit|message|proposal|reminder|report|request|statement|storage"
)
_CODES: Final = frozenset(
    {
        "bundle.missing",
        "coordinator.defect",
        "coordinator.not_founded",
        "key.blocked",
        "key.taken",
        "key.unlisted",
        "policy.expired",
        "policy.unreadable",
        "release.unknown",
        "status.missing",
        "status.too_large",
    }
)
"""Other codes that a coordinator may return. Only the client may report a revocation or a split view."""


def write_error(error: QuorumsealError) -> bytes:
    """Serialize an error's code, and those of its facts that ``read_error`` would accept."""
    message = wire.Refusal(code=error.code)
    for name, fact in list(error.facts.items())[:MAX_FACTS]:
        written = _write_fact(fact)
        if _read_fact(written) is not None:
            message.facts[name].CopyFrom(written)
            if message.ByteSize() > MAX_ERROR_BYTES:
                del message.facts[name]
    return message.SerializeToString()


def read_error(data: bytes) -> CoordinatorError:
    """Parse the coordinator's untrusted error, keeping only facts that are single words, numbers, or times.

    If the code is malformed or is not allowed from a coordinator, the result is ``coordinator.refused``.
    """
    try:
        message = wire.Refusal.FromString(data)
    except DecodeError:
        message = wire.Refusal()
    if not _CODE.fullmatch(message.code):
        return CoordinatorError("coordinator.refused")
    if not is_allowed_error_code(message.code):
        return CoordinatorError("coordinator.refused", said=message.code)
    names = [name for name in sorted(message.facts) if _FACT_NAME.fullmatch(name)][:MAX_FACTS]
    facts = {name: fact for name in names if (fact := _read_fact(message.facts[name])) is not None}
    return CoordinatorError(message.code, **facts)


def is_allowed_error_code(code: str) -> bool:
    """Whether clients accept this error code from a coordinator."""
    return code in _CODES | RETRYABLE_CODES | HALTED_CODES or bool(
        _FAMILIES.fullmatch(code.partition(".")[0])
    )


def _write_fact(fact: Fact) -> wire.Fact:
    match fact:
        case str():
            return wire.Fact(text=fact) if fact.isascii() else wire.Fact()
        case int():
            return wire.Fact(number=fact) if abs(fact) <= MAX_INTEGER else wire.Fact()
        case datetime():
            return wire.Fact(instant=format_timestamp(fact))
    return wire.Fact(texts=wire.Fact.Texts(texts=[*filter(str.isascii, fact)][:MAX_TEXTS_PER_FACT]))


def _read_fact(message: wire.Fact) -> Fact | None:
    match message.WhichOneof("kind"):
        case "text" if _WORD.fullmatch(message.text):
            return message.text
        case "number" if 0 <= message.number <= MAX_INTEGER:
            return message.number
        case "texts":
            return tuple(filter(_WORD.fullmatch, message.texts.texts[:MAX_TEXTS_PER_FACT]))
        case "instant":
            try:
                return read_instant(message.instant)
            except FormatError:
                return None
    return None
