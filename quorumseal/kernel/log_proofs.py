# SPDX-License-Identifier: Apache-2.0
"""Verifies that witnesses saw a log entry (specification rule L).

The verification uses only inclusion proofs and cosigned checkpoints.
"""

from collections.abc import Iterable, Sequence, Set
from datetime import datetime
from typing import Annotated, Final, NamedTuple

from quorumseal.errors import QuorumsealError, require
from quorumseal.kernel.entries import Entry
from quorumseal.kernel.policy import LogConfig
from quorumseal.kernel.signers import Key, load_key
from quorumseal.proofs.log.cosignature import Cosigner, read_cosignatures
from quorumseal.proofs.log.merkle import leaf_hash, verify_inclusion
from quorumseal.proofs.log.signed_note import open_checkpoint
from quorumseal.proofs.signatures.keys import PublicKey, Scheme
from quorumseal.proofs.strict_json.objects import Bounds, Hash, JsonObject, Utf8

MAX_PROOFS: Final = 32
MAX_PATH_HASHES: Final = 64


class InclusionProof(JsonObject):
    """A Merkle proof that an entry is in the log, with the signed checkpoint and any cosignatures on it."""

    index: int
    inclusion: Annotated[tuple[Hash, ...], Bounds(0, MAX_PATH_HASHES)]
    checkpoint: Utf8


Proofs = Annotated[tuple[InclusionProof, ...], Bounds(1, MAX_PROOFS)]
"""An entry can have several proofs, because witnesses sync at different times and cosign different trees."""


class WitnessedTimes(NamedTuple):
    """The times by which the threshold of witnesses had cosigned an entry."""

    at: datetime
    """The entry existed by this time, provided that at least one of the counted witnesses is honest."""
    post_quantum_at: datetime | None
    """The same time if only hybrid witnesses count, or None if too few of them cosigned (rule V8)."""


def check_witnessed(
    entry: Entry, proofs: Sequence[InclusionProof], log: LogConfig, void: Set[str] = frozenset()
) -> WitnessedTimes:
    """Verify that enough witnesses cosigned an entry, and return the time by which they had done so.

    Args:
        entry: The entry to check.
        proofs: Inclusion proofs for the entry, all of which must be valid.
        log: The log's key, witnesses, and threshold, according to the entry's policy.
        void: The IDs of revoked keys, whose cosignatures are ignored.

    Raises:
        QuorumsealError: ``log.proof`` for an invalid proof, or ``log.witnesses`` for too few cosignatures.
            The code is ``format.unknown`` instead if a later version might accept the proofs (rule U).
    """
    log_key = load_note_key(log.key)
    if log_key is None:
        raise QuorumsealError("format.unknown" if log.key.is_unknown else "log.proof")

    witnesses = [witness for witness in log.witnesses if witness.key.id not in void]
    cosigners = [Cosigner(witness.name, key) for witness in witnesses if (key := load_note_key(witness.key))]

    leaf = leaf_hash(entry.data)
    earliest: dict[Cosigner, datetime] = {}
    for proof in proofs:
        checkpoint = open_checkpoint(proof.checkpoint, log.origin, [log_key])
        verify_inclusion(leaf, proof.index, checkpoint.size, proof.inclusion, checkpoint.root)
        for cosignature in read_cosignatures(proof.checkpoint, cosigners):
            earliest_so_far = earliest.get(cosignature.cosigner, cosignature.at)
            earliest[cosignature.cosigner] = min(cosignature.at, earliest_so_far)

    at = _threshold_reached_at(entry, earliest.values(), log.threshold)
    if at is None:
        require(not any(witness.key.is_unknown for witness in witnesses), "format.unknown")
        raise QuorumsealError("log.witnesses", found=len(earliest), threshold=log.threshold)

    hybrid_times = [time for cosigner, time in earliest.items() if cosigner.key.is_hybrid]
    post_quantum_at = _threshold_reached_at(entry, hybrid_times, log.threshold)
    return WitnessedTimes(at, post_quantum_at)


def _threshold_reached_at(entry: Entry, times: Iterable[datetime], threshold: int) -> datetime | None:
    """Return when enough witnesses had cosigned, but no earlier than the entry, or None if too few did."""
    counted = sorted(times)[:threshold]
    if len(counted) != threshold:
        return None
    return max(entry.at, *counted)


def load_note_key(key: Key) -> PublicKey | None:
    """Return a key for verifying checkpoint signatures, or None unless it is a valid Ed25519 key."""
    return load_key(key) if key.scheme == Scheme.ED25519 else None
