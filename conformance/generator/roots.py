# SPDX-License-Identifier: Apache-2.0
"""Conformance cases for roots of trust and policies (P)."""

from datetime import timedelta
from typing import Any, Final

from conformance.generator.edits import put
from conformance.generator.organization import (
    ASKERS,
    BREAK_GLASS,
    ELSEWHERE,
    FIRST,
    GOVERNORS,
    HOLD,
    NEWCOMERS,
    POLICY,
    RELEASE,
    REVOKE,
    ROOT,
    initial_policy,
    rewritten,
    root_of,
    with_roots,
)
from conformance.generator.scene import ACCEPTED, BUNDLE, RELEASED, SECOND, Scene, Table, under
from quorumseal.frozen import replace
from quorumseal.kernel.policy import ReleaseKey, Root, Rule, Witness
from quorumseal.proofs.signatures.encodings import encode_base64
from tests.harness.documents import DAY, PolicyFixture, log, names, need, revoked_keys, rule, sign, signer
from tests.harness.keys import key

HANDED_OVER: Final = FIRST.next("dan erin", root=NEWCOMERS, root_by=GOVERNORS)
RENEWED: Final = FIRST.next(GOVERNORS, root=ROOT)
RENEWED_TWICE: Final = RENEWED.next(GOVERNORS, root=ROOT)
ROOT_1, ROOT_2, ROOT_3 = RENEWED_TWICE.signed.roots
FOREIGN: Final = initial_policy(root=NEWCOMERS, by="dan erin")
TWO_ROLES: Final = replace(
    root_of(signer("alice", "owner root"), "bob", "carol"), quorum=(need("root"), need("owner"))
)
WITH_PHONE: Final = root_of("alice", "bob bob/phone")
WITH_MACHINE: Final = root_of("alice", "bob", signer("ci", "root", machine=True))
ONE_SEAT: Final = (need("engineering"),)
ALICE, CAROL = POLICY.log.witnesses
NO_SIGNATURE: Final = encode_base64(bytes(64))


def _release(governance: PolicyFixture) -> Scene:
    return under(governance).release()


def _pinned_last(governance: PolicyFixture) -> Scene:
    return _release(governance).trusting(root=governance.root.digest)


def _governed(root: Root, by: str = GOVERNORS) -> Scene:
    return _release(initial_policy(root=root, by=by))


def _succeeded(root: Root, by: str) -> Scene:
    return _release(initial_policy(root=root).next("dan erin", root=NEWCOMERS, root_by=by))


def _listing(**changes: Any) -> Scene:
    return _release(initial_policy(**changes))


def _with_extra_rule(other: Rule, **changes: Any) -> Scene:
    return _listing(rules=(RELEASE, replace(other, **changes)))


def _witnesses(second: Witness) -> Scene:
    return _listing(log=replace(POLICY.log, witnesses=(ALICE, second)))


def _release_key(label: str, **changes: Any) -> Scene:
    return _listing(release_keys=(ReleaseKey(key=key(label), products=names("widget")),), **changes)


AS_TWO_SCHEMES: Final = replace(signer("erin", ""), keys=(replace(key("bob"), scheme="another"),))

CASES: Final[Table] = {
    ("P1", ACCEPTED): {
        "The pinned root signed the policy": RELEASED,
        "The pinned root handed over to other people": _release(HANDED_OVER),
        "Two roots follow the pinned one": _release(RENEWED_TWICE),
        "Two roots stand before the pinned one": _pinned_last(RENEWED_TWICE),
        "The roots before the pinned one are left out": _release(with_roots(RENEWED, ROOT_2)),
        "Only a stranger signed the pinned root": _release(with_roots(FIRST, sign(ROOT, "mallory"))),
        "No quorum signed the pinned successor": _pinned_last(
            FIRST.next(GOVERNORS, root=ROOT, root_by="dan")
        ),
    },
    ("P1", "root.not_pinned"): {
        "The bundle is of another root": _release(FOREIGN).trusting(root=FIRST.root.digest),
        "The bundle is of a retired root": RELEASED.trusting(root=HANDED_OVER.root.digest),
        "The pinned root is only named as previous": _release(with_roots(RENEWED, ROOT_2)).trusting(
            root=FIRST.root.digest
        ),
    },
    ("P1", "root.chain"): {
        "A root after the pinned one is skipped": _release(with_roots(RENEWED_TWICE, ROOT_1, ROOT_3)),
        "A root before the pinned one is skipped": _pinned_last(with_roots(RENEWED_TWICE, ROOT_1, ROOT_3)),
        "The pinned root stands twice": _release(with_roots(FIRST, ROOT_1, ROOT_1)),
        "A root stands before one without previous": _pinned_last(with_roots(FIRST, ROOT_2, ROOT_1)),
        "A successor names no previous root": _release(
            with_roots(FOREIGN, ROOT_1, sign(NEWCOMERS, GOVERNORS))
        ),
    },
    ("P1", "root.quorum"): {
        "One of two signed the next root": _succeeded(ROOT, "alice"),
        "Only its own people signed the next root": _succeeded(ROOT, "dan erin"),
        "A passkey helped to sign the next root": _succeeded(WITH_PHONE, "alice bob/phone"),
        "A machine helped to sign the next root": _succeeded(WITH_MACHINE, "alice ci"),
        "A retired quorum signed the third root": _release(HANDED_OVER.next(GOVERNORS, root=ROOT)),
    },
    ("P2", ACCEPTED): {
        "A stranger signed beside the quorum": _governed(ROOT, "alice bob mallory"),
        "An invalid signature stands beside the quorum": _governed(ROOT, "alice bob carol").edit(
            BUNDLE, put("policy.signatures.0.sig", NO_SIGNATURE)
        ),
        "A governor moves over so that both seats are filled": _governed(TWO_ROLES),
        "A security key helped to sign the policy": _governed(
            root_of("alice/stick", "bob"), "alice/stick bob"
        ),
        "The checks of a root's quorum are not judged": _governed(
            replace(ROOT, quorum=(need("root", 2, "scan"),))
        ),
    },
    ("P2", "root.quorum"): {
        "One of two signed the policy": _governed(ROOT, "alice"),
        "One person signed with two keys": _governed(root_of("alice alice/2", "bob"), "alice alice/2"),
        "One person would fill two roles": _governed(TWO_ROLES, "alice"),
        "Nobody signed in one of the roles": _governed(TWO_ROLES, "bob carol"),
        "A signer of the policy is not in the root": _governed(ROOT, "alice rita"),
        "A passkey helped to sign the policy": _governed(WITH_PHONE, "alice bob/phone"),
        "A machine helped to sign the policy": _governed(WITH_MACHINE, "alice ci"),
        "A needed signature is invalid": RELEASED.edit(BUNDLE, put("policy.signatures.0.sig", NO_SIGNATURE)),
        "The retired quorum signed the policy": _release(FIRST.next(GOVERNORS, root=NEWCOMERS)),
        "An unsigned payload is never read": RELEASED.edit(BUNDLE, put("policy.payload", "AAAA")),
        "Too few governors name a log and witness of their own": under(
            FIRST.next("alice", log=log("mallory", origin="log.mallory.example"))
        )
        .ask()
        .approve("alice carol")
        .commit("mallory"),
    },
    ("P2", "root.chain"): {
        "The policy names an unknown root": _release(rewritten(policy=put("predicate.root", ELSEWHERE))),
        "The policy names the root before the last": _release(with_roots(FIRST, ROOT_1, ROOT_2)),
        "The root that the policy names is left out": _release(with_roots(RENEWED, ROOT_1)),
    },
    ("P3", ACCEPTED): {
        "Two rules of one action are for different products": _listing(
            rules=tuple(replace(RELEASE, products=names(product)) for product in ("gadget", "widget"))
        ),
        "A revoked key is listed nowhere": _listing(revoked_keys=revoked_keys("mallory")),
        "A release key is listed once": _release_key("release-key"),
    },
    ("P3", "policy.invalid"): {
        "A root before the pinned one lists a name twice": _pinned_last(
            initial_policy(root=root_of("alice", "bob", "alice/2")).next(GOVERNORS, root=ROOT)
        ),
        "A root lists a name twice": _governed(root_of("alice", "bob", "alice/2")),
        "A root lists a key for two people": _governed(
            root_of("alice", "bob", "carol", replace(signer("carol", "root"), name="dan"))
        ),
        "A root's quorum has a role twice": _governed(replace(ROOT, quorum=(need("root"), need("root")))),
        "A policy lists a name twice": _listing(signers=(*POLICY.signers, signer("bob/2", "engineering"))),
        "A signer has one key twice": _release(initial_policy(signer("bob bob", "engineering"))),
        "A policy lists a key for two people": _release(
            initial_policy(replace(signer("bob", ""), name="erin"))
        ),
        "One key is listed under two schemes": _release(initial_policy(AS_TWO_SCHEMES)),
        "A signer has the log's key": _release(initial_policy(signer("erin log", ""))),
        "A signer has a witness's key": _release(initial_policy(signer("erin carol/witness", ""))),
        "A witness has the log's key": _witnesses(replace(CAROL, key=key("log"))),
        "Two witnesses have one key": _witnesses(replace(CAROL, key=ALICE.key)),
        "Two witnesses have one name": _witnesses(replace(CAROL, name=ALICE.name)),
        "A release key is a signer's key": _release_key("bob"),
        "A rule's quorum has a role twice": _with_extra_rule(REVOKE, quorum=ONE_SEAT * 2),
        "Two rules are for one action and product": _with_extra_rule(RELEASE, products=names("gadget")),
        "A revoked key is still a signer's": _listing(revoked_keys=revoked_keys("rita")),
        "A revoked key is still a witness's": _listing(revoked_keys=revoked_keys("carol/witness")),
        "A revoked key is still the log's": _listing(revoked_keys=revoked_keys("log")),
        "A revoked key is still a release key": _release_key("old", revoked_keys=revoked_keys("old")),
        "A revoked key is still in the root": _listing(
            signers=FIRST.signers_with(without="bob"), revoked_keys=revoked_keys("bob")
        ),
    },
    ("P4", ACCEPTED): {
        "A hold lasts one second": _with_extra_rule(HOLD, duration=SECOND),
        "A break-glass lasts 14 days": _with_extra_rule(BREAK_GLASS, duration=14 * DAY),
        "A hold has two seats in one role": _with_extra_rule(HOLD, quorum=(need("engineering", 2),)),
        "A release needs one seat": under(initial_policy(rules=(rule("release", ONE_SEAT, ASKERS),))).release(
            "bob"
        ),
    },
    ("P4", "policy.invalid"): {
        "A hold has no end": _with_extra_rule(HOLD, duration=None),
        "A break-glass has no end": _with_extra_rule(BREAK_GLASS, duration=None),
        "A revocation has an end": _with_extra_rule(REVOKE, duration=DAY),
        "A release has an end": _listing(rules=(replace(RELEASE, duration=DAY),)),
        "A hold lasts no time": _with_extra_rule(HOLD, duration=timedelta(0)),
        "A break-glass lasts a second more than 14 days": _with_extra_rule(
            BREAK_GLASS, duration=14 * DAY + SECOND
        ),
        "A hold has one seat": _with_extra_rule(HOLD, quorum=ONE_SEAT, requester_counts=False),
        "A break-glass has one seat": _with_extra_rule(BREAK_GLASS, quorum=ONE_SEAT, requester_counts=False),
        "A requester could fill the only seat": _with_extra_rule(
            REVOKE, quorum=ONE_SEAT, requester_counts=True
        ),
    },
}
