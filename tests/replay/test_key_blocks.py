# SPDX-License-Identifier: Apache-2.0
"""Tests for whose votes are needed to block which keys."""

from typing import Any

import pytest

from quorumseal.replay.key_blocks import all_blocks, keys_of
from quorumseal.statements.notes import KeyBlock
from tests.harness.documents import DAY, MINUTE, signer
from tests.harness.in_memory_org import POLICY, InMemoryOrg
from tests.harness.keys import key_ids
from tests.kernel.results import FOREIGN, OK
from tests.rules.submission_helpers import declares


@pytest.mark.parametrize(
    ("owner", "by", "blocked"),
    [
        ("carol", "carol", "carol carol/witness"),
        ("ci", "ci", "ci ci/witness"),
        ("bob", "bob", "bob bob/witness"),
        ("dan", "dan", "dan"),  # a thief leaves him his spare key, and his agent
        ("dan", "dan alice", "dan dan/spare dan/witness"),
        ("carol", "alice", ""),
        ("carol", "dan dan/spare", ""),
        ("carol", "alice rita", "carol carol/witness"),
    ],
)
def test_a_key_is_blocked_by_its_owner_alone_or_by_two_other_people(
    owner: str, by: str, blocked: str
) -> None:
    org = InMemoryOrg()
    for blocker in by.split():
        org.wait(MINUTE)
        org.block(owner, blocker)
    assert org.state.blocked == key_ids(blocked)
    assert len(all_blocks(org.store)) == len(by.split())


def test_a_key_is_blocked_only_if_the_deciding_block_statement_names_it() -> None:
    org = InMemoryOrg()
    org.block("dan", "alice")
    org.block("dan", "dan/spare", keys=key_ids("dan"))
    assert org.state.blocked == key_ids("dan")


@pytest.mark.parametrize(
    ("by", "changes", "expected"),
    [
        ("bob", {}, OK),
        ("alice", {}, "block.repeated"),
        ("ci", {}, "statement.not_allowed block"),
        ("bob/phone", {}, "statement.passkey"),
        ("bob", {"keys": key_ids("alice")}, "block.keys"),
        ("bob", {"keys": key_ids("log")}, "block.keys"),
        ("bob", {"keys": frozenset()}, "block.keys"),
        ("bob", {"policy": FOREIGN}, "statement.policy"),
    ],
)
def test_a_repeated_or_unauthorized_key_block_is_refused(
    by: str, changes: dict[str, Any], expected: str
) -> None:
    org = InMemoryOrg()
    org.block("carol", "alice")
    org.wait(MINUTE)
    usual = {"policy": org.state.policy.digest, "keys": keys_of("carol", POLICY, org.state.root)}
    assert declares(org, KeyBlock, by, owner="carol", **usual | changes) == expected


@pytest.mark.parametrize("between", ["a week", "a policy", "her own block"])
def test_a_block_vote_expires_after_a_week_a_policy_change_or_a_block_of_the_voter(between: str) -> None:
    org = InMemoryOrg()
    org.block("carol", "alice")
    if between == "a week":
        org.wait(7 * DAY)
    elif between == "a policy":
        org.change()
    else:
        org.block("alice", "alice")
    org.block("carol", "bob")
    assert not org.state.blocked & key_ids("carol")


def test_a_key_stays_blocked_for_as_long_as_the_policy_lists_it() -> None:
    org = InMemoryOrg()
    org.block("dan", "alice bob")
    org.change(
        signers=tuple(
            signer("dan/2 dan/spare", "security") if member.name == "dan" else member
            for member in POLICY.signers
        )
    )
    assert org.state.blocked == key_ids("dan/spare dan/witness")
