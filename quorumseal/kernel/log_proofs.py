# SPDX-License-Identifier: Apache-2.0
"""Verifies that witnesses saw a log entry (specification rule L).

The verification uses only inclusion proofs and cosigned checkpoints.
"""

from collections.abc import Sequence, Set
from datetime import datetime
from typing import Annotated, Final, TypeAlias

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


Proofs: TypeAlias = Annotated[tuple[InclusionProof, ...], Bounds(1, MAX_PROOFS)]
"""An entry can have several proofs, because witnesses sync at different times and cosign different trees."""


def witnessed_at(
    entry: Entry, proofs: Sequence[InclusionProof], log: LogConfig, void: Set[str] = frozenset()
) -> datetime:
    """Verify that enough witnesses cosigned an entry, and return the time by which they had done so.

    The entry existed by the returned time, provided that at least one of the counted witnesses is honest.

    Args:
        entry: The entry to check.
        proofs: Inclusion proofs for the entry, all of which must be valid.
        log: The log's key, witnesses, and threshold, according to the entry's policy.
        void: The IDs of revoked keys, whose cosignatures are ignored.

    Raises:
        QuorumsealError: ``log.proof`` for an invalid proof, or ``log.witnesses`` for too few cosignatures.
    """
    log_key, leaf = load_note_key(log.key), leaf_hash(entry.data)
    if log_key is None:
        raise QuorumsealError("log.proof")
    keys = {
        witness.name: load_note_key(witness.key) for witness in log.witnesses if witness.key.id not in void
    }
    cosigners = [Cosigner(name, key) for name, key in keys.items() if key is not None]

    earliest: dict[str, datetime] = {}
    for proof in proofs:
        checkpoint = open_checkpoint(proof.checkpoint, log.origin, [log_key])
        verify_inclusion(leaf, proof.index, checkpoint.size, proof.inclusion, checkpoint.root)
        for cosignature in read_cosignatures(proof.checkpoint, cosigners):
            earliest[cosignature.cosigner.name] = min(
                cosignature.at, earliest.get(cosignature.cosigner.name, cosignature.at)
            )

    require(len(earliest) >= log.threshold, "log.witnesses", found=len(earliest), threshold=log.threshold)
    return max(entry.at, sorted(earliest.values())[log.threshold - 1])


def load_note_key(key: Key) -> PublicKey | None:
    """Return a key for verifying checkpoint signatures, or None unless it is a valid Ed25519 key."""
    return load_key(key) if key.scheme == Scheme.ED25519 else None
