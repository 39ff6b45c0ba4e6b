# SPDX-License-Identifier: Apache-2.0
"""Conformance cases for post-quantum proofs (V8), and for a trust file that requires them.

Most cases share one organization that has both hybrid and classical keys in every position. Only the choice
of who signs differs.
"""

from typing import Any, Final

from conformance.generator.organization import (
    BREAK_GLASS,
    FIRST,
    HOLD,
    PAIR,
    RELEASE,
    REVOKE,
    YEAR,
    initial_policy,
    root_of,
    with_roots,
)
from conformance.generator.scene import (
    BEGUN,
    CLASSICAL,
    KEPT_STATUS,
    POST_QUANTUM,
    RELEASED,
    SECOND,
    STATUS,
    WEEK,
    Scene,
    Table,
    under,
)
from quorumseal.frozen import replace
from quorumseal.kernel.policy import Root
from quorumseal.kernel.signers import Signer
from tests.harness.documents import DAY, HOUR, log, need, revoked_keys, sign, signer

ALICE = "alice/hybrid"
DAN = "dan/hybrid"
ERIN = "erin/hybrid"
RITA = "rita/hybrid"
APPROVERS: Final = f"{ALICE} {DAN}"
MIXED_ROOT: Final = root_of(ALICE, "carol", threshold=1)
TWO_OF_THREE: Final = root_of(ALICE, "bob/hybrid/2", "carol")
SIGNERS: Final = (
    signer(ALICE, "engineering"),
    signer("bob bob/phone", "engineering"),
    signer("carol", "security"),
    signer(DAN, "security"),
    signer(f"{ERIN} erin/2", "engineering"),
    signer(RITA, "managers"),
)
USUAL: Final = {
    "signers": SIGNERS,
    "rules": (RELEASE, REVOKE, BREAK_GLASS, HOLD),
    "log": log(f"{ALICE} carol"),
}
THREE_SEATS: Final = replace(BREAK_GLASS, quorum=(need("engineering", 2), need("security")))


def _begin(by: str = ALICE, root: Root = MIXED_ROOT, **changes: Any) -> Scene:
    """Start a log. Only a classical key signs the pinned root, because no rule reads that signature."""
    return under(with_roots(initial_policy(root=root, by=by, **USUAL | changes), sign(root, "carol")))


def _release(
    scene: Scene, labels: str = APPROVERS, by: str = RITA, seen_by: str = ALICE, **more: Any
) -> Scene:
    return scene.ask(by, **more).approve(labels).commit(seen_by)


def _break_glass(labels: str = APPROVERS, by: str = RITA) -> Scene:
    return _release(MIXED, labels, by, action="break-glass").option("--allow-break-glass")


def _required(scene: Scene) -> Scene:
    return scene.trusting(post_quantum_required=True)


def _pinned_last(scene: Scene) -> Scene:
    return scene.trusting(root=scene.log.governance.root.digest)


def _keeping(scene: Scene, other: Scene) -> Scene:
    return scene.having({KEPT_STATUS: other.files[STATUS]})


def _without(name: str) -> tuple[Signer, ...]:
    return tuple(member for member in SIGNERS if member.name != name)


def _erin_void(scene: Scene) -> Scene:
    return scene.change(ALICE, signers=_without("erin"), revoked_keys=revoked_keys(ERIN)).status(ALICE)


MIXED: Final = _begin()
APPROVED: Final = MIXED.ask(RITA).approve(APPROVERS)
GOOD: Final = APPROVED.commit(ALICE)
LISTED: Final = GOOD.status(ALICE)
CLASSICAL_REQUEST: Final = _release(MIXED, by="bob")
CLASSICAL_APPROVAL: Final = _release(MIXED, f"bob {DAN}")
CLASSICAL_WITNESS: Final = APPROVED.commit("carol")
CLASSICAL_POLICY: Final = _release(_begin("carol"))
CLASSICAL_STATUS: Final = GOOD.status("carol")
CLASSICAL_ROOT: Final = _release(MIXED.change(ALICE, root=MIXED_ROOT, root_by="carol"))
CLASSICAL_GLASS: Final = _break_glass(f"bob {DAN}")
TWO_WITNESSES: Final = _begin(log=log(f"{ALICE} carol {DAN}", 2)).ask(RITA).approve(APPROVERS)
LAST_DAY: Final = MIXED.wait(YEAR - DAY).ask(RITA).approve(APPROVERS)
ALL_HYBRID: Final = under(
    initial_policy(
        root=root_of(ALICE, DAN),
        by=APPROVERS,
        signers=(signer(ALICE, "engineering"), signer(DAN, "security"), signer(RITA, "managers")),
        log=log(APPROVERS, 2, by="log/hybrid"),
    )
)
WITH_HYBRID_PASSKEY: Final = _begin(
    signers=(
        signer("bob/hybrid/phone", "engineering"),
        signer("carol", "security"),
        signer(f"{DAN} dan/hybrid/phone", "security"),
        signer(RITA, "managers"),
    ),
    rules=(replace(RELEASE, quorum=PAIR),),
)
MIGRATION: Final = {"root": MIXED_ROOT, "root_by": "alice bob", **USUAL}
MIGRATED: Final = RELEASED.change(ALICE, **MIGRATION)
"""A classical organization has made a release, and has then moved to hybrid keys."""
AFTER_MIGRATION: Final = _release(MIGRATED, version="2.0").status(ALICE)
FORGED_IN_THE_PAST: Final = BEGUN.release(version="0.9")
CLASSICAL_START: Final = _begin(signers=FIRST.policy.signers, log=FIRST.policy.log)

CASES: Final[Table] = {
    ("V8", POST_QUANTUM): {
        "Every key is hybrid": _release(ALL_HYBRID, seen_by=APPROVERS),
        "Every key is hybrid and the status is required": _required(
            _release(ALL_HYBRID, seen_by=APPROVERS).status(APPROVERS).trusting(status_required=True)
        ),
        "Classical keys are listed and unused": GOOD,
        "A post-quantum proof is required": _required(GOOD),
        "A spare approval is classical": _required(_release(MIXED, f"bob carol {APPROVERS}")),
        "A spare approval is by a passkey": _release(MIXED, f"bob/phone {APPROVERS}"),
        "One person approves with a classical and a hybrid key": MIXED.ask(RITA)
        .approve("erin/2", "engineering")
        .approve(f"{ERIN} {DAN}")
        .commit(ALICE),
        "A classical key rejects without a veto": APPROVED.reject("bob").commit(ALICE),
        "A spare signature on the policy is classical": _release(_begin(f"{ALICE} carol")),
        "Two hybrid keys fill the root's two seats": _release(_begin(f"{ALICE} bob/hybrid/2", TWO_OF_THREE)),
        "A hybrid key signed the next root": _release(MIXED.change(ALICE, root=MIXED_ROOT)),
        "A classical key signed the root that is now pinned": _required(_pinned_last(CLASSICAL_ROOT)),
        "A classical key signed only an earlier policy": _release(_begin("carol").change(ALICE)),
        "A spare witness is classical": APPROVED.commit(f"carol {ALICE}"),
        "The hybrid witness comes second and just in time": CLASSICAL_WITNESS.wait(WEEK - SECOND).cosign(
            ALICE
        ),
        "Two hybrid witnesses cosigned different checkpoints": TWO_WITNESSES.commit(f"{ALICE} carol")
        .write("note")
        .cosign(DAN),
        "A void hybrid approval was spare": _erin_void(_release(MIXED, f"{ERIN} {APPROVERS}")),
        "A hybrid approver has left since the release": GOOD.change(ALICE, signers=_without("dan")).status(
            ALICE
        ),
        "A classical log key signed the status": _required(LISTED),
        "A post-quantum status vouches for a classical policy": CLASSICAL_POLICY.change(ALICE).status(ALICE),
        "A post-quantum status ignores the bundle's own signatures": CLASSICAL_POLICY.status_of(LISTED),
        "A post-quantum policy follows a post-quantum status": _release(MIXED.status(ALICE).change(ALICE)),
        "The classical kept status does not decide": _required(
            _keeping(GOOD.wait(HOUR).status(ALICE), CLASSICAL_STATUS)
        ),
        "The classical named status does not decide": _keeping(
            CLASSICAL_STATUS.wait(HOUR), GOOD.wait(HOUR).status(ALICE)
        ),
        "The post-quantum named status wins a tie": _keeping(LISTED, CLASSICAL_STATUS),
        "The post-quantum kept status wins a tie": _keeping(CLASSICAL_STATUS, LISTED),
        "A hybrid passkey fills a seat": _release(WITH_HYBRID_PASSKEY, f"bob/hybrid/phone {DAN}"),
        "Classical keys recently held another product": LISTED.with_recent(
            GOOD.release("bob carol", "bob", "hold", product="gadget")
        ),
        "Hybrid keys approved a break-glass": _required(_break_glass()),
        "Hybrid keys also fill the newest break-glass rule": _break_glass(f"{ERIN} {APPROVERS}")
        .change(ALICE, rules=(THREE_SEATS,))
        .status(ALICE),
        "A release after a migration has the new pin": _required(_pinned_last(AFTER_MIGRATION)),
    },
    ("V8", CLASSICAL): {
        "Every key is classical": RELEASED,
        "A post-quantum proof is explicitly not required": RELEASED.trusting(post_quantum_required=False),
        "The request's key is classical": CLASSICAL_REQUEST,
        "A needed approval is classical": CLASSICAL_APPROVAL,
        "A needed approval is by a passkey": _release(MIXED, f"bob/phone {DAN}"),
        "Hybrid passkeys count only beside a classical key": _release(
            WITH_HYBRID_PASSKEY, "bob/hybrid/phone dan/hybrid/phone carol"
        ),
        "A person with a hybrid key approves with a classical key": _release(MIXED, f"erin/2 {DAN}"),
        "A classical key adds an unlisted second signature": _release(MIXED, f"bob/hybrid {DAN}"),
        "A classical rejection withdraws the hybrid approval": MIXED.ask(RITA)
        .approve(f"{ERIN} bob {DAN}")
        .reject("erin/2")
        .commit(ALICE),
        "The hybrid approval is void and a classical one remains": _erin_void(
            _release(MIXED, f"{ERIN} bob {DAN}")
        ),
        "A classical key signed the policy": CLASSICAL_POLICY,
        "A classical key fills one of the root's two seats": _release(_begin(f"{ALICE} carol", TWO_OF_THREE)),
        "The hybrid signature on the policy is stripped": _release(_begin("alice carol")),
        "A classical key signed the next root": CLASSICAL_ROOT,
        "A classical key signed the second of three roots": _release(
            MIXED.change(ALICE, root=MIXED_ROOT, root_by="carol").change(ALICE, root=MIXED_ROOT)
        ),
        "Only a classical witness cosigned": CLASSICAL_WITNESS,
        "One of two needed witnesses is classical": TWO_WITNESSES.commit(f"{ALICE} carol"),
        "The hybrid witness came as the request expired": CLASSICAL_WITNESS.wait(WEEK).cosign(ALICE),
        "The hybrid witness came after the request expired": CLASSICAL_WITNESS.wait(2 * WEEK).cosign(ALICE),
        "The hybrid witness came as the policy expired": LAST_DAY.commit("carol").wait(DAY).cosign(ALICE),
        "The hybrid witness is void and a classical one remains": APPROVED.commit(f"{ALICE} carol")
        .change(ALICE, log=log(DAN), revoked_keys=revoked_keys(f"{ALICE}/witness"))
        .status(DAN),
        "Only a classical witness cosigned the status": CLASSICAL_STATUS,
        "A classical key signed the status's policy": GOOD.change("carol").status(ALICE),
        "A classical key signed the status's root": GOOD.change(
            ALICE, root=MIXED_ROOT, root_by="carol"
        ).status(ALICE),
        "A classical policy follows a post-quantum status": _release(MIXED.status(ALICE).change("carol")),
        "A post-quantum policy follows a classical status": _release(MIXED.status("carol").change(ALICE)),
        "A post-quantum status lists a classical approval": CLASSICAL_APPROVAL.status(ALICE),
        "The classical named status decides": _keeping(GOOD.wait(HOUR).status("carol"), LISTED),
        "The classical kept status decides": _keeping(LISTED.wait(HOUR), GOOD.wait(HOUR).status("carol")),
        "A classical key requested a break-glass": _break_glass(by="bob"),
        "A classical key approved a break-glass": CLASSICAL_GLASS,
        "The newest break-glass rule needs a classical approval": _break_glass(f"bob {APPROVERS}")
        .change(ALICE, rules=(THREE_SEATS,))
        .status(ALICE),
        "Only the earlier break-glass rule needs a classical approval": _release(
            _begin(rules=(THREE_SEATS,)), f"bob {APPROVERS}", action="break-glass"
        )
        .option("--allow-break-glass")
        .change(ALICE, rules=(BREAK_GLASS,))
        .status(ALICE),
        "A release after a migration has the old pin": AFTER_MIGRATION,
        "A release before a migration has the new pin": _pinned_last(MIGRATED.status(ALICE)),
        "A hybrid root signed a policy of classical keys": CLASSICAL_START.release(),
    },
    ("V8", "release.not_post_quantum"): {
        "It is required and every key is classical": _required(RELEASED),
        "It is required and the request is classical": _required(CLASSICAL_REQUEST),
        "It is required and an approval is classical": _required(CLASSICAL_APPROVAL),
        "It is required and the witness is classical": _required(CLASSICAL_WITNESS),
        "It is required and the policy is classical": _required(CLASSICAL_POLICY),
        "It is required and the next root is classical": _required(CLASSICAL_ROOT),
        "It is required and the status is classical": _required(CLASSICAL_STATUS),
        "It is required and a break-glass is classical": _required(CLASSICAL_GLASS),
        "A forger adds a hybrid root after a classical pin": _required(
            _release(BEGUN.change(ALICE, **MIGRATION))
        ),
        "A forger uses an earlier policy of classical keys": _required(CLASSICAL_START.release()),
    },
    ("V8", "ceremony.vetoed"): {"A classical key vetoes": _required(APPROVED.reject("carol").commit(ALICE))},
    ("V8", "ceremony.cancelled"): {
        "The requester cancels with a classical key": _required(
            MIXED.ask(ERIN).approve(APPROVERS).reject("erin/2").commit(ALICE)
        )
    },
    ("V8", "release.held"): {
        "Classical keys recently held the release": _required(
            LISTED.with_recent(GOOD.release("bob carol", "bob", "hold"))
        )
    },
    ("V8", "release.revoked"): {
        "Only classical keys vouch for a revocation": _required(
            GOOD.release("bob carol", "erin/2", "revoke").status("carol")
        ),
        "A revocation is in a classical status that does not decide": _required(
            _keeping(
                GOOD.change(ALICE).status(ALICE),
                GOOD.release("bob carol", "erin/2", "revoke").status("carol"),
            )
        ),
    },
    ("V8", "release.provisional"): {
        "A break-glass is refused before V8 applies": _required(
            _release(MIXED, by="bob", action="break-glass")
        )
    },
    ("V3", "release.unlisted"): {
        "A forger backdates a release to before a migration": FORGED_IN_THE_PAST.status_of(AFTER_MIGRATION)
    },
    ("documents", "format.malformed"): {
        f"The trust file's post_quantum_required is {name}": RELEASED.trusting(post_quantum_required=value)
        for name, value in (("null", None), ("a number", 1), ("a text", "true"))
    },
}
