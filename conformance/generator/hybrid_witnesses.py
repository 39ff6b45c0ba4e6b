# SPDX-License-Identifier: Apache-2.0
"""Conformance cases for the three lines of a hybrid witness. The lines are built from the specification."""

import hashlib
from typing import Final

from conformance.generator.edits import Edit, alter, flip_last_bit, put, unchanged
from conformance.generator.organization import initial_policy
from conformance.generator.scene import BUNDLE, CLASSICAL, WEEK, Scene, Table, under
from quorumseal.frozen import replace
from quorumseal.proofs.log.signed_note import Checkpoint
from quorumseal.proofs.signatures.encodings import encode_base64
from tests.harness.documents import START, log, witness_name
from tests.harness.keys import second_secret, secret

ALICE = "alice/hybrid"
MALLORY = "mallory/hybrid"
NAME: Final = witness_name(ALICE)
KEY_KIND: Final = b"\xffquorumseal.dev/key"
SECONDS: Final = int(START.timestamp())
TOO_LATE: Final = int((START + WEEK).timestamp())
COMMITTED: Final = under(initial_policy(log=log(f"{ALICE} carol"))).ask().approve("alice carol").commit("")
"""One witness must cosign. Alice's key is hybrid, and carol's key is classical."""
CHECKPOINT: Final = COMMITTED.log.checkpoint
OTHER_TREE: Final = replace(CHECKPOINT, root=bytes(32))


def _line(name: str, kind: bytes, public: bytes, rest: bytes) -> str:
    hint = hashlib.sha256(name.encode() + b"\n" + kind + public).digest()[:4]
    return f"— {name} {encode_base64(hint + rest)}\n"


def _raw(laptop: str) -> bytes:
    return second_secret(f"{laptop}/witness").raw


def _ed25519_message(at: int) -> bytes:
    return f"cosignature/v1\ntime {at}\n{CHECKPOINT.text}".encode()


def _ed25519(by: str = ALICE, *, at: int = SECONDS, edit: Edit = unchanged) -> str:
    private = secret(f"{by}/witness")
    made = private.sign(_ed25519_message(at))
    return _line(witness_name(by), b"\x04", private.public.raw, edit(at.to_bytes(8) + made))


def _message(name: str = NAME, at: int = SECONDS, tree: Checkpoint = CHECKPOINT, start: int = 0) -> bytes:
    witness, origin = (bytes([len(text)]) + text.encode() for text in (name, tree.origin))
    subtree = start.to_bytes(8) + tree.size.to_bytes(8) + tree.root
    return b"subtree/v1\n\0" + witness + at.to_bytes(8) + origin + subtree


def _mldsa(
    by: str = ALICE, *, name: str = NAME, at: int = SECONDS, message: bytes = b"", edit: Edit = unchanged
) -> str:
    made = second_secret(f"{by}/witness").sign(message or _message(name, at))
    return _line(name, b"\x06", _raw(by), edit(at.to_bytes(8) + made))


def _key(by: str = ALICE, *, name: str = NAME, kind: bytes = KEY_KIND, edit: Edit = unchanged) -> str:
    return _line(name, kind, _raw(by), edit(_raw(by)))


def _lines(*lines: str) -> Scene:
    return COMMITTED.edit(BUNDLE, alter("proofs.0.checkpoint", lambda note: note + "".join(lines)))


def _instead(mldsa_line: str) -> Scene:
    return _lines(ED25519, mldsa_line, KEY)


def _spare(*lines: str) -> Scene:
    """Return a scene in which carol's cosignature is sufficient without the given lines."""
    return _lines(_ed25519("carol"), *lines)


def _two_proofs(first: str, second: str) -> Scene:
    """Give the consumer two proofs for the same tree, each with its own lines."""
    twice = COMMITTED.edit(BUNDLE, alter("proofs", lambda proofs: proofs * 2))
    note = COMMITTED.log.proofs(COMMITTED.log.entries[-1])[0].checkpoint.decode()
    return twice.edit(BUNDLE, put("proofs.0.checkpoint", note + first)).edit(
        BUNDLE, put("proofs.1.checkpoint", note + second)
    )


def _flip_first_bit(timed: bytes) -> bytes:
    return flip_last_bit(timed[:9]) + timed[9:]


ED25519 = _ed25519()
MLDSA = _mldsa()
KEY = _key()
INVALID: Final = _mldsa(edit=_flip_first_bit)
CAROL: Final = witness_name("carol")

CASES: Final[Table] = {
    ("checkpoints", CLASSICAL): {
        "A hybrid witness writes three lines": _lines(ED25519, MLDSA, KEY),
        "A hybrid witness's lines are in reverse order": _lines(KEY, MLDSA, ED25519),
        "A key line with another key comes first": _lines(ED25519, _key(MALLORY), MLDSA, KEY),
        "A key line with the right hint and another key comes first": _lines(
            ED25519, _key(edit=flip_last_bit), MLDSA, KEY
        ),
        "The listed second key also appears with another hint": _lines(
            ED25519, _key(kind=b"\xff"), MLDSA, KEY
        ),
        "An invalid ML-DSA line has another hint": _lines(
            ED25519, _mldsa(MALLORY, edit=_flip_first_bit), MLDSA, KEY
        ),
        "A spare ML-DSA line states the largest time": _lines(ED25519, _mldsa(at=2**64 - 1), MLDSA, KEY),
        "A second ML-DSA line states other seconds": _lines(ED25519, _mldsa(at=TOO_LATE), MLDSA, KEY),
        "A hybrid witness's later cosignature comes first": _lines(
            _ed25519(at=TOO_LATE), _mldsa(at=TOO_LATE), ED25519, MLDSA, KEY
        ),
        "An earlier Ed25519 line lacks its ML-DSA line": _lines(
            _ed25519(at=SECONDS - 1), ED25519, MLDSA, KEY
        ),
        "A spare hybrid witness has only its Ed25519 line": _spare(ED25519),
        "An invalid ML-DSA line comes without the key line": _spare(ED25519, INVALID),
        "An invalid ML-DSA line comes without the Ed25519 line": _spare(INVALID, KEY),
        "A classical witness has a key line and an invalid ML-DSA line": _spare(
            _mldsa(MALLORY, name=CAROL, edit=_flip_first_bit), _key(MALLORY, name=CAROL)
        ),
    },
    ("checkpoints", "log.witnesses"): {
        "A hybrid witness has only its Ed25519 line": _lines(ED25519),
        "A hybrid witness lacks its Ed25519 line": _lines(MLDSA, KEY),
        "A hybrid witness lacks its ML-DSA line": _lines(ED25519, KEY),
        "A hybrid witness lacks its key line": _lines(ED25519, MLDSA),
        "A hybrid witness has the attacker's second key": _lines(ED25519, _mldsa(MALLORY), _key(MALLORY)),
        "The key line has the hint of another kind": _lines(ED25519, MLDSA, _key(kind=b"\xff")),
        "The key line has another witness's name": _lines(ED25519, MLDSA, _key(name=CAROL)),
        "The key line has a byte too many": _lines(ED25519, MLDSA, _key(edit=lambda raw: raw + b"\0")),
        "The key line is in another proof": _two_proofs(KEY, ED25519 + MLDSA),
        "The ML-DSA line is in another proof": _two_proofs(MLDSA + KEY, ED25519 + KEY),
        "The ML-DSA line has another witness's name": _instead(_mldsa(name=CAROL)),
        "The ML-DSA line is of the year 10000": _instead(_mldsa(at=253_402_300_800)),
        "The ML-DSA line is one second earlier": _instead(_mldsa(at=SECONDS - 1)),
        "The ML-DSA line is one second later": _instead(_mldsa(at=SECONDS + 1)),
    },
    ("checkpoints", "log.proof"): {
        "The ML-DSA line is invalid": _instead(INVALID),
        "The ML-DSA line is one byte short": _instead(_mldsa(edit=lambda timed: timed[:-1])),
        "The ML-DSA line has a byte too many": _instead(_mldsa(edit=lambda timed: timed + b"\0")),
        "The ML-DSA line ends within its seconds": _instead(_mldsa(edit=lambda timed: timed[:1])),
        "The ML-DSA line's seconds were changed": _instead(_mldsa(message=_message(at=TOO_LATE))),
        "The ML-DSA line covers another root": _instead(_mldsa(message=_message(tree=OTHER_TREE))),
        "The ML-DSA line covers another size": _instead(
            _mldsa(message=_message(tree=replace(CHECKPOINT, size=CHECKPOINT.size + 1)))
        ),
        "The ML-DSA line covers another origin": _instead(
            _mldsa(message=_message(tree=replace(CHECKPOINT, origin="log.acme.example/2")))
        ),
        "The ML-DSA line covers another witness's name": _instead(_mldsa(message=_message(CAROL))),
        "The ML-DSA line covers only a subtree": _instead(_mldsa(message=_message(start=4))),
        "The ML-DSA line covers the Ed25519 message": _instead(_mldsa(message=_ed25519_message(SECONDS))),
        "An invalid ML-DSA line follows a valid one": _lines(ED25519, MLDSA, KEY, INVALID),
        "An invalid ML-DSA line states other seconds": _lines(
            ED25519, MLDSA, KEY, _mldsa(at=TOO_LATE, edit=_flip_first_bit)
        ),
        "A spare witness's ML-DSA line is invalid": _spare(ED25519, INVALID, KEY),
        "Only the ML-DSA line of a hybrid witness is valid": _lines(_ed25519(edit=flip_last_bit), MLDSA, KEY),
        "A spare hybrid witness has only an invalid Ed25519 line": _spare(_ed25519(edit=flip_last_bit)),
    },
    ("L", "request.expired"): {
        "A forger of Ed25519 backdates a cosignature": _lines(
            ED25519, _ed25519(at=TOO_LATE), _mldsa(at=TOO_LATE), KEY
        ),
        "A forger of ML-DSA backdates a cosignature": _lines(
            MLDSA, _ed25519(at=TOO_LATE), _mldsa(at=TOO_LATE), KEY
        ),
    },
}
