# SPDX-License-Identifier: Apache-2.0
"""Tests for the chain of signatures from a pinned root to a policy (P1, P2)."""

from typing import Final

import pytest

from quorumseal.frozen import replace
from quorumseal.kernel.root_chain import SignedPolicy, open_policy
from tests.harness.documents import PolicyFixture, need, revoked_keys, sign, signer
from tests.harness.example_org import FIRST, ROOT
from tests.kernel.results import FOREIGN, MALFORMED, OK, answer, reread

ANN: Final = PolicyFixture.create_first(
    replace(ROOT, quorum=(need("root"),), signers=(signer("ann", "root"),)), FIRST.policy, "ann"
)
BEN: Final = ANN.next("ben", root=replace(ANN.root, signers=(signer("ben", "root"),)), root_by="ann")
CY: Final = BEN.next("cy", root=replace(ANN.root, signers=(signer("cy", "root"),)), root_by="ben")
ROOTS: Final = {
    "ann": sign(ANN.root, "ann"),
    "ben": sign(BEN.root, "ann"),
    "cy": sign(CY.root, "ben"),
    "ben-by-himself": sign(BEN.root, "ben"),
    "cy-by-ann": sign(CY.root, "ann"),
}
MIXED: Final = replace(
    ROOT,
    quorum=(need("board"), need("staff", 1, "never-judged")),
    signers=(
        signer("ann ann/stick", "board staff"),
        signer("ben ben/phone", "board"),
        signer("cy", "guests"),
        signer("bot", "board staff", machine=True),
    ),
)


@pytest.mark.parametrize(
    ("case", "roots", "pinned", "expected"),
    [
        ("the first is pinned", "ann ben cy", ANN, OK),
        ("the middle one", "ann ben cy", BEN, OK),
        ("the last", "ann ben cy", CY, OK),
        ("earlier roots are left out", "ben cy", BEN, OK),
        ("the pinned one is left out", "ben cy", ANN, "root.not_pinned"),
        ("a gap before the pinned one", "ann cy", CY, "root.chain"),
        ("a gap further back", "ben ben cy", CY, "root.chain"),
        ("a gap after it", "ann cy-by-ann", ANN, "root.chain"),
        ("it stands twice, and the first is taken", "ann ben cy cy", CY, "root.quorum"),
        ("a root vouches for itself", "ann ben-by-himself cy", ANN, "root.quorum"),
        ("a retired root signs", "ann ben cy-by-ann", ANN, "root.quorum"),
        ("signatures up to the pinned one are not judged", "ann ben-by-himself cy-by-ann", CY, OK),
    ],
)
def test_roots_must_form_a_chain_that_includes_the_pinned_root(
    case: str, roots: str, pinned: PolicyFixture, expected: str
) -> None:
    signed = replace(CY.signed, roots=tuple(ROOTS[name] for name in roots.split()))
    assert answer(open_policy, signed, pinned.root.digest) == expected, case


def test_open_policy_returns_the_policy_of_a_valid_root_chain() -> None:
    assert open_policy(CY.signed, ANN.root.digest) == CY.policy


@pytest.mark.parametrize(
    ("case", "signed", "expected"),
    [
        ("a retired root signed", BEN.next("ann").signed, "root.quorum"),
        (
            "it names another",
            replace(BEN.signed, policy=sign(replace(BEN.policy, root=FOREIGN), "ben")),
            "root.chain",
        ),
        (
            "it revokes a key of its root",
            BEN.next("ben", revoked_keys=revoked_keys("ben")).signed,
            "policy.invalid",
        ),
        ("it revokes a key of a retired root", BEN.next("ben", revoked_keys=revoked_keys("ann")).signed, OK),
        ("it is a root", replace(BEN.signed, policy=ROOTS["cy"]), "format.unknown"),
        ("it is not read before it is vouched for", replace(BEN.signed, policy=ROOTS["ann"]), "root.quorum"),
    ],
)
def test_a_policy_must_name_and_be_signed_by_the_latest_root(
    case: str, signed: SignedPolicy, expected: str
) -> None:
    assert answer(open_policy, signed, ANN.root.digest) == expected, case


@pytest.mark.parametrize(
    ("case", "by", "expected"),
    [
        ("two persons", "ann ben", OK),
        ("a security key, and a stranger", "ann/stick ben mallory", OK),
        ("one person with two keys and two roles", "ann ann/stick", "root.quorum"),
        ("a passkey", "ann ben/phone", "root.quorum"),
        ("a machine", "ben bot", "root.quorum"),
        ("a person in another role", "ben cy", "root.quorum"),
    ],
)
def test_a_root_quorum_counts_distinct_people_and_excludes_passkeys_and_machine_signers(
    case: str, by: str, expected: str
) -> None:
    first = PolicyFixture.create_first(MIXED, FIRST.policy, by)
    assert answer(open_policy, first.signed, first.root.digest) == expected, case


@pytest.mark.parametrize(("size", "expected"), [(0, MALFORMED), (1, OK), (1000, OK), (1001, MALFORMED)])
def test_a_policy_comes_with_one_to_a_thousand_roots(size: int, expected: str) -> None:
    unread = replace(ROOTS["ann"], payload=b"{}")
    assert answer(reread, replace(ANN.signed, roots=(unread,) * size)) == expected
