# SPDX-License-Identifier: Apache-2.0
"""Estimates the sizes of status files and bundles, so that neither outgrows what a verifier can read.

A verifier reads at most 8 MiB, and the status file lists every outcome of the log. If that file became
unreadable, consumers could not learn of any revocation. The coordinator therefore stops accepting releases
long before the limit, then holds, and finally revocations, so that a flood of releases cannot use up the room
that a later revocation needs. The way out is a new log that retires old releases.

The estimates are upper bounds. They assume that every future signature is hybrid, and that every inclusion
proof has the maximum length. They leave out the status file's ``recent`` ceremonies, which get only the space
that remains. ``LogState`` keeps the two running totals, so a check never reads the list of outcomes.
"""

from collections.abc import Iterable
from typing import Final

from quorumseal.kernel.documents import MAX_DOCUMENT_BYTES
from quorumseal.kernel.entries import FIRST_HEAD, Outcome, Revocation
from quorumseal.kernel.policy import Action, Policy, Root
from quorumseal.kernel.statements import Request
from quorumseal.proofs.signatures.dsse import Envelope
from quorumseal.proofs.strict_json.parser_and_writer import MAX_VALUES, canonical_json

MIB: Final = 1 << 20
STATUS_WARNING_BYTES: Final = 5 * MIB // 2
MAX_STATUS_BYTES: Final = {
    Action.RELEASE: 5 * MIB,
    Action.BREAK_GLASS: 5 * MIB,
    Action.HOLD: 11 * MIB // 2,
    Action.REVOKE: 7 * MIB,
}
"""For each action, the size beyond which a request may not enlarge the status file."""
MAX_REVOCATION_BYTES_PER_POLICY: Final = MIB
"""Revocations cannot be retired, so without this quota, stolen keys could fill the status file for good."""
MAX_STATUS_BYTES_FOR_POLICY: Final = 15 * MIB // 2
MAX_RENEWAL_BYTES: Final = 1024
"""The growth that is allowed at any size, because even a renewal adds a digest to the policy's history."""

MAX_COSIGNATURE_BYTES: Final = 8192
MAX_SIGNATURE_BYTES: Final = 6600
"""One signature in JSON: the key ID, the longest classical signature, and an ML-DSA key and signature."""
MAX_WRAPPER_BYTES: Final = 1024
"""The JSON around a payload and its signatures in a log entry or file, or a whole commit or status entry."""
_MAX_PROOF_BYTES: Final = MAX_COSIGNATURE_BYTES + 4608  # The inclusion proof has up to 64 hashes.
_BYTES_PER_VALUE: Final = MAX_DOCUMENT_BYTES // MAX_VALUES + 1


def base64_bytes(size: int) -> int:
    """Return the length of ``size`` bytes in base64, without padding."""
    return (4 * size + 2) // 3


def payload_bytes(data: bytes) -> int:
    """Return how much of the status file's size is used by a piece of JSON in its payload.

    A verifier also limits the number of commas and brackets. JSON that has many of them is counted as larger
    than it is, so that a status file within the limit on bytes is within that limit too.
    """
    values = data.count(b",") + data.count(b"[") + data.count(b"{") + 1
    return max(base64_bytes(len(data) + 1), _BYTES_PER_VALUE * values)


def outcome_bytes(outcomes: Iterable[Outcome]) -> int:
    """Return how much the given outcomes add to the status file."""
    return sum(
        payload_bytes(canonical_json(outcome.to_json())) if outcome.revocation else RELEASE_BYTES
        for outcome in outcomes
    )


RELEASE_BYTES: Final = payload_bytes(canonical_json(Outcome(commit=FIRST_HEAD).to_json()))


def request_bytes(request: Request) -> int:
    """Return how much committing a request adds to the status file."""
    if request.action.releases:
        return RELEASE_BYTES

    revocation = Revocation(
        product=request.product,
        version=request.version,
        artifacts=frozenset(subject.digest.sha256 for subject in request.artifacts),
        until=request.expires if request.action is Action.HOLD else None,  # All times have the same length.
    )
    return outcome_bytes([Outcome(commit=FIRST_HEAD, revocation=revocation)])


def signed_bytes(payload: bytes, root: Root) -> int:
    """Return the size of a policy's or root's envelope if all members of ``root`` sign it."""
    return base64_bytes(len(payload)) + len(root.signers) * MAX_SIGNATURE_BYTES + MAX_WRAPPER_BYTES


def policy_bytes(roots: Iterable[Envelope], root: Root, payload: bytes, policy: Policy) -> int:
    """Return the size of a bundle without its ceremony, or of a status file without its outcomes.

    Args:
        roots: The signed roots that are already in the log.
        root: The root whose members sign the policy. The result does not depend on which of them do.
        payload: The policy's payload.
        policy: The policy in that payload.
    """
    chain = sum(len(canonical_json(envelope.to_json())) + 1 for envelope in roots)
    proofs = base64_bytes(policy.log.threshold * _MAX_PROOF_BYTES)
    return chain + signed_bytes(payload, root) + proofs + MAX_SIGNATURE_BYTES + 2 * MAX_WRAPPER_BYTES
