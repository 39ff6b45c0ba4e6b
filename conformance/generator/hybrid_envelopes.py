# SPDX-License-Identifier: Apache-2.0
"""Conformance cases for hybrid keys in envelopes, roots, and policies.

The attacker in these cases can forge either the classical signature or the ML-DSA signature, but not both.
Each case makes as few keys hybrid as possible, because a second signature adds 5 kB.
"""

from collections.abc import Callable, Mapping
from typing import Any, Final

from conformance.generator.edits import Edit, alter, flip_last_bit, put
from conformance.generator.organization import (
    BREAK_GLASS,
    FIRST,
    POLICY,
    RELEASE,
    ROLES,
    ROOT,
    initial_policy,
    rewritten,
    root_of,
)
from conformance.generator.scene import (
    ACCEPTED,
    ASKED,
    BEGUN,
    BUNDLE,
    CLASSICAL,
    STATUS,
    Scene,
    Table,
    under,
)
from quorumseal.frozen import replace
from quorumseal.kernel.policy import ReleaseKey
from quorumseal.kernel.signers import Key, Signer
from quorumseal.proofs.signatures.encodings import decode_base64, encode_base64
from tests.harness.documents import (
    START,
    approval,
    log,
    names,
    rejection,
    revoked_keys,
    sign,
    signer,
)
from tests.harness.keys import key, second_secret

type _Json = dict[str, Any]
type _Forgery = Callable[[_Json, str, bytes], _Json]
"""Takes an honest signature, the label of its key, and the payload, and returns the attacker's signature."""


def _message(payload: bytes) -> bytes:
    return b"DSSEv1 28 application/vnd.in-toto+json %d %b" % (len(payload), payload)


def _stripped(signature: _Json, _label: str, _payload: bytes) -> _Json:
    return {"keyid": signature["keyid"], "sig": signature["sig"]}


def _second(*, shown: str = "", by: str = "", message: Edit = _message) -> _Forgery:
    """Present the second key of ``shown`` with a signature by the second key of ``by``."""

    def forge(signature: _Json, label: str, payload: bytes) -> _Json:
        second = second_secret(shown or label).raw + second_secret(by or label).sign(message(payload))
        return {**signature, "mldsa44": encode_base64(second)}

    return forge


def _edited(field: str, edit: Edit) -> _Forgery:
    return lambda signature, *_: {**signature, field: encode_base64(edit(decode_base64(signature[field])))}


def _written(change: Callable[[Any], object]) -> _Forgery:
    return lambda signature, *_: {**signature, "mldsa44": change(signature.get("mldsa44"))}


def _forged(envelope: _Json, label: str, forgery: _Forgery) -> _Json:
    payload = decode_base64(envelope["payload"])
    signatures = [
        forgery(signature, label, payload) if signature["keyid"] == key(label).id else signature
        for signature in envelope["signatures"]
    ]
    return {**envelope, "signatures": signatures}


def _in_file(scene: Scene, file: str, path: str, label: str, forgery: _Forgery) -> Scene:
    return scene.edit(file, alter(path, lambda envelope: _forged(envelope, label, forgery)))


def _with_approval(forgery: _Forgery, asked: Scene | None = None, by: str = "bob/hybrid") -> Scene:
    """Log carol's approval, followed by the forged approval that would complete the quorum."""
    scene = (asked or HYBRID_BOB.ask()).approve("carol")
    envelope = approval(by, scene.asked, START, ROLES).to_json()
    return scene.write("statement", body=_forged(envelope, by, forgery))


def _approval(forgery: _Forgery) -> Scene:
    return _with_approval(forgery).commit()


def _under_classical_key(forgery: _Forgery) -> Scene:
    return _with_approval(forgery, ASKED, "bob").commit()


def _request(forgery: _Forgery) -> Scene:
    asked = HYBRID_BOB.ask("bob/hybrid").asked
    body = _forged(sign(asked, "bob/hybrid").to_json(), "bob/hybrid", forgery)
    return replace(HYBRID_BOB, asked=asked).write("statement", body=body).approve("alice carol").commit()


def _rejection(forgery: _Forgery) -> Scene:
    scene = HYBRID_BOB.ask().approve("alice carol")
    envelope = rejection("bob/hybrid", scene.asked, START, "").to_json()
    return scene.write("statement", body=_forged(envelope, "bob/hybrid", forgery)).commit()


def _policy(forgery: _Forgery, by: str = "alice bob/hybrid") -> Scene:
    scene = HYBRID_ROOT.change(by).release()
    return _in_file(scene, BUNDLE, "policy", "bob/hybrid", forgery)


def _next_root(forgery: _Forgery) -> Scene:
    scene = HYBRID_ROOT.change(root=ROOT, root_by="alice bob/hybrid").release()
    return _in_file(scene, BUNDLE, "roots.1", "bob/hybrid", forgery)


def _status(forgery: _Forgery) -> Scene:
    return _in_file(HYBRID_LOG, STATUS, "status", "log/hybrid", forgery)


def _exchanged() -> Scene:
    """Exchange the second signatures, with their keys, between the two signers of a policy."""
    root = root_of("alice/hybrid", "bob/hybrid")

    def exchange(signatures: list[_Json]) -> list[_Json]:
        pairs = zip(signatures, reversed(signatures), strict=True)
        return [{**signature, "mldsa44": other["mldsa44"]} for signature, other in pairs]

    scene = under(initial_policy(root=root, by="alice/hybrid bob/hybrid")).release()
    return scene.edit(BUNDLE, alter("policy.signatures", exchange))


def _each_forgery(what: str, build: Callable[[_Forgery], Scene]) -> Mapping[str, Scene]:
    return {f"{what} {how}": build(forgery) for how, forgery in FORGERIES.items()}


def _approved_by(label: str) -> Scene:
    return under(initial_policy(signer(label, "engineering"))).release(f"{label} carol")


def _sharing(label: str, second_of: str = "bob/hybrid") -> Key:
    """Return the key ``label`` with the second key of another label."""
    return replace(key(label), mldsa44=key(second_of).mldsa44)


def _person(name: str, *keys: Key, roles: str = "") -> Signer:
    return replace(signer(name, roles), keys=keys)


def _listing(*signers: Signer, **changes: Any) -> Scene:
    return under(initial_policy(BOB, *signers, **changes)).release()


def _witness_keys(dan: Key, erin: Key) -> Scene:
    """List two more witnesses, who do not cosign."""
    usual = log("alice dan erin")
    first, *others = usual.witnesses
    listed = (replace(witness, key=new) for witness, new in zip(others, (dan, erin), strict=True))
    return _listing(log=replace(usual, witnesses=(first, *listed)))


def _break_glass(listed_later: Signer, by: str = "bob/hybrid") -> Scene:
    """Return a break-glass release that ``by`` approved, and a newer policy that lists bob again."""
    first = initial_policy(signer(by, "engineering"), rules=(RELEASE, BREAK_GLASS))
    scene = under(first).release(f"{by} carol", action="break-glass").option("--allow-break-glass")
    return scene.change(signers=FIRST.signers_with(listed_later)).status()


def _second_key_written_as(value: object) -> Scene:
    return under(rewritten(policy=put("predicate.signers.1.keys.0.mldsa44", value))).release()


BOB: Final = signer("bob/hybrid", "engineering")
HYBRID_BOB: Final = under(initial_policy(BOB))
HYBRID_ROOT: Final = under(initial_policy(root=root_of("alice", "bob/hybrid", "carol"), by="alice carol"))
HYBRID_LOG: Final = BEGUN.change(log=log("alice", by="log/hybrid")).release().status()
MALLORY: Final = "mallory/hybrid"
FORGERIES: Final[Mapping[str, _Forgery]] = {
    "has no second signature": _stripped,
    "has the attacker's second key": _second(shown=MALLORY, by=MALLORY),
    "has the listed second key and the attacker's signature": _second(by=MALLORY),
    "replays a second signature": _second(message=lambda _: _message(b"an earlier payload")),
    "has only a valid second signature": _edited("sig", flip_last_bit),
}

CASES: Final[Table] = {
    ("envelopes", CLASSICAL): {
        "A hybrid key signs an approval": _approved_by("bob/hybrid"),
        "A hybrid key signs a request": HYBRID_BOB.release(by="bob/hybrid"),
        "A hybrid key signs a policy": HYBRID_ROOT.change("alice bob/hybrid").release(),
        "A hybrid key signs the next root": HYBRID_ROOT.change(
            root=ROOT, root_by="alice bob/hybrid"
        ).release(),
        "A hybrid log key signs the status twice and checkpoints once": HYBRID_LOG,
        "A hybrid key begins with P-256": _approved_by("bob/hybrid/p256"),
        "A hybrid key begins with a security key": _approved_by("bob/hybrid/stick"),
        "A hybrid key begins with a P-256 security key": _approved_by("bob/hybrid/p256-stick"),
        "A classical key has a valid second signature": _under_classical_key(
            _second(shown=MALLORY, by=MALLORY)
        ),
        "A classical key has an invalid second signature": _under_classical_key(
            _written(lambda _: encode_base64(bytes(1312 + 2420)))
        ),
        "A spare signature on a policy has no second signature": _policy(_stripped, "alice bob/hybrid carol"),
    },
    ("envelopes", "statement.signature"): {
        **_each_forgery("An approval", _approval),
        "A request has no second signature": _request(_stripped),
        "A rejection has no second signature": _rejection(_stripped),
        "A second signature covers the bare payload": _approval(_second(message=lambda payload: payload)),
        "A second signature has a flipped bit": _approval(
            _edited("mldsa44", lambda both: flip_last_bit(both[:2000]) + both[2000:])
        ),
        "A second signature has a nonzero unused hint": _approval(
            _edited("mldsa44", lambda both: both[:-5] + bytes([both[-5] ^ 1]) + both[-4:])
        ),
        "A second signature precedes its key": _approval(
            _edited("mldsa44", lambda both: both[1312:] + both[:1312])
        ),
        "A valid second signature follows another key": _approval(_second(shown=MALLORY)),
        "A second signature is by a colleague's listed key": _with_approval(
            _second(shown="dan/hybrid", by="dan/hybrid"),
            under(initial_policy(BOB, signer("dan/hybrid", "engineering"))).ask(),
        ).commit(),
    },
    ("envelopes", "root.quorum"): {
        **_each_forgery("A policy", _policy),
        **_each_forgery("The next root", _next_root),
        "Two signers of a policy exchange their second signatures": _exchanged(),
    },
    ("envelopes", "status.signature"): _each_forgery("A status", _status),
    ("envelopes", "format.malformed"): {
        "A second signature is one byte short": _approval(_edited("mldsa44", lambda both: both[:-1])),
        "A second signature is one byte too long": _approval(_edited("mldsa44", lambda both: both + b"\0")),
        "A second signature comes without its key": _approval(_edited("mldsa44", lambda both: both[1312:])),
        "A second signature is empty": _approval(_written(lambda _: "")),
        "A second signature is null": _approval(_written(lambda _: None)),
        "A second signature is in base64url": _approval(_written(lambda text: text.replace("/", "_"))),
        "A second signature has a line feed": _approval(_written(lambda text: f"{text}\n")),
        "A classical key has a second signature of the wrong length": _under_classical_key(
            _written(lambda _: "AAAA")
        ),
        "A spare signature on a policy has an empty second signature": _policy(
            _written(lambda _: ""), "alice bob/hybrid carol"
        ),
        "The second signature of a status is one byte short": _status(
            _edited("mldsa44", lambda both: both[:-1])
        ),
    },
    ("keys", "format.malformed"): {
        "A second key is listed in full": _second_key_written_as(encode_base64(second_secret(MALLORY).raw)),
        "A second key is listed as a bare hash": _second_key_written_as("0" * 64),
        "A second key is listed as an empty text": _second_key_written_as(""),
        "A second key is listed as null": _second_key_written_as(None),
    },
    ("P3", CLASSICAL): {
        "The root and the policy list the same second key": _listing(
            root=root_of("alice", "bob/hybrid", "carol"), by="alice carol"
        ),
        "One signer has two hybrid keys": _listing(signer("dan/hybrid dan/hybrid/2", "")),
    },
    ("P3", "policy.invalid"): {
        "Two signers have the same second key": _listing(_person("dan", _sharing("dan"))),
        "Two keys of one signer have the same second key": _listing(
            _person("dan", key("dan/hybrid"), _sharing("dan/2", "dan/hybrid"))
        ),
        "A signer and a witness have the same second key": _witness_keys(
            _sharing("dan/witness"), key("erin/witness")
        ),
        "Two witnesses have the same second key": _witness_keys(
            _sharing("dan/witness", MALLORY), _sharing("erin/witness", MALLORY)
        ),
        "A signer and the log have the same second key": _listing(
            log=replace(POLICY.log, key=_sharing("log"))
        ),
        "A signer and a release key have the same second key": _listing(
            release_keys=(ReleaseKey(key=_sharing("release-key"), products=names("widget")),)
        ),
        "A key of an unknown scheme repeats a second key": _listing(
            _person("dan", replace(_sharing("dan"), scheme="another"))
        ),
        "A root lists the same second key twice": _listing(
            root=root_of("alice", "bob", "dan/hybrid", _person("erin", _sharing("erin", "dan/hybrid")))
        ),
        "One key is listed as classical and as hybrid": _listing(signer("dan dan/hybrid", "")),
        "A revoked key is listed again with a second key": _listing(revoked_keys=revoked_keys("bob")),
    },
    ("V4", "release.revoked_key"): {
        "Revoking the first key voids the hybrid key": HYBRID_BOB.release("bob/hybrid carol")
        .change(
            "alice carol",
            root=root_of("alice", "carol"),
            signers=FIRST.signers_with(without="bob"),
            revoked_keys=revoked_keys("bob"),
        )
        .status(),
    },
    ("V7", CLASSICAL): {"An approver keeps the same second key": _break_glass(BOB)},
    ("V7", "release.lapsed"): {
        "An approver has a new second key": _break_glass(
            _person("bob", _sharing("bob", "bob/hybrid/2"), roles="engineering")
        ),
        "An approver has lost the second key": _break_glass(signer("bob", "engineering")),
        "An approver has gained a second key": _break_glass(BOB, by="bob"),
    },
}

LOGS: Final[Table] = {
    ("W2", ACCEPTED): {"A hybrid key signs the next policy": HYBRID_ROOT.change("alice bob/hybrid")},
    ("W2", "root.quorum"): {"The next policy lacks a second signature": HYBRID_ROOT.change("alice bob")},
    ("W2", "policy.invalid"): {
        "The next policy repeats a second key": BEGUN.change(
            signers=FIRST.signers_with(BOB, _person("dan", _sharing("dan")))
        )
    },
    ("W3", ACCEPTED): {"A hybrid key approves": HYBRID_BOB.release("bob/hybrid carol")},
    ("W3", "statement.signature"): _each_forgery("An approval", _with_approval),
}
