# SPDX-License-Identifier: Apache-2.0
import json
from itertools import combinations_with_replacement

import pytest

from quorumseal.frozen import replace
from quorumseal.kernel.policy import Action, Policy, Root
from quorumseal.kernel.quorum import count_seats, fill_seats
from quorumseal.messages.formatting import quorum_text
from quorumseal.messages.policy_summary import describe_policy
from quorumseal.messages.policy_warnings import notice_texts
from quorumseal.policy.bootstrap import preview_first_policy, read_initial_signers
from quorumseal.policy.policy_file_reader import read_policy_config
from quorumseal.policy.policy_warnings import find_warnings
from tests.harness.documents import DAY, START, need, rule, signer
from tests.harness.policy_files import suggest_policy_file
from tests.policy.harness import FILE, error_of

ANY_TWO = "any 2 people"


def suggested(roles: str) -> str:
    """Return the default policy for a team. In ``a b+c``, p0 has the role a, and p1 has b and c."""
    people = {f"p{number}": set(held.split("+")) for number, held in enumerate(roles.split())}
    return suggest_policy_file("acme", ["widget"], people)


def founded(file: str) -> tuple[Root, Policy]:
    return preview_first_policy(read_policy_config(file), at=START)


@pytest.mark.parametrize(
    ("roles", "release", "requester_counts", "revoke", "break_glass", "root"),
    [
        ("a b", "1 approval each from a and b", True, ANY_TWO, ANY_TWO, 2),
        ("a a", ANY_TWO, True, ANY_TWO, ANY_TWO, 2),
        ("a+b c", "1 approval each from a and c", True, ANY_TWO, ANY_TWO, 2),
        ("a b c", "1 approval each from a, b, and c", True, ANY_TWO, ANY_TWO, 2),
        ("a a a", ANY_TWO, False, ANY_TWO, ANY_TWO, 2),
        ("a a b b", "1 approval each from a and b", False, ANY_TWO, ANY_TWO, 2),
        ("a a b c", "1 approval each from a, b, and c", True, ANY_TWO, ANY_TWO, 3),
        (
            "a a a b b c c",
            "1 approval each from a, b, and c",
            False,
            "1 approval each from a, b, and c",
            "1 approval each from a and b",
            4,
        ),
    ],
)
def test_default_quorums_can_be_met_for_each_team_whoever_the_requester_is(
    roles: str, release: str, requester_counts: bool, revoke: str, break_glass: str, root: int
) -> None:
    first, policy = founded(suggested(roles))
    assert [quorum_text(rule.quorum) for rule in policy.rules] == [release, revoke, break_glass, ANY_TWO]
    assert policy.rules[0].requester_counts == requester_counts
    assert count_seats(first.quorum) == root
    assert policy.log.threshold == 1
    assert policy.rules[1].veto == frozenset()
    assert not any("too few" in text.lower() for text in notice_texts(find_warnings(first, policy, at=START)))


@pytest.mark.parametrize(
    ("roles", "expected"),
    [
        ("engineering engineering release release security", "1 approval each from engineering and security"),
        ("a a b b c+security", "1 approval each from a and security"),
        ("security support support testing testing", "1 approval each from security and support"),
        ("security security security security security", ANY_TWO),
    ],
)
def test_the_default_emergency_quorum_includes_security(roles: str, expected: str) -> None:
    _, policy = founded(suggested(roles))
    emergency = policy.find_rule(Action.BREAK_GLASS, "widget")
    assert emergency is not None
    assert quorum_text(emergency.quorum) == expected


@pytest.mark.parametrize("size", [3, 4, 5, 6])
def test_no_default_revocation_needs_one_particular_person(size: int) -> None:
    for roles in combinations_with_replacement(["a", "b", "c", "a+b"], size):
        config = read_policy_config(suggested(" ".join(roles)))
        (revoke,) = (rule for rule in config.rules if rule.action is Action.REVOKE)

        for absent in config.people:
            others = {name: held | {"everyone"} for name, held in config.people.items() if name != absent}
            assert len(fill_seats(revoke.quorum, others)) == count_seats(revoke.quorum), roles


def test_a_policy_with_only_one_person_is_refused() -> None:
    assert "needs at least two people" in error_of(lambda: read_initial_signers(suggested("a+b")))


def test_a_team_of_two_is_warned_about_lost_keys_and_that_break_glass_needs_both() -> None:
    root, policy = founded(suggested("a b"))
    assert notice_texts(find_warnings(root, policy, at=START)) == [
        (
            "Every policy change requires p0 and p1. In case a key is lost, each of them should add a spare "
            'key with "quorumseal key rotate --spare".'
        ),
        "A regular release of widget is not possible if p0 or p1 is unavailable.",
        (
            "A break-glass release requires approval from 2 people, so it involves no fewer people than a "
            "regular release."
        ),
    ]


def test_a_sound_policy_has_no_warnings() -> None:
    root, policy = founded(FILE)
    assert find_warnings(root, policy, at=START) == []


ALL_FIVE = '"carol", "dan", "rita"]\nthreshold = 2\n[root.roles]'


@pytest.mark.parametrize(
    ("old", "new", "message"),
    [
        ("threshold = 2", "threshold = 1", "A single administrator, or anyone who steals their key"),
        ('"carol"]\nthreshold = 2', ALL_FIVE, "in the engineering role can change the policy on their own"),
        (
            "threshold = 2",
            "threshold = 1",
            "Only 1 of the administrators must agree to weaken a rule that requires 2",
        ),
        (
            'dan = ["security"]',
            "dan = []",
            "If carol requests a release of gadget or widget, too few people are left",
        ),
        ('"revoke"', '"hold"', "Releases of gadget or widget cannot be revoked"),
        (
            "{ engineering = 1, security = 1 }\nrequester_c",
            "{ security = 2 }\nrequester_c",
            "can have the same role",
        ),
        (
            "[root]",
            '[witnesses]\nmembers = ["ci"]\n[root]',
            "No release can become valid while the agent of ci is offline",
        ),
        ("\norg", "expires = 2027-03-01\norg", "Nothing can be released from 1 Mar 2027 on"),
    ],
)
def test_each_policy_weakness_produces_its_warning(old: str, new: str, message: str) -> None:
    warnings = find_warnings(*founded(FILE.replace(old, new)), at=START + DAY)
    assert any(message in text for text in notice_texts(warnings))


@pytest.mark.parametrize(
    ("others", "requester_counts", "action", "requesters"),
    [
        ("pia/phone", True, "release", "alice"),
        ("pia/phone quinn/phone", False, "revoke", "alice"),
        ("pia/phone bob", True, "release", None),
        ("pia/phone", True, "break-glass", None),
    ],
)
def test_a_policy_warns_if_a_phone_would_have_only_the_requesters_review(
    others: str, requester_counts: bool, action: str, requesters: str | None
) -> None:
    root, policy = founded(FILE)
    signers = (
        signer("alice", "engineering managers"),
        *(signer(name, "engineering") for name in others.split()),
    )
    rules = (rule(action, (need("engineering", 2),), "managers", requester_counts=requester_counts),)
    texts = notice_texts(find_warnings(root, replace(policy, signers=signers, rules=rules), at=START))
    warned = [text.split()[1] for text in texts if "because a phone can approve only after" in text]
    assert warned == ([requesters] if requesters else [])


def test_the_policy_summary_describes_every_part_of_the_policy() -> None:
    config = read_policy_config(FILE)
    root, policy = preview_first_policy(
        replace(config, settings=replace(config.settings, demo=True)), at=START
    )
    others = "pat (no role; 0 keys), rita (managers)"
    anyone = "who can include the requester. Anyone on the team can request it."
    release = (
        "Requires 1 approval each from engineering and security, not counting the requester. "
        "The managers role can request it. The security role can veto it."
    )
    break_glass = (
        "An emergency release that expires after 2 days unless it gets the regular approvals. Requires "
        f"1 approval from engineering and 1 approval from security (with the scan check), {anyone} "
        "A request can waive the scan check."
    )
    emergencies = (
        "At most 3 per product and quarter. Each waits 10 minutes if it can be vetoed, and needs an "
        "incident report within 3 days."
    )
    witnesses = (
        "Before a release is valid, the agent of alice, bob, carol, dan, or rita must verify and cosign "
        "the log. This prevents the coordinator from rewriting the log unnoticed."
    )
    people, (label, machine), *rest = describe_policy(root, policy)
    assert label == "Machine signer"
    assert machine.partition(" sha256:")[0] == "ci (managers)"
    assert [people, *rest] == [
        ("People", f"alice (engineering), bob (engineering), carol (security), dan (security), {others}"),
        ("Products", "gadget and widget"),
        ("  Release", release),
        ("  Revoke", f"Requires any 2 people, {anyone}"),
        ("Products", "gadget"),
        ("  Break-glass", break_glass),
        ("Deadline", "5 days, with up to 2 extensions."),
        ("Emergencies", emergencies),
        ("Demo", 'One person has all the keys, so "quorumseal verify" rejects these releases by default.'),
        ("Witnesses", witnesses),
        (
            "Administrators",
            (
                "Every part of this policy can be changed by any 2 of alice, bob, and carol, "
                "even without security."
            ),
        ),
    ]


def test_the_policy_summary_does_not_truncate_long_lists_of_people() -> None:
    everyone = json.dumps([f"p{number}" for number in range(30)])
    file = suggested("a " * 30).replace("[root]\n", f"[root]\nmembers = {everyone}\n")
    lines = dict(describe_policy(*founded(file)))
    assert all(
        f"p{number}" in lines[label]
        for number in range(30)
        for label in ("People", "Witnesses", "Administrators")
    )


@pytest.mark.parametrize(("product", "is_warned"), [("widget", True), ("gadget", False)])
def test_a_break_glass_rule_is_compared_only_with_the_release_rule_of_its_product(
    product: str, is_warned: bool
) -> None:
    """A regular release needs three people for gadget and two for widget, and an emergency needs two."""
    file = FILE.replace('products = ["gadget"]', f'products = ["{product}"]')
    file = file.replace('products = ["widget", "gadget"]', 'products = ["gadget"]', 1)
    file += '[[rule]]\naction = "release"\nproducts = ["widget"]\nquorum = { everyone = 1 }\n'

    kinds = {warning.kind for warning in find_warnings(*founded(file), at=START)}

    assert ("break_glass_no_easier" in kinds) == is_warned


@pytest.mark.parametrize(("with_source", "is_warned"), [("widget", True), ("gadget", False)])
def test_a_provenance_check_without_a_source_produces_a_warning(with_source: str, is_warned: bool) -> None:
    file = FILE.replace("scan", "provenance") + f'[sources]\n{with_source} = "github.com/acme/code"\n'
    texts = " ".join(notice_texts(find_warnings(*founded(file), at=START)))
    assert ("No release of gadget can pass the provenance check" in texts) == is_warned


def test_unreadable_settings_produce_no_warning_about_sources() -> None:
    root, policy = founded(FILE.replace("scan", "provenance"))
    warnings = find_warnings(root, replace(policy, notes={"sources": 1}), at=START)
    assert "provenance_without_source" not in {warning.kind for warning in warnings}
