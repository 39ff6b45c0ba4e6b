# SPDX-License-Identifier: Apache-2.0
"""Whose word blocks which keys."""

from typing import Any

from quorumseal.rules.key_blocks import all_blocks, keys_of
from quorumseal.rules.notes import KeyBlock
from tests.harness.documents import DAY, MINUTE, signer
from tests.harness.in_memory_org import POLICY, InMemoryOrg
from tests.harness.keys import key, key_ids
from tests.harness.table_tests import for_each_row
from tests.kernel.results import FOREIGN, OK, TICK
from tests.rules.submission_helpers import declares

INVITATION = key("invitation")


@for_each_row(
    "owner, by, blocked",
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
def test_a_key_blocks_itself_and_two_persons_block_any(owner: str, by: str, blocked: str) -> None:
    office = InMemoryOrg()
    for each in by.split():
        office.wait(MINUTE)
        office.block(owner, each)
    assert office.state.blocked == key_ids(blocked)
    assert len(all_blocks(office.store)) == len(by.split())


def test_only_the_keys_that_both_name_are_blocked() -> None:
    office = InMemoryOrg()
    office.block("dan", "alice")
    office.block("dan", "dan/spare", keys=key_ids("dan"))
    assert office.state.blocked == key_ids("dan")


@for_each_row(
    "by, changes, expected",
    [
        ("bob", {}, OK),
        ("alice", {}, "block.repeated"),
        ("ci", {}, "block.not_allowed"),
        ("bob/phone", {}, "statement.passkey"),
        ("bob", {"keys": key_ids("alice")}, "block.keys"),
        ("bob", {"keys": key_ids("log")}, "block.keys"),
        ("bob", {"keys": frozenset()}, "block.keys"),
        ("bob", {"policy": FOREIGN}, "statement.policy"),
    ],
)
def test_a_block_that_adds_nothing_is_refused(by: str, changes: dict[str, Any], expected: str) -> None:
    office = InMemoryOrg()
    office.block("carol", "alice")
    office.wait(MINUTE)
    usual = {"policy": office.state.policy.digest, "keys": keys_of("carol", POLICY, office.state.root)}
    assert declares(office, KeyBlock, by, owner="carol", **usual | changes) == expected


@for_each_row("between", ["a week", "a policy", "her own block"])
def test_a_thief_completes_no_word_that_has_lapsed(between: str) -> None:
    office = InMemoryOrg()
    office.block("carol", "alice")
    if between == "a week":
        office.wait(7 * DAY)
    elif between == "a policy":
        office.change()
    else:
        office.block("alice", "alice")
    office.block("carol", "bob")
    assert not office.state.blocked & key_ids("carol")


@for_each_row(
    "first, second, counts",
    [("alice", "bob", True), ("", "bob", False), ("alice", "dan/spare", False), ("dan", "bob", False)],
)
def test_only_the_second_colleague_invites(first: str, second: str, *, counts: bool) -> None:
    office = InMemoryOrg()
    office.block("dan", first, invitation=key("another"))
    office.block("dan", second, invitation=INVITATION)
    assert office.state.invitations(at=office.now + 7 * DAY - TICK) == [("dan", INVITATION)] * counts
    assert not office.state.invitations(at=office.now + 7 * DAY)


def test_an_invitation_ends_with_the_key_that_gave_it() -> None:
    office = InMemoryOrg()
    office.block("dan", "alice bob", invitation=INVITATION)
    office.block("bob", "bob")
    assert not office.state.invitations(at=office.now)


def test_a_block_lasts_while_a_policy_lists_the_key() -> None:
    office = InMemoryOrg()
    office.block("dan", "alice bob")
    office.change(
        signers=tuple(
            signer("dan/2 dan/spare", "security") if each.name == "dan" else each for each in POLICY.signers
        )
    )
    assert office.state.blocked == key_ids("dan/spare dan/witness")
