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
from tests.differential.second_keys import ED25519_LINE, KEY_LINE, MLDSA_LINE, Line, SecondKey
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
    index = len(leaves) - 1
    origin = POLICY.log.origin
    proofs = []
    for later, cosigners in enumerate(meddle("cosigners", [cosigned])):
        tree = leaves + [bytes(32)] * later
        text = meddle("checkpoint", f"{origin}\n{len(tree)}\n{encode_base64(_root(tree))}\n".encode())
        note = text + b"\n" + _write(Line(origin, b"\x01", pen_of("log").bare, pen_of("log").sign(text)))
        for laptop, when in cosigners:
            seconds = meddle("seconds", int(datetime.fromisoformat(when).timestamp()) % 2**64)
            message = b"cosignature/v1\ntime %d\n%b" % (seconds, text)
            pen = pen_of(f"{laptop}/witness")
            name = witness_name(laptop)
            lines = [Line(name, ED25519_LINE, pen.bare, seconds.to_bytes(8) + pen.sign(message))]
            if pen.second is not None:
                lines += _second_lines(name, pen.second, seconds, tree, meddle)
                lines = meddle("hybrid-lines", lines)
            note += b"".join(map(_write, lines))
        inclusion = [_root(tree[start:end]).hex() for start, end in inclusion_path(index, len(tree))]
        checkpoint = meddle("note", note).decode(errors="replace")
        proofs.append(meddle("proof", {"index": index, "inclusion": inclusion, "checkpoint": checkpoint}))
    return proofs


def _second_lines(name: str, key: SecondKey, seconds: int, tree: list[bytes], meddle: Meddler) -> list[Line]:
    """Return a hybrid witness's ML-DSA lines, of which there is normally one, and its key line."""
    witness, origin = (bytes([len(text)]) + text.encode() for text in (name, POLICY.log.origin))
    subtree = bytes(8) + len(tree).to_bytes(8) + _root(tree)
    lines = []
    for stated in meddle("mldsa-seconds", [seconds]):
        time = (stated % 2**64).to_bytes(8)
        message = meddle("mldsa-message", b"subtree/v1\n\0" + witness + time + origin + subtree)
        lines.append(Line(name, MLDSA_LINE, key.raw, time + key.sign(message)))
    return [*lines, Line(name, KEY_LINE, key.raw, key.raw)]


def _write(line: Line) -> bytes:
    hint = sha256(line.name.encode() + b"\n" + line.kind + line.raw).digest()[:4]
    return f"\N{EM DASH} {line.name} {encode_base64(hint + line.content)}\n".encode()


def _root(leaves: list[bytes]) -> bytes:
    if len(leaves) == 1:
        return leaves[0]
    middle = 1 << (len(leaves) - 1).bit_length() - 1
    return node_hash(_root(leaves[:middle]), _root(leaves[middle:]))
