# SPDX-License-Identifier: Apache-2.0
"""Tests that ``list`` leads people to complete a key block, and then to revoke the keys."""

import pytest

from quorumseal.frozen import replace
from tests.harness.cli_org import CliOrg
from tests.harness.keys import key

pytestmark = pytest.mark.slow
STILL_TRUSTED = "Keys of dan are blocked, but users still trust them"


@pytest.mark.parametrize("labels", ["dan dan/spare dan/witness", "dan/spare"])
def test_list_has_the_command_that_blocks_exactly_the_requested_keys(people: CliOrg, labels: str) -> None:
    key_ids = frozenset(key(label).id for label in labels.split())
    people.org.block("dan", "alice", keys=key_ids)
    assert "asked to block" not in people.run("alice", "list").text

    screen = people.run("bob", "list").text
    assert "alice asked to block keys of dan." in screen
    _, _, arguments = screen.rpartition("quorumseal ")
    people.run("bob", f"{arguments} --yes")

    assert people.org.state.blocked == key_ids
    assert "asked to block" not in people.run("carol", "list").text


def test_the_first_signer_of_a_block_sees_that_it_still_waits(people: CliOrg) -> None:
    people.org.block("dan", "alice")
    screen = people.run("alice", "list").text
    assert screen.startswith("! Your block of dan's keys needs a second person.")
    assert screen.endswith("Ask a colleague to run: quorumseal key block dan")

    people.org.block("dan", "bob")
    assert "second person" not in people.run("alice", "list").text


def test_list_shows_a_blocked_key_in_red_to_the_administrators_who_have_to_act(people: CliOrg) -> None:
    people.org.block("dan", "alice bob")
    screen = people.run("alice", "list").text
    assert screen.startswith(f"✗ {STILL_TRUSTED}.")
    assert "quorumseal team reset dan --since TIME" in screen
    assert screen.endswith("quorumseal policy sign --since TIME")
    assert people.run("alice", "list --json").json["to_revoke"] == ["dan"]
    assert STILL_TRUSTED not in people.run("rita", "list").text


def test_a_blocked_key_is_not_red_for_an_administrator_who_has_signed_a_remedy(people: CliOrg) -> None:
    org = people.org
    org.block("dan", "alice bob")
    proposal = org.propose("alice", notes=replace(org.settings, unblocks=org.state.blocked).to_json())
    people.link.put_proposal(proposal)

    assert people.run("alice", "list").text.startswith(f"○ {STILL_TRUSTED}. A policy change is waiting")
    screen = people.run("bob", "list").text
    assert screen.startswith(f"✗ {STILL_TRUSTED}.")
    assert screen.endswith("quorumseal policy sign")


@pytest.mark.parametrize("command", ["doctor", "policy show"])
def test_other_screens_also_suggest_the_time_of_the_theft(people: CliOrg, command: str) -> None:
    people.org.block("dan", "alice bob")
    screen = people.run("alice", command, exit_code=None).text
    assert STILL_TRUSTED in screen
    assert "quorumseal policy sign --since TIME" in screen
