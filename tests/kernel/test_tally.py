# SPDX-License-Identifier: Apache-2.0
"""Tests for who may request, whose approvals count in which roles, and who is awaited (C2 to C7)."""

from itertools import permutations
from typing import Any, Final

import pytest

from quorumseal.frozen import replace
from quorumseal.kernel.policy import Policy
from quorumseal.kernel.tally import RoleTally, Tally, check_approved, count
from tests.harness.documents import names, need, rule, signer
from tests.harness.example_org import FIRST, FOUR, TWO
from tests.harness.keys import key
from tests.kernel.ceremonies import ENOUGH, ceremony_of, policy_with
from tests.kernel.results import FOREIGN, OK, answer, error_of

INVALID = "request.invalid"
CANCELED = "ceremony.cancelled"
VETOED = "ceremony.vetoed"
SHORT = "quorum.short"
FOR_RITA: Final[dict[str, Any]] = {"by": "ci", "on_behalf_of": "rita"}


def ruled(*quorum: Any, action: str = "release", **changes: Any) -> Policy:
    """Return a policy in which only managers request, so ``scanner`` may approve. ``kim`` has no key."""
    added = signer("scanner", "security", machine=True), replace(signer("kim", "engineering"), keys=())
    only = rule(action, quorum, "managers", **changes)
    return policy_with(signers=FIRST.signers_with(*added), rules=(only,))


THREE: Final = ruled(need("engineering", 2), need("security"))
CHECKED: Final = ruled(need("engineering"), need("security", 2, "scan"), waivable=names("scan"))


def tally_of(decisions: str, under: Policy = FIRST.policy, **changes: Any) -> Tally:
    return count(ceremony_of(decisions, under, **changes), under)


def verdict(tally: Tally) -> str:
    code = answer(check_approved, tally)
    assert tally.is_approved == (code == OK)
    return code


@pytest.mark.parametrize(
    ("case", "asked", "expected"),
    [
        ("a person", {}, OK),
        ("a product without a rule", {"product": "gizmo"}, INVALID),
        ("a person in no role that may ask", {"by": "erin", "under": THREE}, INVALID),
        ("a person for another", {"on_behalf_of": "erin"}, INVALID),
        ("a person waives and lifts", {"waivers": names("scan"), "lifts": names(FOREIGN)}, OK),
        ("a waiver too many", {"waivers": names("scan tests")}, INVALID),
        ("a machine for a person", FOR_RITA, OK),
        ("a machine for nobody", {"by": "ci"}, INVALID),
        ("a machine for a machine", {"by": "ci", "on_behalf_of": "ci"}, INVALID),
        ("a machine for a stranger", {"by": "ci", "on_behalf_of": "mallory"}, INVALID),
        ("a machine waives", {**FOR_RITA, "waivers": names("scan")}, INVALID),
        ("a machine lifts", {**FOR_RITA, "lifts": names(FOREIGN)}, INVALID),
    ],
)
def test_a_machine_signer_must_request_on_behalf_of_a_person_and_cannot_waive_or_lift(
    case: str, asked: dict[str, Any], expected: str
) -> None:
    assert verdict(tally_of(ENOUGH, **asked)) == expected, case


@pytest.mark.parametrize(
    ("case", "decisions", "asked", "expected"),
    [
        ("the requester rejects", "rita rejects as nothing", {}, CANCELED),
        ("the machine that asked", "ci rejects as managers", FOR_RITA, CANCELED),
        ("the person whom it named", "rita rejects", FOR_RITA, CANCELED),
        ("security rejects", "carol rejects", {}, VETOED),
        ("by a passkey", "carol/phone rejects", {}, VETOED),
        ("a machine that could not approve", "ci rejects", {}, VETOED),
        ("a second rejection takes no veto back", "dan rejects, dan rejects as release", {}, VETOED),
        ("a veto role that is not held", "erin rejects as security", {}, OK),
        ("one that is not named", "dan rejects as release", {}, SHORT),
        ("somebody else takes the seat", "dan rejects as release, frank", {}, OK),
        ("a rejection by another key withdraws", "bob/phone rejects as nothing", {}, SHORT),
    ],
)
def test_a_rejection_has_the_same_effect_before_or_after_the_approvals(
    case: str, decisions: str, asked: dict[str, Any], expected: str
) -> None:
    assert verdict(tally_of(f"{ENOUGH}, {decisions}", **asked)) == expected, case
    assert verdict(tally_of(f"{decisions}, {ENOUGH}", **asked)) == expected, case


@pytest.mark.parametrize(
    ("case", "decisions", "asked", "expected"),
    [
        ("the requester", ENOUGH, {"by": "alice"}, SHORT),
        ("the person named", ENOUGH, {"by": "ci", "on_behalf_of": "alice"}, SHORT),
        ("a requester who counts", "alice, carol", {"by": "alice", "action": "hold"}, OK),
        ("but not by asking alone", "carol", {"by": "alice", "action": "hold"}, SHORT),
        ("a machine that may ask", "alice, ci", {"under": ruled(*TWO)}, SHORT),
        ("one that may not", "alice, scanner", {"under": ruled(*TWO)}, OK),
        ("in an emergency", "alice, scanner", {"under": ruled(*TWO, action="hold"), "action": "hold"}, SHORT),
        ("a role that is not named", "alice, bob, carol, dan as security", {}, SHORT),
        ("a role that is not held", "alice, bob, carol, erin as release", {}, SHORT),
        ("a check that is not stated", "alice, bob, carol unchecked, frank", {}, SHORT),
        ("but waived", "alice, bob, carol unchecked, frank", {"waivers": names("scan")}, OK),
        ("waived and stated", ENOUGH, {"waivers": names("scan")}, OK),
        ("one check of two", "carol", {"under": ruled(need("security", 1, "scan tests"))}, SHORT),
        ("checks bind only their role", "alice unchecked, bob, carol, dan unchecked", {}, OK),
        ("the first of two approvals", "alice, bob, dan as release, dan as security, carol", {}, OK),
        ("the second", "alice, bob, dan as release, dan as security, frank", {}, OK),
        ("a check of another approval", "alice, bob, dan as release, dan unchecked, frank", {}, SHORT),
        ("one person in two roles", "alice, bob, dan", {}, SHORT),
        ("one person with two keys", "alice, alice/stick as engineering, carol, dan", {}, SHORT),
    ],
)
def test_an_approval_counts_once_in_a_role_that_the_signer_claims_holds_and_has_checks_for(
    case: str, decisions: str, asked: dict[str, Any], expected: str
) -> None:
    assert verdict(tally_of(decisions, **asked)) == expected, case


@pytest.mark.parametrize(
    ("case", "decisions", "policy", "expected"),
    [
        ("one seat, no own key", "bob/phone", ruled(need("engineering")), SHORT),
        ("two seats, no own key", "bob/phone, carol/phone", ruled(*TWO), SHORT),
        ("two seats, one own key", "bob/phone, carol", ruled(*TWO), OK),
        ("a machine's key is not a person's", "bob/phone, scanner", ruled(*TWO), SHORT),
        ("an own key that does not count", "bob/phone, carol/phone, rita", ruled(*TWO), SHORT),
        ("three seats, one own key", "alice, bob/phone, carol/phone", THREE, SHORT),
        ("one person's two keys", "alice, alice/stick as engineering, bob/phone, carol/phone", THREE, SHORT),
        ("three seats, two own keys", "alice/stick, bob, carol/phone", THREE, OK),
        ("four seats, two own keys", "alice, bob/phone, carol, frank/phone", FIRST.policy, OK),
        ("a page makes no checks", "alice, bob, carol/phone, frank", FIRST.policy, SHORT),
        ("a colleague made them", "alice, dan, carol/phone unchecked", CHECKED, OK),
        ("only a machine made them", "alice, bob, scanner, carol/phone unchecked", CHECKED, SHORT),
        ("the colleague sits elsewhere", "alice, bob, dan, carol/phone unchecked", FIRST.policy, OK),
        ("a page takes no check away", "alice, bob, carol, carol/phone unchecked, frank", FIRST.policy, OK),
    ],
)
def test_passkey_approvals_count_only_alongside_enough_approvals_by_other_key_types(
    case: str, decisions: str, policy: Policy, expected: str
) -> None:
    assert verdict(tally_of(decisions, policy)) == expected, case


def test_a_waiver_does_not_let_passkeys_alone_fill_a_role_that_requires_checks() -> None:
    assert verdict(tally_of("alice, bob, carol/phone, frank", waivers=names("scan"))) == SHORT


def test_a_signer_who_approves_with_both_a_signing_key_and_a_passkey_can_fill_either_role() -> None:
    policy = policy_with(signers=FIRST.signers_with(signer("dan dan/phone", "security release")))
    assert verdict(tally_of("alice, bob, dan as security, dan/phone as release, frank", policy)) == OK
    assert tally_of("alice, bob, dan as security, dan/phone as release, carol", policy).by_passkey == {"dan"}


def test_the_tally_lists_the_signers_who_are_counted_through_a_passkey() -> None:
    assert tally_of("alice, bob/phone, erin/phone, carol, carol/phone as security").by_passkey == {"bob"}


@pytest.mark.parametrize(
    ("case", "decisions", "sitting", "awaited"),
    [
        ("nobody yet", "", "||", "alice bob erin|carol dan scanner|dan frank"),
        ("one of two", "bob", "bob||", "alice erin|carol dan scanner|dan frank"),
        ("a full role awaits nobody", "erin, bob, frank", "bob erin||frank", "|carol dan scanner|"),
        ("a spare approval sits nowhere", "erin, bob, alice", "alice bob||", "|carol dan scanner|dan frank"),
        ("a full role, whose signer could move", "dan", "|dan|", "alice bob erin|carol scanner|frank"),
        ("he has moved", "dan, carol", "|carol|dan", "alice bob erin||"),
        ("who decided in vain", "bob rejects, carol unchecked", "||", "alice erin|dan scanner|dan frank"),
        ("approved", ENOUGH, "alice bob|carol|dan", "||"),
    ],
)
def test_the_tally_lists_counted_and_pending_approvers_for_each_role(
    case: str, decisions: str, sitting: str, awaited: str
) -> None:
    columns = zip(FOUR, sitting.split("|"), awaited.split("|"), strict=True)
    expected = tuple(
        RoleTally(
            role=requirement.role,
            threshold=requirement.threshold,
            signers=(*sit.split(),),
            awaited=(*wait.split(),),
        )
        for requirement, sit, wait in columns
    )
    assert tally_of(decisions, ruled(*FOUR)).seats == expected, case


def test_a_requester_is_a_pending_approver_only_if_the_rule_counts_their_approval() -> None:
    assert tally_of("", by="alice").seats[0].awaited == ("bob", "erin")
    assert tally_of("", by="alice", action="hold").seats[0].awaited == ("alice", "bob", "erin")


def test_a_filled_role_still_awaits_approvers_who_would_make_passkey_approvals_count() -> None:
    policy = ruled(need("engineering"), need("security"), need("release"))
    tally = tally_of("alice, carol/phone, frank/phone", policy)
    assert tally.seats[0].signers == ("alice",)
    assert tally.seats[0].awaited == ("bob", "erin")


def test_a_signer_with_only_a_passkey_is_not_a_pending_break_glass_approver() -> None:
    policy = policy_with(signers=FIRST.signers_with(signer("bob/phone", "engineering")))
    assert tally_of("", policy, action="hold").seats[0].awaited == ("alice", "bob", "erin")
    assert tally_of("", policy, action="break-glass").seats[0].awaited == ("alice", "erin")


def test_the_tally_does_not_depend_on_the_order_of_decisions() -> None:
    orders = permutations(["bob/phone", "dan", "carol", "erin rejects"])
    assert len({tally_of(", ".join(order)) for order in orders}) == 1


@pytest.mark.parametrize(
    ("decisions", "expected"),
    [
        ("rita rejects, ci rejects", {"code": CANCELED, "signers": ("ci", "rita")}),
        ("dan rejects, bob rejects, carol rejects", {"code": VETOED, "signers": ("carol", "dan")}),
        ("alice, carol", {"code": SHORT, "roles": ("engineering", "release")}),
    ],
)
def test_a_quorum_error_names_who_rejected_or_which_roles_lack_approvals(
    decisions: str, expected: object
) -> None:
    assert error_of(check_approved, tally_of(decisions, **FOR_RITA)) == expected


@pytest.mark.parametrize(
    ("void", "decisions", "expected"),
    [
        ("rita", ENOUGH, INVALID),
        ("bob", ENOUGH, SHORT),
        ("bob", f"{ENOUGH}, erin", OK),
        ("alice/stick", ENOUGH, OK),
        ("carol/phone", f"{ENOUGH}, carol/phone rejects", VETOED),
    ],
)
def test_a_revoked_key_cannot_request_or_approve_but_its_rejection_still_counts(
    void: str, decisions: str, expected: str
) -> None:
    assert verdict(count(ceremony_of(decisions), FIRST.policy, {key(void).id})) == expected


@pytest.mark.parametrize(
    ("case", "changes", "expected"),
    [
        ("somebody else has left", {"signers": FIRST.signers_with(without="erin")}, OK),
        ("an approver has left", {"signers": FIRST.signers_with(without="bob")}, SHORT),
        ("an approver has a new key", {"signers": FIRST.signers_with(signer("bob/2", "engineering"))}, SHORT),
        ("the requester has left", {"signers": FIRST.signers_with(without="rita")}, INVALID),
        ("the rule is gone", {"rules": ()}, INVALID),
    ],
)
def test_a_recount_under_a_later_policy_uses_that_policys_signers_and_rules(
    case: str, changes: dict[str, Any], expected: str
) -> None:
    assert verdict(count(ceremony_of(), policy_with(**changes))) == expected, case
