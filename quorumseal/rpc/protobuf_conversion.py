# SPDX-License-Identifier: Apache-2.0
"""Converts values to and from protobuf messages, which both the client and the coordinator distrust."""

from collections.abc import Sequence
from datetime import timedelta
from typing import Any, Final

from quorumseal.errors import FormatError
from quorumseal.proofs.signatures.dsse import MAX_SIGNATURES, Envelope, Signature
from quorumseal.proofs.strict_json.values import check_digest
from quorumseal.rpc.v1 import coordinator_pb2 as wire

SERVICE: Final = "quorumseal_api.v1.CoordinatorService"
MAX_WAIT_SECONDS: Final = 60
MAX_DIGESTS_PER_CALL: Final = 64


def write_envelope(envelope: Envelope) -> wire.Envelope:
    signatures = [
        wire.Envelope.Signature(keyid=signature.keyid, sig=signature.sig, mldsa44=signature.mldsa44 or b"")
        for signature in envelope.signatures
    ]
    return wire.Envelope(payload=envelope.payload, signatures=signatures)


def read_envelope(message: wire.Envelope) -> Envelope:
    """Convert a protobuf message to a DSSE envelope, checking its structure but not its signatures."""
    signatures = at_most(MAX_SIGNATURES, message.signatures)
    if not signatures:
        raise FormatError("an envelope has no signature")
    envelope = Envelope(payload=message.payload, signatures=tuple(map(_read_signature, signatures)))
    envelope.check()
    return envelope


def _read_signature(message: wire.Envelope.Signature) -> Signature:
    signature = Signature(keyid=check_digest(message.keyid), sig=message.sig, mldsa44=message.mldsa44 or None)
    signature.check()
    return signature


def write_duration(seconds: float) -> Any:
    """Return a value for a ``Duration`` field. A timedelta works, but the type stubs do not allow it."""
    return timedelta(seconds=seconds)


def at_most[T](count: int, items: Sequence[T]) -> tuple[T, ...]:
    """Return the items as a tuple, or raise ``FormatError`` if there are more than ``count``.

    Call this before processing a repeated field, because one message can contain millions of empty items.
    """
    if len(items) > count:
        raise FormatError(f"expected a list of at most {count} items, got {len(items)}")
    return tuple(items)
