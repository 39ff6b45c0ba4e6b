# SPDX-License-Identifier: Apache-2.0
"""Conformance cases for log proofs (L) and for the checkpoint format."""

import hashlib
from typing import Final

from conformance.generator.edits import Edit, alter, drop, flip_last_bit, put, unchanged
from conformance.generator.organization import POLICY, initial_policy
from conformance.generator.scene import ACCEPTED, APPROVED, BUNDLE, RELEASED, WEEK, Scene, Table, under
from conformance.generator.signatures import ED25519, NEUTRAL, schnorr
from quorumseal.frozen import replace
from quorumseal.kernel.signers import Key
from quorumseal.proofs.signatures.encodings import encode_base64
from tests.harness.documents import DAY, START, log, witness_name
from tests.harness.keys import key, secret

ORIGIN: Final = POLICY.log.origin
TEXT: Final = RELEASED.log.checkpoint.text
ROOT_HASH: Final = TEXT.splitlines()[2]
SECONDS: Final = int(START.timestamp())
YEAR_10000: Final = 253_402_300_800
TWO_OF_THREE: Final = under(initial_policy(log=log("alice bob carol", 2))).ask().approve("alice carol")


def _line(name: str, kind: bytes, public: bytes, signature: bytes) -> str:
    hint = hashlib.sha256(name.encode() + b"\n" + kind + public).digest()[:4]
    return f"— {name} {encode_base64(hint + signature)}\n"


def _signature(text: str = TEXT, *, by: str = "log", name: str = ORIGIN, edit: Edit = unchanged) -> str:
    return _line(name, b"\x01", secret(by).public.raw, edit(secret(by).sign(text.encode())))


def _cosignature(
    text: str = TEXT, *, by: str = "alice", name: str = "", at: int = SECONDS, edit: Edit = unchanged
) -> str:
    key_of_witness = secret(f"{by}/witness")
    made = key_of_witness.sign(f"cosignature/v1\ntime {at}\n{text}".encode())
    return _line(witness_name(name or by), b"\x04", key_of_witness.public.raw, edit(at.to_bytes(8) + made))


def _note(note: str, scene: Scene = RELEASED) -> Scene:
    return scene.edit(BUNDLE, put("proofs.0.checkpoint", note))


def _lines(*lines: str) -> Scene:
    return _note(f"{TEXT}\n{''.join(lines)}")


def _text(text: str) -> Scene:
    """Return a scene in which the log and a witness have signed ``text`` as the checkpoint."""
    return _note(f"{text}\n{_signature(text)}{_cosignature(text)}")


def _also(*lines: str) -> Scene:
    return _lines(_signature(), _cosignature(), *lines)


def _strangers(count: int) -> Scene:
    return _also(*(f"— stranger{number} AAAAAAA=\n" for number in range(count)))


def _log_key(listed: Key) -> Scene:
    return under(initial_policy(log=replace(POLICY.log, key=listed))).release()


def _witness_key(listed: Key, cosigning: str) -> Scene:
    alice, carol = POLICY.log.witnesses
    changed = replace(POLICY.log, witnesses=(replace(alice, key=listed), carol))
    return under(initial_policy(log=changed)).ask().approve("alice carol").commit(cosigning)


def _cosigned_by_weak_key(witnesses: str) -> Scene:
    """Add a cosignature under the identity point as alice's key, for which anyone can forge a signature.

    The given ``witnesses`` also cosign.
    """
    weak = replace(key("alice/witness"), public=encode_base64(ED25519.public.spki[:-32] + NEUTRAL))
    scene = _witness_key(weak, witnesses)
    name = witness_name("alice")
    made = schnorr(NEUTRAL, 0)(f"cosignature/v1\ntime {SECONDS}\n{scene.log.checkpoint.text}".encode())
    line = _line(name, b"\x04", NEUTRAL, SECONDS.to_bytes(8) + made)
    return scene.edit(BUNDLE, alter("proofs.0.checkpoint", lambda note: note + line))


def _signed_by_p256() -> Scene:
    scene = _log_key(key("log/p256"))
    text = scene.log.checkpoint.text
    return _note(f"{text}\n{_signature(text, by='log/p256')}{_cosignature(text)}", scene)


UNUSABLE: Final = replace(key("alice/witness"), scheme="another")
LATER: Final = TWO_OF_THREE.commit("alice").write("note")
TWO_PROOFS: Final = RELEASED.write("note").cosign("carol")

CASES: Final[Table] = {
    ("L", ACCEPTED): {
        "Two witnesses cosigned one checkpoint": TWO_OF_THREE.commit("alice carol"),
        "Two witnesses cosigned different checkpoints": LATER.cosign("carol"),
        "The tree has grown since the commit": APPROVED.commit("")
        .write("note")
        .write("note")
        .cosign("alice"),
        "A proof stands 32 times": RELEASED.edit(BUNDLE, alter("proofs", lambda one: one * 32)),
        "A spare witness cosigned after the expiry": LATER.cosign("bob").wait(WEEK).cosign("carol"),
        "A witness cosigned again after the expiry": RELEASED.wait(WEEK).cosign("alice"),
        "A witness's later cosignature stands first": _lines(
            _signature(), _cosignature(at=SECONDS + 10**7), _cosignature()
        ),
        "A witness's clock was behind the commit": APPROVED.commit("").wait(-DAY).cosign("alice").wait(DAY),
        "A spare cosigner has a key of small order": _cosigned_by_weak_key("carol"),
        "A witness with an unusable key is not needed": _witness_key(UNUSABLE, "alice carol"),
    },
    ("L", "log.proof"): {
        "The log did not sign the checkpoint": _lines(_cosignature()),
        "Another key signed for the log": _lines(_signature(by="mallory"), _cosignature()),
        "The log's signature is invalid": _lines(_signature(edit=flip_last_bit), _cosignature()),
        "The log signed under another name": _lines(_signature(name="log.other.example"), _cosignature()),
        "The checkpoint has another origin": _text(TEXT.replace(ORIGIN, "log.other.example")),
        "The checkpoint has another root": _text(TEXT.replace(ROOT_HASH, encode_base64(bytes(32)))),
        "The checkpoint has another size": _text(TEXT.replace("\n5\n", "\n6\n")),
        "The tree is empty": _text(TEXT.replace("\n5\n", "\n0\n")),
        "The index is another entry's": RELEASED.edit(BUNDLE, put("proofs.0.index", 3)),
        "The index is the size of the tree": RELEASED.edit(BUNDLE, put("proofs.0.index", 5)),
        "A hash of the path is wrong": RELEASED.edit(BUNDLE, put("proofs.0.inclusion.0", "0" * 64)),
        "The path is too short": RELEASED.edit(BUNDLE, drop("proofs.0.inclusion.0")),
        "The path is too long": RELEASED.edit(BUNDLE, alter("proofs.0.inclusion", lambda path: path * 2)),
        "A spare proof is wrong": TWO_PROOFS.edit(BUNDLE, put("proofs.1.index", 3)),
        "The proof is of the commit after a veto": APPROVED.reject("carol")
        .commit()
        .edit(BUNDLE, put("entries", [entry.to_json() for entry in RELEASED.log.entries[1:]])),
        "The log's key is of P-256": _signed_by_p256(),
    },
    ("L", "log.witnesses"): {
        "No witness cosigned": APPROVED.commit(""),
        "One of two witnesses cosigned": TWO_OF_THREE.commit("alice"),
        "One witness cosigned two checkpoints": LATER.cosign("alice"),
        "Only a stranger cosigned": APPROVED.commit("mallory"),
        "A stranger cosigned under a witness's name": _lines(
            _signature(), _cosignature(by="mallory", name="alice")
        ),
        "A witness cosigned under another's name": _lines(_signature(), _cosignature(name="carol")),
        "A witness signed as a log does": _lines(
            _signature(), _signature(by="alice/witness", name=witness_name("alice"))
        ),
        "The only cosigner has a key of small order": _cosigned_by_weak_key(""),
        "The policy lists no witness": under(initial_policy(log=log(""))).release(),
    },
    ("L", "format.unknown"): {
        "The log's key has an unknown scheme": _log_key(replace(key("log"), scheme="another")),
        "The only cosigner's key has an unknown scheme": _witness_key(UNUSABLE, "alice"),
    },
    ("L", "request.expired"): {
        "The second of two witnesses came after the expiry": LATER.wait(WEEK).cosign("carol"),
        "The commit is dated later than its cosignature": APPROVED.commit(at=START + WEEK).wait(WEEK),
    },
    ("checkpoints", ACCEPTED): {
        "The cosignature stands before the log's signature": _lines(_cosignature(), _signature()),
        "There are 64 lines of signatures": _strangers(62),
        "A stranger's name is not ASCII": _also("— zeugin.müller.example AAAAAAA=\n"),
        "A line has a witness's name and another hint": _also(f"— {witness_name('carol')} AAAAAAA=\n"),
        "A line has the log's name and another hint": _also(f"— {ORIGIN} AAAAAAA=\n"),
        "A spare cosignature is of the end of 9999": _also(_cosignature(by="carol", at=YEAR_10000 - 1)),
        "A cosignature is of 1970": _lines(_signature(), _cosignature(at=0)),
    },
    ("checkpoints", "log.proof"): {
        "The note is empty": _note(""),
        "The last line feed is missing": _lines(_signature(), _cosignature().rstrip()),
        "The empty line is missing": _note(TEXT + _signature() + _cosignature()),
        "An empty line follows the signatures": _also("\n"),
        "There is no line of signatures": _lines(),
        "There are 65 lines of signatures": _strangers(63),
        "A line stands twice": _also(_cosignature()),
        "The text has a fourth line": _text(f"{TEXT}extension\n"),
        "The size has a leading zero": _text(TEXT.replace("\n5\n", "\n05\n")),
        "The size has a sign": _text(TEXT.replace("\n5\n", "\n+5\n")),
        "The size is in other digits": _text(TEXT.replace("\n5\n", "\n\u0665\n")),
        "The size wraps around 64 bits": _text(TEXT.replace("\n5\n", f"\n{2**64 + 5}\n")),
        "The root has no padding": _text(TEXT.replace("=\n", "\n")),
        "The root has 33 bytes": _text(TEXT.replace("=\n", "A\n")),
        "A line ends in a carriage return": _also("— stranger AAAAAAA=\r\n"),
        "A line begins with a hyphen": _also("- stranger AAAAAAA=\n"),
        "A name is empty": _also("—  AAAAAAA=\n"),
        "A name has a plus": _also("— stran+ger AAAAAAA=\n"),
        "A name has a no-break space": _also("— stran\u00a0ger AAAAAAA=\n"),
        "A name has a control character": _also("— stran\x01ger AAAAAAA=\n"),
        "A line has only a hint": _also("— stranger AAAAAA==\n"),
        "A line's base64 has spare bits": _also("— stranger AAAAAAB=\n"),
        "A second signature of the log is invalid": _also(_signature(edit=flip_last_bit)),
        "A spare cosignature is invalid": _also(_cosignature(by="carol", edit=flip_last_bit)),
        "A spare cosignature is cut short": _also(_cosignature(by="carol", edit=lambda made: made[:4])),
        "A spare cosignature is of the year 10000": _also(_cosignature(by="carol", at=YEAR_10000)),
        "A cosignature is of another tree": _lines(_signature(), _cosignature(APPROVED.log.checkpoint.text)),
        "A cosignature's time was changed": _lines(
            _signature(), _cosignature(edit=lambda made: bytes(8) + made[8:])
        ),
    },
}
