# SPDX-License-Identifier: Apache-2.0
"""Conformance cases for keys whose signature scheme only a later version knows (U).

Each unknown key is an Ed25519 key that is listed under another scheme. A verifier that ignored the scheme
would therefore find its signatures valid.
"""

from typing import Final

from conformance.generator.edits import put
from conformance.generator.organization import (
    FIRST,
    GOVERNORS,
    HOLD,
    POLICY,
    RELEASE,
    ROOT,
    initial_policy,
    root_of,
    signed,
)
from conformance.generator.scene import ACCEPTED, BEGUN, BUNDLE, CLASSICAL, RELEASED, Scene, Table, under
from quorumseal.frozen import replace
from quorumseal.kernel.policy import LogConfig
from quorumseal.kernel.signers import Key, Signer
from tests.harness.documents import START, approval, log, revoked_keys, signer
from tests.harness.keys import key


def _unknown(label: str) -> Key:
    return replace(key(label), scheme="future-scheme")


def _signer(label: str, roles: str) -> Signer:
    return replace(signer(label, roles), keys=(_unknown(label),))


def _log(witnesses: str, threshold: int = 1) -> LogConfig:
    """Return a log whose last witness has an unknown key."""
    usual = log(witnesses, threshold)
    *known, last = usual.witnesses
    return replace(usual, witnesses=(*known, replace(last, key=_unknown(f"{witnesses.split()[-1]}/witness"))))


def _approval_signed_by(scene: Scene, labels: str) -> Scene:
    payload = approval("dan", scene.asked, START, "engineering").payload
    return scene.add(signed(payload, labels)).commit()


def _policy_signed_by(labels: str) -> Scene:
    return under(initial_policy(root=ROOT_WITH_DAN, by=labels)).release()


def _root_signed_by(labels: str) -> Scene:
    return under(initial_policy(root=ROOT_WITH_DAN)).change(root=ROOT, root_by=labels).release()


WITH_DAN: Final = under(initial_policy(_signer("dan", "engineering security"), rules=(RELEASE, HOLD)))
APPROVED: Final = WITH_DAN.ask().approve("alice carol")
ROOT_WITH_DAN: Final = root_of("alice", "bob", _signer("dan", "root"))
WITH_WITNESS: Final = under(initial_policy(log=_log("alice dan"))).ask().approve("alice carol")
UNKNOWN_LOG: Final = replace(POLICY.log, key=_unknown("log"))

CASES: Final[Table] = {
    ("U", CLASSICAL): {
        "A signer's unknown key is unused": APPROVED.commit(),
        "A root's unknown key is unused": _policy_signed_by(GOVERNORS),
        "An unknown key signs the policy beside the quorum": _policy_signed_by("alice bob dan"),
        "An unknown key signs the next root beside the quorum": _root_signed_by("alice bob dan"),
        "An unknown witness cosigns beside the threshold": WITH_WITNESS.commit("alice dan"),
    },
    ("U", "format.unknown"): {
        "An unknown key requests": WITH_DAN.release(by="dan"),
        "An unknown key gives a needed approval": WITH_DAN.release("dan carol"),
        "An unknown key gives a spare approval": APPROVED.approve("dan").commit(),
        "An unknown key vetoes": APPROVED.reject("dan").commit(),
        "An unknown key rejects without a veto": APPROVED.reject("dan", "").commit(),
        "An unknown key approves a recent hold": APPROVED.commit()
        .status()
        .with_recent(WITH_DAN.release("dan carol", action="hold")),
        "An unknown key has a valid second signature": under(
            initial_policy(_signer("dan/hybrid", "engineering"))
        ).release("dan/hybrid carol"),
        "An unknown key is needed for the policy": _policy_signed_by("alice dan"),
        "An unknown key alone signs the policy": _policy_signed_by("dan"),
        "An unknown key is needed for the next root": _root_signed_by("alice dan"),
        "An unknown key is needed for the status's policy": under(initial_policy(root=ROOT_WITH_DAN))
        .release()
        .change("alice dan")
        .status(),
        "The status's log has an unknown key": RELEASED.change(log=UNKNOWN_LOG).status(),
        "The log had an unknown key when the release was made": under(initial_policy(log=UNKNOWN_LOG))
        .release()
        .change(log=POLICY.log)
        .status(),
        "An unknown witness is needed for the threshold": under(initial_policy(log=_log("alice dan", 2)))
        .ask()
        .approve("alice carol")
        .commit("alice dan"),
        "Nobody cosigned and one witness is unknown": WITH_WITNESS.commit(""),
        "Only an unknown witness cosigned the status": RELEASED.change(log=_log("alice dan")).status("dan"),
    },
    ("U", "statement.signature"): {
        "A stranger approves while an unknown key is listed": APPROVED.approve("mallory").commit(),
        "An unknown key makes one of two signatures": _approval_signed_by(APPROVED, "alice dan"),
        "A witness's unknown key signs an approval": _approval_signed_by(WITH_WITNESS, "dan/witness"),
        "A root's unknown key signs an approval": _approval_signed_by(
            under(initial_policy(root=ROOT_WITH_DAN)).ask().approve("alice carol"), "dan"
        ),
    },
    ("U", "root.quorum"): {
        "Too few signed while an unknown key is listed": _policy_signed_by("alice"),
        "Only the policy lists the unknown key that signed it": under(
            initial_policy(_signer("dan", "root"), by="alice dan")
        ).release(),
        "Only the next root lists the unknown key that signed it": BEGUN.change(
            root=ROOT_WITH_DAN, root_by="alice dan"
        ).release(),
    },
    ("U", "quorum.short"): {"Too few approved while an unknown key is listed": WITH_DAN.release("alice")},
    ("U", "log.proof"): {
        "A proof is wrong while a witness is unknown": WITH_WITNESS.commit("dan").edit(
            BUNDLE, put("proofs.0.index", 3)
        )
    },
    ("U", "log.witnesses"): {
        "The only unknown witness is void": WITH_WITNESS.commit("dan")
        .change(log=FIRST.policy.log, revoked_keys=revoked_keys("dan/witness"))
        .status()
    },
}

LOGS: Final[Table] = {
    ("U", ACCEPTED): {"A policy lists an unknown key": APPROVED.commit()},
    ("U", "format.unknown"): {
        "An unknown key approves": APPROVED.approve("dan"),
        "An unknown key is needed for the next policy": under(initial_policy(root=ROOT_WITH_DAN)).change(
            "alice dan"
        ),
    },
}
