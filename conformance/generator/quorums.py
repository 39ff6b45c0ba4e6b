# SPDX-License-Identifier: Apache-2.0
"""Conformance cases for who may request a release and whose approvals count (C2 to C7)."""

from typing import Any, Final

from conformance.generator.organization import BREAK_GLASS, ELSEWHERE, PAIR, RELEASE, initial_policy
from conformance.generator.scene import ACCEPTED, APPROVED, ASKED, BEGUN, Scene, Table, under
from quorumseal.frozen import replace
from quorumseal.kernel.quorum import RoleRequirement
from quorumseal.kernel.signers import Signer
from tests.harness.documents import names, need, signer


def _team(*signers: Signer, **release: Any) -> Scene:
    return under(initial_policy(*signers, rules=(replace(RELEASE, **release),)))


def _emergency(*signers: Signer) -> Scene:
    return (
        under(initial_policy(*signers, rules=(BREAK_GLASS,)))
        .option("--allow-break-glass")
        .ask("alice", "break-glass")
    )


def _phones(*quorum: RoleRequirement) -> Scene:
    people = {"alice": "engineering", "bob": "engineering", "carol": "security", "dan": "security"}
    signers = (signer(f"{name} {name}/phone", role) for name, role in people.items())
    return _team(*signers, REBUILDER, quorum=quorum)


CI: Final = signer("ci", "managers security", machine=True)
REBUILDER: Final = signer("rebuilder", "security", machine=True)
DAN: Final = signer("dan", "security")
CAROL_WITH_PHONE: Final = signer("carol carol/phone", "security")
WITH_CI: Final = _team(CI, Signer(name="dev", machine=False, roles=names(""), keys=()))
WITH_DAN: Final = _team(DAN).ask()
BOTH_ROLES: Final = _team(signer("alice", "engineering security"))
COUNTING: Final = _team(CI, requester_counts=True)
TWO_ENGINEERS: Final = _team(signer("alice alice/2", "engineering"), quorum=(need("engineering", 2),))
TWO_CHECKS: Final = _team(quorum=(need("engineering"), need("security", 1, "scan tests")))
TWO_SEATS: Final = _phones(*PAIR)
THREE_SEATS: Final = _phones(need("engineering", 2), need("security"))
CHECKED: Final = _phones(*RELEASE.quorum)
CHECKED_TWICE: Final = _phones(need("engineering"), need("security", 2, "scan"))
IN_A_RING: Final = _team(
    signer("alice", "a b"), signer("bob", "b c"), signer("carol", "a"), quorum=tuple(map(need, "abc"))
)
SCAN: Final = names("scan")

CASES: Final[Table] = {
    ("C1", "ceremony.chain"): {
        "One approval stands twice with two keys": TWO_ENGINEERS.release("alice alice/2 bob")
    },
    ("C2", ACCEPTED): {
        "A machine asks for a person": WITH_CI.release(by="ci", on_behalf_of="rita"),
        "A machine asks for a person without key or role": WITH_CI.release(by="ci", on_behalf_of="dev"),
        "A person lifts a commit that is unknown": BEGUN.release(lifts=names(ELSEWHERE)),
    },
    ("C2", "request.invalid"): {
        "The product has no rule": BEGUN.release(product="gizmo"),
        "The action has no rule": BEGUN.release(action="break-glass").option("--allow-break-glass"),
        "The requester has no role that may ask": _team(DAN).release(by="dan"),
        "A machine names nobody": WITH_CI.release(by="ci"),
        "A machine names a stranger": WITH_CI.release(by="ci", on_behalf_of="mallory"),
        "A machine names a machine": WITH_CI.release(by="ci", on_behalf_of="ci"),
        "A person names a colleague": BEGUN.release(on_behalf_of="bob"),
        "A person names herself": BEGUN.release(on_behalf_of="rita"),
        "A machine waives a check": WITH_CI.release(by="ci", on_behalf_of="rita", waivers=SCAN),
        "A machine lifts a hold": WITH_CI.release(by="ci", on_behalf_of="rita", lifts=names(ELSEWHERE)),
        "A waiver is not waivable": BEGUN.release(waivers=names("scan tests")),
    },
    ("C3", ACCEPTED): {
        "Somebody without a veto rejects": APPROVED.reject("bob", "engineering").commit(),
        "A rejection names a veto role that its signer lacks": APPROVED.reject("bob", "security").commit(),
        "Somebody with a veto only withdraws": WITH_DAN.approve("alice carol").reject("dan", "").commit(),
    },
    ("C3", "ceremony.cancelled"): {
        "The requester rejects": APPROVED.reject("rita", "").commit(),
        "The person whom a machine names rejects": WITH_CI.ask("ci", on_behalf_of="bob")
        .approve("alice carol")
        .reject("bob", "")
        .commit(),
        "The machine that asked rejects": WITH_CI.ask("ci", on_behalf_of="bob")
        .approve("alice carol")
        .reject("ci", "")
        .commit(),
    },
    ("C3", "ceremony.vetoed"): {
        "A veto follows the quorum": WITH_DAN.approve("alice carol").reject("dan").commit(),
        "A veto comes before the quorum": WITH_DAN.reject("dan").approve("alice carol").commit(),
        "Who vetoed approves later": WITH_DAN.reject("dan").approve("alice carol dan").commit(),
        "Who vetoed withdraws later": WITH_DAN.reject("dan")
        .reject("dan", "")
        .approve("alice carol")
        .commit(),
        "A machine without a seat vetoes": WITH_CI.ask().approve("alice carol").reject("ci").commit(),
        "A break-glass is vetoed": _emergency().approve("alice carol").reject("bob").commit(),
    },
    ("C3", "quorum.short"): {
        "A needed approver withdraws": APPROVED.reject("alice", "").commit(),
        "A needed approver had rejected before": ASKED.reject("alice").approve("alice carol").commit(),
        "An approver withdraws by another key": TWO_ENGINEERS.ask()
        .approve("alice bob")
        .reject("alice/2")
        .commit(),
    },
    ("C4", ACCEPTED): {
        "The requester counts where the rule says so": COUNTING.release(by="alice"),
        "The person whom a machine names counts there, too": COUNTING.release(by="ci", on_behalf_of="alice"),
        "The requester's approval is spare": BEGUN.release("alice bob carol", "alice"),
        "A machine that cannot ask has a seat": _team(REBUILDER).release("alice rebuilder"),
    },
    ("C4", "quorum.short"): {
        "The requester approves": BEGUN.release(by="alice"),
        "The person whom a machine names approves": WITH_CI.release(by="ci", on_behalf_of="alice"),
        "To ask is not to approve": COUNTING.release("carol", "alice"),
        "A machine that could ask approves": WITH_CI.release("alice ci"),
        "A machine asks and approves where requesters count": COUNTING.release(
            "alice ci", "ci", on_behalf_of="rita"
        ),
        "A machine approves a break-glass": _emergency(REBUILDER).approve("alice rebuilder").commit(),
    },
    ("C5", ACCEPTED): {
        "A waived check is not stated": BEGUN.ask(waivers=SCAN).approve("alice carol", checks="").commit(),
        "A role without checks states none": ASKED.approve("alice", checks="").approve("carol").commit(),
        "More checks are stated than needed": ASKED.approve("alice carol", checks="lint scan").commit(),
        "A second approval adds a role": BOTH_ROLES.ask()
        .approve("alice bob", "engineering")
        .approve("alice", "security")
        .commit(),
        "A later approval takes no role away": APPROVED.approve("carol", "", "").commit(),
    },
    ("C5", "quorum.short"): {
        "An approval names a role that its signer lacks": BEGUN.release("alice bob"),
        "An approval does not name the role": ASKED.approve("alice carol", "engineering").commit(),
        "A check is not stated": ASKED.approve("alice carol", checks="").commit(),
        "Only another role states the check": ASKED.approve("alice").approve("carol", checks="").commit(),
        "Two approvals state one check each": TWO_CHECKS.ask()
        .approve("alice carol")
        .approve("carol", checks="tests")
        .commit(),
        "One check is waived and the other not stated": TWO_CHECKS.ask(waivers=SCAN)
        .approve("alice carol")
        .commit(),
    },
    ("C6", ACCEPTED): {
        "One own key and a passkey fill two seats": TWO_SEATS.release("alice carol/phone"),
        "Two own keys and a passkey fill three seats": THREE_SEATS.release("alice bob/phone carol"),
        "Two own keys and two passkeys fill four seats": _phones(
            need("engineering", 2), need("security", 2)
        ).release("alice bob carol/phone dan/phone"),
        "A passkey states no check beside an own key that does": CHECKED_TWICE.ask()
        .approve("alice carol")
        .approve("dan/phone", checks="")
        .commit(),
        "A security key is an own key": _team(
            signer("alice/stick", "engineering"), CAROL_WITH_PHONE, quorum=PAIR
        ).release("alice/stick carol/phone"),
    },
    ("C6", "statement.passkey"): {
        "A passkey asks": TWO_SEATS.release(by="bob/phone"),
        "A passkey approves a break-glass": _emergency(CAROL_WITH_PHONE)
        .approve("alice carol/phone")
        .commit(),
        "A spare passkey approves a break-glass": _emergency(CAROL_WITH_PHONE)
        .approve("alice carol")
        .approve("carol/phone", checks="")
        .commit(),
    },
    ("C6", "ceremony.vetoed"): {
        "A passkey vetoes a release": TWO_SEATS.ask().approve("alice carol").reject("dan/phone").commit(),
        "A passkey vetoes a break-glass": _emergency(signer("bob/phone", "engineering"))
        .approve("alice carol")
        .reject("bob/phone")
        .commit(),
    },
    ("C6", "quorum.short"): {
        "Passkeys alone fill two seats": TWO_SEATS.release("alice/phone carol/phone"),
        "A passkey alone fills one seat": _phones(need("engineering")).release("alice/phone"),
        "One own key and passkeys fill three seats": THREE_SEATS.release("alice bob/phone carol/phone"),
        "The only own key is a machine's": TWO_SEATS.release("alice/phone rebuilder"),
        "The only own key is the requester's": TWO_SEATS.release("bob alice/phone carol/phone", "bob"),
        "The only own key counts in no role": TWO_SEATS.release("rita alice/phone carol/phone", "bob"),
        "Only a machine states the check beside a passkey": CHECKED_TWICE.release(
            "alice bob rebuilder dan/phone"
        ),
        "A passkey alone states a check": CHECKED.release("alice carol/phone"),
        "A passkey is alone in a role whose check is waived": CHECKED.release(
            "alice carol/phone", waivers=SCAN
        ),
    },
    ("C7", ACCEPTED): {
        "Two people fill two seats of one role": TWO_ENGINEERS.release("alice bob"),
        "More approve than are needed": BEGUN.release("carol bob alice"),
        "An approver moves over for a colleague": BOTH_ROLES.release("alice bob"),
        "Two approvers move over for a third": IN_A_RING.ask().approve("alice bob carol", "a b c").commit(),
    },
    ("C7", "quorum.short"): {
        "Nobody approves": ASKED.commit(),
        "A role has no approval": BEGUN.release("carol"),
        "One of two seats in a role is empty": TWO_ENGINEERS.release("alice"),
        "One person approves with two keys": TWO_ENGINEERS.ask()
        .approve("alice")
        .approve("alice/2", checks="")
        .commit(),
        "One person would sit in two roles": BOTH_ROLES.release("alice"),
        "Nobody holds a needed role": _team(quorum=(*PAIR, need("legal")))
        .ask()
        .approve("alice bob carol", "engineering legal security")
        .commit(),
    },
}
