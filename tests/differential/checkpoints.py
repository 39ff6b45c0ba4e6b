# SPDX-License-Identifier: Apache-2.0
"""Builds inclusion proofs, checkpoints, and cosignatures, which can be mutated before they are signed."""

from collections.abc import Callable
from datetime import datetime
from hashlib import sha256

from quorumseal.proofs.log.merkle import inclusion_path, node_hash
from quorumseal.proofs.signatures.encodings import encode_base64
from tests.differential.json_mutations import Json, Meddler
from tests.differential.keys import MalformedSigner
from tests.differential.scenarios import POLICY
from tests.harness.documents import witness_name


def prove_last(
    leaves: list[bytes],
    cosigned: list[tuple[str, str]],
    meddle: Meddler,
    pen_of: Callable[[str], MalformedSigner],
) -> list[Json]:
    """Return inclusion proofs for the last leaf, each for a larger tree than the previous proof.

    ``cosigned`` lists each witness's label and the time of its cosignature.
    """
    index, origin, proofs = len(leaves) - 1, POLICY.log.origin, []
    for later, cosigners in enumerate(meddle("cosigners", [cosigned])):
        tree = leaves + [bytes(32)] * later
        text = meddle("checkpoint", f"{origin}\n{len(tree)}\n{encode_base64(_root(tree))}\n".encode())
        note = text + b"\n" + _line(origin, pen_of("log"), b"\x01", b"", text)
        for laptop, when in cosigners:
            seconds = meddle("seconds", int(datetime.fromisoformat(when).timestamp()) % 2**64)
            message, pen = b"cosignature/v1\ntime %d\n%b" % (seconds, text), pen_of(f"{laptop}/witness")
            note += _line(witness_name(laptop), pen, b"\x04", seconds.to_bytes(8), message)
        inclusion = [_root(tree[start:end]).hex() for start, end in inclusion_path(index, len(tree))]
        checkpoint = meddle("note", note).decode(errors="replace")
        proofs.append(meddle("proof", {"index": index, "inclusion": inclusion, "checkpoint": checkpoint}))
    return proofs


def _line(name: str, pen: MalformedSigner, kind: bytes, time: bytes, message: bytes) -> bytes:
    hint = sha256(name.encode() + b"\n" + kind + pen.bare).digest()[:4]
    return f"\N{EM DASH} {name} {encode_base64(hint + time + pen.sign(message))}\n".encode()


def _root(leaves: list[bytes]) -> bytes:
    if len(leaves) == 1:
        return leaves[0]
    middle = 1 << (len(leaves) - 1).bit_length() - 1
    return node_hash(_root(leaves[:middle]), _root(leaves[middle:]))
