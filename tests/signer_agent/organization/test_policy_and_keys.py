# SPDX-License-Identifier: Apache-2.0
from datetime import UTC, datetime

import pytest

from tests.harness.process_org import OPERATOR, ProcessOrg

pytestmark = pytest.mark.slow


def test_init_refuses_a_policy_file_that_is_not_text(team: ProcessOrg) -> None:
    (team.computer(OPERATOR) / "policy.toml").write_bytes(b"\xff\x1b[2J")
    refused = team.run(OPERATOR, "coordinator init acme --policy policy.toml", exit_code=2)
    assert refused.code == "usage.file"
    assert "\x1b" not in refused.err


def test_an_edited_policy_is_checked_and_becomes_active_as_soon_as_it_is_signed(team: ProcessOrg) -> None:
    team.create_organization()
    file = team.computer("alice") / "policy.toml"
    text = team.run("alice", "policy show --toml").out
    file.write_text(text)
    assert team.run("alice", "policy edit policy.toml --yes", exit_code=3).code == "policy.unchanged"
    file.write_text(text.replace("release = 1, ", ""))
    assert team.run("alice", "policy edit policy.toml", exit_code=2).code == "usage.no_terminal"

    team.environment = {"VISUAL": "sed -i s/5d/soon/"}
    assert "Your edits are saved" in team.run("bob", "policy edit --yes", exit_code=3).text
    team.environment = {"VISUAL": "sed -i s/5d/7d/"}
    team.run("alice", f"request widget@1.0 {team.build('1.0')} --yes")
    longer = team.run("bob", "policy edit --yes --json").json["proposal"]
    [difference] = team.run("alice", "policy edit policy.toml --yes --json").json["differences"]
    assert difference["about"] == "release"
    assert difference["weakens"] is True
    assert team.run("carol", "policy sign --yes", exit_code=3).code_and_cause == "proposal.name several"
    assert len(longer) * 5 >= 256, "or two proposals could be made with one name"
    assert (
        team.run("carol", f"policy sign {longer[:-1]} --yes", exit_code=3).code_and_cause
        == "proposal.name unknown"
    )
    signed = team.run("carol", f"policy sign {longer} --yes").text
    assert "will interrupt the release request for widget 1.0" in signed
    shown = team.run("alice", "policy show --json").json
    assert 'deadline = "7d"' in shown["toml"]
    assert shown["proposals"] == []


def test_a_stolen_laptop_is_blocked_and_its_keys_replaced(team: ProcessOrg) -> None:
    team.create_organization().release("1.0")
    for member in "alice", "bob":  # Their replicas are the evidence that 1.0 predates the theft.
        team.run(member, "list")
    theft = datetime.now(UTC).isoformat()
    team.release("1.1")
    first = team.run("alice", "key block carol --reason stolen --yes --json").json
    assert first["blocked"] is False
    assert "needs a second person" in team.run("alice", "key block carol").text
    thiefs = team.run("carol", "key rotate --no-passphrase --yes --json").json["key"]
    team.run("bob", "key block carol --yes")
    line = team.invite("reset carol")
    new = team.join("carol-new", line, "--no-passphrase --json").json["reply"]
    assert "Keys of carol are blocked" in team.run("bob", "policy show").text

    assert "The assumed time of the theft is" in team.run("alice", "policy sign", exit_code=2).text
    assert (
        team.run("alice", "policy sign --yes", exit_code=3).code_and_cause
        == "enrollment.unconfirmed fingerprint"
    )
    drafted = team.run("alice", f"policy sign --since {theft} --key {new} --yes").text
    assert "Add new keys for carol." in drafted
    assert thiefs not in drafted
    assert "It is waiting for bob." in drafted
    pasted = drafted.rpartition("quorumseal ")[2]
    name, option, since = pasted.split()[2:]
    assert option == "--since"
    assert datetime.fromisoformat(f"{since}Z") == datetime.fromisoformat(theft)
    for doubt in "--since 2020-01-01", f"--key carol/{thiefs}":
        assert team.run("bob", f"policy sign {name} {doubt} --yes", exit_code=3).code == "proposal.unsafe"
    signed = team.run("bob", f"{pasted} --key {new} --yes --json").json
    assert signed["adopted"] is True
    assert signed["void"] == ["widget@1.1"]
    assert team.state("1.0") == "approved"
    assert team.state("1.1") == "revoked"
    team.release("1.2", approvers="bob carol-new")


def test_an_owner_blocks_their_keys_alone_and_a_later_block_says_that_no_keys_remain(
    team: ProcessOrg,
) -> None:
    team.create_organization()
    assert team.run("alice", "key block carl --yes", exit_code=3).code_and_cause == "key.unlisted argument"
    assert "team reset carol" in team.run("carol", "key block carol --yes").text
    team.run("alice", "policy sign --yes")
    team.sign_proposal("bob")
    assert team.run("alice", "key block carol --yes").text.startswith("· Nothing was blocked")
    assert team.run("alice", "key block carol --yes --json").json["blocked"] is False


def test_with_two_administrators_keys_can_be_rotated_and_a_spare_key_replaces_a_lost_one(
    team: ProcessOrg,
) -> None:
    team.create_organization({"alice": "engineering", "bob": "security"})
    made = []
    for option in ("", "", "--spare"):
        made.append(team.run("bob", f"key rotate {option} --no-passphrase --yes --json").json)
        team.run("alice", f"policy sign --key {made[-1]['reply']} --yes")
        assert team.sign_proposal("bob", "--json").json["adopted"]
    team.release("1.0", approvers="bob")
    _, laptop, spare = made
    line = team.invite("reset bob")
    reply = team.join("bob-new", line, f"--key {spare['source']} --json").json["reply"]
    team.run("alice", f"policy edit --revoke-key {laptop['key']} --key {reply} --yes")
    assert team.sign_proposal("bob-new", "--json").json["adopted"]
    team.release("1.1", approvers="bob-new")


def test_json_reports_an_owners_block_that_their_agent_has_seen_in_the_log(team: ProcessOrg) -> None:
    team.create_organization()

    answer = team.run("carol", "key block carol --yes --json").json

    assert answer["locked_out"] is False
    assert answer["blocked"] is True
    assert answer["blocked_keys"]
