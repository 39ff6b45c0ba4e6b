# SPDX-License-Identifier: Apache-2.0
"""Tests for the validation of roots and policies (P3, P4)."""

from datetime import timedelta
from typing import Any, Final

import pytest

from quorumseal.frozen import replace
from quorumseal.kernel.policy import Action, ReleaseKey, Rule, Witness
from tests.harness.documents import DAY, log, names, need, revoked_keys, rule
from tests.harness.example_org import FIRST, ROOT, TWO
from tests.harness.keys import key
from tests.kernel.ceremonies import policy_with
from tests.kernel.results import FOREIGN, MALFORMED, OK, answer, reread

INVALID = "policy.invalid"
SECOND = timedelta(seconds=1)
ONE: Final = (need("a"),)
RELEASE: Final = rule("release", TWO, "a")
NAMESAKES: Final = tuple(Witness(name="acme.example/w", key=key(label)) for label in ("one", "other"))


@pytest.mark.parametrize(
    ("case", "draft", "expected"),
    [
        ("one seat releases", rule("release", ONE, "a"), OK),
        ("one seat revokes", rule("revoke", ONE, "a"), OK),
        ("a role twice", rule("release", (need("a"), need("a", 2)), "a"), INVALID),
        ("the requester alone", rule("release", ONE, "a", requester_counts=True), INVALID),
        ("the requester and one more", rule("release", (need("a", 2),), "a", requester_counts=True), OK),
        ("the requester and two more", rule("release", (need("a", 3),), "a", requester_counts=True), OK),
        ("one seat holds", rule("hold", ONE, "a", requester_counts=False), INVALID),
        ("one seat breaks glass", rule("break-glass", ONE, "a", requester_counts=False), INVALID),
        ("a release that ends", rule("release", TWO, "a", duration=DAY), INVALID),
        ("a revocation that ends", rule("revoke", TWO, "a", duration=DAY), INVALID),
        ("an endless hold", rule("hold", TWO, "a", duration=None), INVALID),
        ("an endless break-glass", rule("break-glass", TWO, "a", duration=None), INVALID),
        ("no time", rule("hold", TWO, "a", duration=0 * SECOND), INVALID),
        ("a second", rule("hold", TWO, "a", duration=SECOND), OK),
        ("14 days", rule("break-glass", TWO, "a", duration=14 * DAY), OK),
        ("a second more", rule("break-glass", TWO, "a", duration=14 * DAY + SECOND), INVALID),
    ],
)
def test_only_temporary_rules_have_a_duration_and_no_rule_lets_one_person_act_alone(
    case: str, draft: Rule, expected: str
) -> None:
    assert answer(reread, draft) == expected, case


def test_a_root_quorum_with_a_duplicate_role_is_refused() -> None:
    assert answer(reread, replace(ROOT, quorum=(need("root"), need("root", 2)))) == INVALID


@pytest.mark.parametrize(
    ("case", "changes", "expected"),
    [
        ("no rules", {"rules": ()}, OK),
        ("rules for different products", {"rules": (RELEASE, replace(RELEASE, products=names("gizmo")))}, OK),
        ("two for one product", {"rules": (RELEASE, replace(RELEASE, products=names("gadget")))}, INVALID),
        ("a witness's name twice", {"log": replace(log("alice"), witnesses=NAMESAKES)}, INVALID),
        ("a signer's key signs the log", {"log": log("alice", by="bob")}, INVALID),
        ("a witness's key signs the log", {"log": log("alice", by="alice/witness")}, INVALID),
        (
            "a signer's key releases",
            {"release_keys": (ReleaseKey(key=key("bob"), products=names("")),)},
            INVALID,
        ),
        ("a former key is revoked", {"revoked_keys": revoked_keys("bob/old")}, OK),
        ("a signer's key is revoked", {"revoked_keys": revoked_keys("bob/old bob/phone")}, INVALID),
        ("the log's key is revoked", {"revoked_keys": revoked_keys("log")}, INVALID),
        ("a witness's key is revoked", {"revoked_keys": revoked_keys("carol/witness")}, INVALID),
        ("a release key is revoked", {"revoked_keys": revoked_keys("release-key")}, INVALID),
    ],
)
def test_a_policy_with_duplicates_or_a_revoked_key_in_use_is_refused(
    case: str, changes: dict[str, Any], expected: str
) -> None:
    assert answer(reread, policy_with(**changes)) == expected, case


@pytest.mark.parametrize(
    ("witnesses", "threshold", "expected"),
    [(0, 1, OK), (64, 32, OK), (65, 1, MALFORMED), (1, 0, MALFORMED), (64, 33, MALFORMED)],
)
def test_a_log_has_at_most_64_witnesses_and_a_threshold_from_1_to_32(
    witnesses: int, threshold: int, expected: str
) -> None:
    assert answer(reread, log("alice " * witnesses, threshold)) == expected


def test_a_rule_is_found_by_action_and_product() -> None:
    rules = RELEASE, replace(RELEASE, products=names("gizmo")), rule("hold", TWO, "a")
    policy = policy_with(rules=rules)
    assert policy.find_rule(Action.RELEASE, "gadget") == rules[0]
    assert policy.find_rule(Action.RELEASE, "gizmo") == rules[1]
    assert policy.find_rule(Action.HOLD, "gadget") == rules[2]
    assert policy.find_rule(Action.HOLD, "gizmo") is None


def test_a_policys_lineage_is_its_history_followed_by_its_own_digest() -> None:
    policy = policy_with(history=(FOREIGN, FIRST.policy.digest))
    assert policy.lineage == (FOREIGN, FIRST.policy.digest, policy.digest)


def test_the_duration_of_a_rule_has_the_name_that_the_specification_gives_it() -> None:
    assert rule("hold", TWO, "a", duration=DAY).to_json()["lasts_seconds"] == 86_400
