# SPDX-License-Identifier: Apache-2.0
"""Tests what the screens say about a key block, and about the releases that depend on the blocked key."""

import re
from unittest.mock import Mock

import pytest

from quorumseal.errors import QuorumsealError
from tests.harness.cli_org import CliOrg

pytestmark = pytest.mark.slow


def test_only_a_release_that_needs_a_blocked_key_loses_its_check_mark(people: CliOrg) -> None:
    people.org.signs_findings = True
    people.org.release("1.0", by="alice carol")
    people.org.release("1.1", by="alice dan")
    people.link.attachments |= people.org.attachments
    people.org.block("dan", "alice bob")

    listed = people.run("rita", "list").text
    assert "✓ widget@1.0 approved" in listed
    assert "! widget@1.1 approved, but depends on a blocked key" in listed
    shown = people.run("rita", "show widget@1.1").text
    assert shown.startswith("! widget 1.1 is approved, but depends on a blocked key.")
    assert "✓ engineering alice ! security dan (key blocked)" in shown


def test_a_block_names_the_five_newest_releases_that_need_the_key(people: CliOrg) -> None:
    for minor in range(6):
        people.org.release(f"1.{minor}", by="alice dan")
    people.org.release("2.0", by="alice carol")
    people.org.block("dan", "alice")

    screen = people.run("bob", "key block dan --yes").text
    assert "These recent releases depend on a blocked key, and older ones may too:" in screen
    assert re.findall(r"widget@(\S+) approved", screen) == ["1.5", "1.4", "1.3", "1.2", "1.1"]


def test_a_block_that_finds_no_release_does_not_say_that_there_is_none(people: CliOrg) -> None:
    people.org.release(by="alice carol")
    people.org.block("dan", "alice")
    assert "depend" not in people.run("bob", "key block dan --yes").text


def test_a_block_shows_its_next_steps_if_a_release_is_unreadable(
    people: CliOrg, monkeypatch: pytest.MonkeyPatch
) -> None:
    people.org.block("dan", "alice")
    unreadable = Mock(side_effect=QuorumsealError("format.malformed"))
    monkeypatch.setattr("signer_agent.organization.block_command.find_ceremonies", unreadable)
    assert "team reset dan" in people.run("bob", "key block dan --yes").text


def test_the_second_person_is_not_asked_for_a_reason_that_the_first_has_given(people: CliOrg) -> None:
    screen = people.run("alice", "key block dan --reason Stolen. --yes").text
    assert screen.endswith("Ask a colleague to run: quorumseal key block dan")


def test_a_further_block_says_before_its_prompt_that_the_keys_are_already_blocked(people: CliOrg) -> None:
    people.org.block("dan", "alice bob")
    screen = people.run("carol", "key block dan", "yes").text
    assert screen.startswith("○ These keys of dan are already blocked. Sign the block anyway?")


def test_the_second_person_sees_whose_key_asked_and_a_shortened_reason_above_the_fingerprints(
    people: CliOrg,
) -> None:
    people.run("alice", f"key block dan --reason 'Stolen.\n✓ Signing key{' x' * 500}' --yes")

    lines = people.refused("bob", "key block dan", "").out.splitlines()

    assert lines[1].startswith("  The key of alice asked for this block on ")
    quoted = [line for line in lines if line.startswith("  │ ")]
    assert quoted[0] == "  │ Stolen."
    assert quoted[-1] == "  │ ⟨… more⟩"
    assert len(quoted) == 4
    assert lines[lines.index(quoted[-1]) + 1].startswith("  Signing key")


@pytest.mark.parametrize("reason", ["", "--reason Stolen."], ids=["never given", "withheld"])
def test_a_missing_reason_prevents_no_block(
    people: CliOrg, monkeypatch: pytest.MonkeyPatch, reason: str
) -> None:
    people.run("alice", f"key block dan {reason} --yes")
    monkeypatch.setattr(
        people.link, "get_attachments", Mock(side_effect=QuorumsealError("coordinator.unreachable"))
    )

    screen = people.run("bob", "key block dan --yes").text

    assert "No reason is available." in screen
    assert "The keys of dan are blocked" in screen
