# SPDX-License-Identifier: Apache-2.0
"""Tests of the policy and key commands that do not need a real coordinator."""

import pytest

from quorumseal.frozen import replace
from quorumseal.policy.fingerprints import fingerprint
from tests.harness.agents import write_key
from tests.harness.cli_org import CliOrg
from tests.harness.documents import signer
from tests.harness.keys import key


def test_doctor_and_join_work_after_a_rotated_key_is_deleted(people: CliOrg) -> None:
    home = people.agent_factory.home("rita")
    org = people.org
    next_key = write_key(home.directory / "next.key", "rita/next")
    home.write_settings(replace(home.read_settings(), next_key=str(next_key)))
    others = [listed for listed in org.state.policy.signers if listed.name != "rita"]
    org.change(signers=(*others, signer("rita/next", "managers")))
    (home.directory / "signing.key").unlink()
    people.run("rita", f"doctor --home {home.directory}")
    assert people.run("rita", "join --json").json["key"] == fingerprint(key("rita/next"))


def test_policy_edit_reports_saved_edits_when_the_coordinator_is_unreachable(
    people: CliOrg, monkeypatch: pytest.MonkeyPatch
) -> None:
    people.run("alice", "list")
    people.link.is_down = True
    monkeypatch.setenv("VISUAL", "true")
    assert "Your edits are saved" in people.run("alice", "policy edit --yes", exit_code=7).text


@pytest.mark.parametrize("why", ["TEXT", "\N{RIGHT-TO-LEFT OVERRIDE}lost"])
def test_key_block_refuses_a_placeholder_reason_or_one_with_hidden_characters(
    people: CliOrg, why: str
) -> None:
    assert (
        people.refused("alice", f"key block dan --reason {why} --yes", exit_code=2).code == "usage.arguments"
    )


def test_an_agent_cosigns_nothing_before_its_owner_has_confirmed_the_organization(people: CliOrg) -> None:
    """This is specification rule W2."""
    home = people.agent_factory.home("alice")
    home.trust_file.unlink()
    (home.directory / "enrolled").touch()
    people.org.change()
    assert "[prompt.declined]" in people.run("alice", "join", "", exit_code=3).text
    assert people.run("alice", "list", exit_code=3).code == "home.unconfirmed"
    assert people.link.cosigned == []
    assert not home.trust_file.exists()

    people.run("alice", "join", "yes")
    assert people.link.cosigned
    assert people.org.state.signed.root_digests[0] in home.trust_file.read_text()


def test_the_verification_code_counts_only_the_entries_of_the_current_log(people: CliOrg) -> None:
    people.link.start_new_log()
    code = people.run("dan", "policy show --json").json["code"]
    state = people.org.state
    assert int(code.partition(":")[0]) == state.size - state.first < state.size
    people.run("alice", f"join --yes --code '{code}'")


@pytest.mark.parametrize("address", ["coordinator.acme.example:7443", "127.0.0.1:7443", "localhost:7443"])
def test_join_with_yes_requires_a_verification_code_at_any_address(people: CliOrg, address: str) -> None:
    home = people.agent_factory.home("alice")
    home.write_settings(replace(home.read_settings(), coordinator=address))
    home.trust_file.unlink()
    (home.directory / "enrolled").touch()
    assert people.run("alice", "join --yes", exit_code=3).code == "join.code"
    assert people.link.cosigned == []
    assert not home.trust_file.exists()
