# SPDX-License-Identifier: Apache-2.0
"""A thief signs with a copy of a member's directory, and the owner's next command says so."""

import re
import shutil
from typing import Final

import pytest

from tests.harness.process_org import OPERATOR, ProcessOrg

pytestmark = pytest.mark.slow

WARNING: Final = "Your key signed this on another computer"


def copy_directory(team: ProcessOrg, owner: str, to: str = "thief") -> None:
    shutil.copytree(team.computer(owner), team.computer(to), dirs_exist_ok=True)


def request(team: ProcessOrg, version: str) -> None:
    team.run("alice", f"request widget@{version} {team.build(version)} --yes")


@pytest.mark.parametrize(
    ("owner", "command", "statement"),
    [
        ("alice", "request widget@2.0 widget-2.0.tar.gz", "request for widget 2.0"),
        ("bob", "approve widget@1.0", "approval of widget 1.0"),
        ("alice", "cancel widget@1.0 --reason No.", "rejection of widget 1.0"),
        ("bob", "reject widget@1.0 --reason No.", "veto of widget 1.0"),
        ("bob", "key block carol", "block of the keys of carol"),
        ("bob", "policy edit --renew", "policy 2"),
    ],
)
def test_the_owner_is_warned_about_each_kind_of_statement_even_after_the_thief_blocks_the_key(
    team: ProcessOrg, owner: str, command: str, statement: str
) -> None:
    request(team.create_organization(), "1.0")
    team.build("2.0")
    copy_directory(team, owner)
    assert WARNING not in team.run(owner, "list").text

    team.run("thief", f"{command} --yes")
    if command.startswith("policy"):
        team.sign_proposal("alice")
        team.sign_proposal("carol")

    warned = team.run(owner, "list").text
    assert f"{WARNING}: {statement}, logged " in warned
    assert f"quorumseal key block {owner}" in warned

    team.run("thief", f"key block {owner} --yes")

    warned = team.run(owner, "list").text
    assert f"{WARNING}: {statement}, logged " in warned
    assert f"{WARNING}: block of the keys of {owner}" in warned


@pytest.mark.deep("extended")
def test_a_member_whom_the_thief_locks_out_is_warned_and_finds_the_statement(team: ProcessOrg) -> None:
    team.create_organization()
    joined = team.join("dave", team.invite("add dave security"))
    team.run("alice", f"team add dave security --key {joined.reply} --yes")
    team.sign_proposal("bob")
    team.sign_proposal("carol")
    team.release("0.9", approvers="dave carol")
    request(team, "1.0")
    copy_directory(team, "dave")

    team.run("thief", "approve widget@1.0 --yes")
    team.run("thief", "key block dave --yes")

    assert "the keys may be stolen" in team.run("dave", "list", exit_code=None).text
    export = team.carry_log("alice", "dave")
    assert f"{WARNING}: approval of widget 1.0" in team.run("dave", f"list --from {export}").text


@pytest.mark.deep("extended")
def test_a_warning_survives_a_recovery_and_the_shorter_log_is_checked(team: ProcessOrg) -> None:
    team.create_organization().run(OPERATOR, "coordinator backup early.backup")
    copy_directory(team, "bob")
    for version in "1.0", "1.1", "1.2":
        request(team, version)
    team.run("thief", "approve widget@1.2 --yes")
    assert WARNING in team.run("bob", "agent run --once").text

    team.stop()
    shutil.rmtree(team.computer(OPERATOR) / "quorumseal-coordinator")
    place = f"--address {team.address} --listen {team.address}"
    restored = team.run(OPERATOR, f"coordinator restore early.backup --no-status --new-log {place} --json")
    team.serve()
    for name, line in restored.json["invitations"].items():
        team.confirm(name, f"join {line}")
    copy_directory(team, "bob", "second-thief")
    request(team, "2.0")
    team.run("second-thief", "approve widget@2.0 --yes")

    warned = team.run("bob", "list").text
    assert f"{WARNING}: approval of widget 1.2" in warned
    assert f"{WARNING}: approval of widget 2.0" in warned
    assert warned.count(WARNING) == 2


def test_one_command_ends_the_warnings_of_a_restored_backup(team: ProcessOrg) -> None:
    copy_directory(team.create_organization(), "bob", "restored")
    team.release("1.0")
    team.release("1.1")
    assert team.run("restored", "list").text.count(WARNING) == 2
    diagnosis = team.run("restored", "doctor", exit_code=None)
    assert diagnosis.exit != 0
    assert WARNING in diagnosis.out
    assert diagnosis.text.count(WARNING) == 2

    team.confirm("restored", "key dismiss")

    assert WARNING not in team.run("restored", "doctor").text


def test_a_rotated_key_is_checked_before_its_owner_has_used_it(team: ProcessOrg) -> None:
    rotated = team.create_organization().run("carol", "key rotate --no-passphrase --yes")
    team.run("alice", f"policy sign --key {rotated.reply} --yes")
    team.sign_proposal("bob")
    request(team, "1.0")
    copy_directory(team, "carol")

    team.run("thief", "approve widget@1.0 --yes")

    assert f"{WARNING}: approval of widget 1.0" in team.run("carol", "list").text


@pytest.mark.parametrize(("computer", "option"), [("carol", "--spare"), ("thief", "--spare"), ("thief", "")])
def test_a_further_key_is_checked_whoever_enrolled_it(team: ProcessOrg, computer: str, option: str) -> None:
    copy_directory(team.create_organization(), "carol")
    enrolled = team.run(computer, f"key rotate {option} --no-passphrase --yes --json").json
    team.run("alice", f"policy sign --key {enrolled['reply']} --yes")
    team.sign_proposal("bob")
    request(team, "1.0")

    shutil.copy(enrolled["source"], team.computer("thief") / ".quorumseal/signing.key")
    team.run("thief", "approve widget@1.0 --yes")
    assert WARNING in team.run("carol", "list").text


def test_an_unused_new_key_is_still_checked_after_the_record_is_lost(team: ProcessOrg) -> None:
    rotation = team.create_organization().run("carol", "key rotate --no-passphrase --yes")
    team.run("alice", f"policy sign --key {rotation.reply} --yes")
    team.sign_proposal("bob")
    request(team, "1.0")
    team.run("carol", "list")
    copy_directory(team, "carol")

    shutil.rmtree(team.computer("carol") / ".quorumseal/signatures")
    team.run("carol", "key dismiss --yes")
    assert WARNING not in team.run("carol", "list").text
    team.run("thief", "approve widget@1.0 --yes")
    assert WARNING in team.run("carol", "list").text


def test_a_spare_key_is_checked_although_it_was_replaced_before_the_owners_next_command(
    team: ProcessOrg,
) -> None:
    def enroll_and_use(option: str) -> None:
        enrolled = team.run("thief", f"key rotate {option} --no-passphrase --yes --json").json
        team.run("alice", f"policy sign --key {enrolled['reply']} --yes")
        team.sign_proposal("bob")
        shutil.move(enrolled["source"], team.computer("thief") / ".quorumseal/signing.key")

    copy_directory(team.create_organization(), "carol")
    team.run("carol", "list")
    enroll_and_use("--spare")
    request(team, "1.0")
    team.run("thief", "approve widget@1.0 --yes")
    enroll_and_use("")

    assert f"{WARNING}: approval" in team.run("carol", "list").text


def test_an_offline_computer_does_not_report_what_the_owners_laptop_signs(team: ProcessOrg) -> None:
    team.create_organization()
    created = team.run("alice", f"key offline {team.computer('drive')}/acme.key --no-passphrase --json")
    public_key = re.findall(r'ssh-ed25519 [^"\\]+', created.out)[0]
    policy = team.run("alice", "policy show --toml").out + f'[root.offline_keys]\nalice = ["{public_key}"]\n'
    (team.computer("alice") / "policy.toml").write_text(policy)
    team.run("alice", "policy edit policy.toml --yes")
    team.sign_proposal("bob", f"--key alice/{created.json['key']}")

    offline_home = team.computer("offline") / ".quorumseal"
    offline_home.mkdir(mode=0o700)
    for name in "agent.toml", "agent-trust.json":
        shutil.copy(team.computer("alice") / ".quorumseal" / name, offline_home)
    proposal = team.run("bob", "policy edit --renew --yes --json").json["proposal"]
    log = team.carry_log("alice", "offline")
    team.run("offline", f"policy sign {proposal} --from {log} --out signed.transfer --yes")

    request(team, "1.0")
    team.run("alice", f"fetch --log {team.computer('offline')}/later.transfer")
    assert WARNING not in team.run("offline", "policy show --from later.transfer").text
