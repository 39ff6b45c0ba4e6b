# SPDX-License-Identifier: Apache-2.0
"""Invitations, replies, and failed attempts to join, with real processes and a real coordinator."""

import os
import re
import signal
from pathlib import Path

import pytest

from quorumseal.frozen import replace
from quorumseal.rpc.invitations import read_invitation
from tests.docs.guide import Example, RunningExample
from tests.harness.process_org import NEW_KEY, OPERATOR, ProcessOrg, open_process_org
from tests.harness.waiting import eventually

pytestmark = pytest.mark.slow


def files_of(team: ProcessOrg, name: str) -> dict[str, bytes]:
    """Return the files in an agent home directory, except the replica, which any command may rewrite."""
    files = (file for file in (team.computer(name) / ".quorumseal").iterdir() if file.is_file())
    return {file.name: file.read_bytes() for file in files if not file.name.startswith("replica.")}


def test_invitations_from_elsewhere_are_explained_and_change_nothing(
    team: ProcessOrg, tmp_path: Path
) -> None:
    team.create_organization().run("alice", "list")
    before = files_of(team, "alice")
    (tmp_path / "other").mkdir()
    with open_process_org(tmp_path / "other") as other:
        plan = f"--product widget --signer alice=a --signer bob=b --address {other.address}"
        created = other.run(OPERATOR, f"coordinator init acme {plan} --listen {other.address} --json")
        line = created.json["invitations"]["alice"]
        other.serve()
        for text, explanation in (
            (line, "another organization named acme"),
            (line.replace("@acme@", "@globex@"), "The invitation is for alice at globex"),
        ):
            refused = team.run("alice", f"join {text} --yes", exit_code=2).text
            assert explanation in refused
            assert refused.endswith(".quorumseal-2")
        unreachable = replace(read_invitation(line), address="127.0.0.1:1")
        assert (
            team.run("alice", f"join {unreachable} --yes", exit_code=None).code == "coordinator.unreachable"
        )
        assert files_of(team, "alice") == before
        team.run(
            "alice", f"join {line} {NEW_KEY} --yes --no-wait --home .quorumseal-2"
        )  # It is still unused.
    team.release("1.0")


def test_a_new_signer_is_asked_who_sent_the_invitation_and_yes_ignores_its_code(team: ProcessOrg) -> None:
    line = team.create_organization().invite("add dave security")
    assert team.run("dave", f"join {line} {NEW_KEY} --yes", exit_code=3).code == "join.code"
    false = f"{line[:-5]}{(int(line[-5:]) + 1) % 65536:05}"
    assert team.run("dave", f"join {false}", exit_code=3).code == "join.code"
    joined = team.confirm("dave", f"join {line}")
    assert "Did alice send it to you personally?" in joined.text
    assert "Call a colleague" not in joined.text
    assert joined.reply.startswith("dave/")


def test_an_invitation_from_before_a_policy_change_needs_a_call(team: ProcessOrg) -> None:
    line = team.create_organization().invite("add dave security")
    team.run("alice", "policy edit --renew --yes")
    team.sign_proposal("bob")
    shown = team.run("dave", f"join {line} {NEW_KEY}", exit_code=2).text
    assert "Call a colleague" in shown
    assert "Did alice" not in shown


def test_a_refused_reset_changes_nothing(team: ProcessOrg) -> None:
    line = team.create_organization().invite("reset bob")
    team.run("bob", "list")
    before = files_of(team, "bob")
    taken = team.computer("alice") / ".quorumseal/signing.key"
    assert team.run("bob", f"join {line} --key {taken} --yes", exit_code=3).code == "key.taken"
    false = f"{line[:-5]}{(int(line[-5:]) + 1) % 65536:05}"
    assert team.run("bob", f"join {false} {NEW_KEY} --yes", exit_code=3).code == "join.code"
    team.run(OPERATOR, "coordinator invite bob --withdraw")
    assert team.run("bob", f"join {line} {NEW_KEY} --yes", exit_code=3).code == "invitation.expired"
    assert files_of(team, "bob") == before


def test_a_reset_keeps_the_old_key_until_the_policy_lists_the_new_one(team: ProcessOrg) -> None:
    line = team.create_organization().invite("reset bob")
    old = team.run("bob", "join --json").json
    new = team.run("bob", f"join {line} {NEW_KEY} --yes --json").json
    assert new["agent_key"] == old["agent_key"]
    assert new["reply"].split("/")[1] not in (new["key"], new["agent_key"])
    assert new["key"] != old["key"]
    assert team.run("bob", f"join {line} {NEW_KEY} --yes --json").json["key"] == new["key"]
    team.release("1.0")
    team.run("alice", f"team reset bob --key {new['reply']} --yes")
    team.sign_proposal("carol")
    (team.computer("bob") / ".quorumseal/signing.key").unlink()
    team.release("1.1")
    assert team.run("bob", "join --json").json["reply"] is None


def test_an_invitation_replaces_a_pending_key_only_after_naming_it_and_asking(team: ProcessOrg) -> None:
    line = team.create_organization().invite("reset bob")
    pending = Path(team.run("bob", "key rotate --no-passphrase --yes --json").json["source"]).name
    before = files_of(team, "bob")

    unconfirmed = team.run("bob", f"join {line} {NEW_KEY}", exit_code=None)
    assert pending in files_of(team, "bob")["agent.toml"].decode()
    assert unconfirmed.code == "usage.no_terminal"

    keyboard, terminal = os.openpty()
    with os.fdopen(keyboard, "wb", buffering=0) as keys, os.fdopen(terminal, "rb"):
        process = team.spawn("bob", f"join {line} {NEW_KEY}", stdin=terminal)
        eventually(lambda: keys.write(b"no\n") and process.poll() is not None, pause=0.2)
    assert "Canceled" in team.finish(process, exit_code=3).text
    assert files_of(team, "bob") == before

    assert pending in team.confirm("bob", f"join {line} {NEW_KEY}").text
    assert pending not in files_of(team, "bob")["agent.toml"].decode()


def test_key_rotate_names_a_pending_key_only_if_it_replaces_that_key(team: ProcessOrg) -> None:
    line = team.create_organization().invite("reset bob")
    assert "forgets" not in team.run("bob", f"join {line} {NEW_KEY} --yes").text
    [pending] = (team.computer("bob") / ".quorumseal").glob("signing-*.key")
    rotate = "key rotate --no-passphrase --yes"

    assert "forgets" not in team.run("bob", f"{rotate} --spare").text
    assert pending.name in team.run("bob", rotate).text
    assert "forgets" not in team.run("bob", rotate).text


def test_an_administrator_whose_key_is_unusable_gets_a_new_one_at_the_prompts(team: ProcessOrg) -> None:
    line = team.create_organization().invite("reset bob")
    (team.computer("bob") / ".quorumseal/signing.key").unlink()
    assert "quorumseal join -" in team.run("carol", "join").text
    screen = f"Enter your invitation: {line}\n[...]does not list your new key yet"
    joined = RunningExample(team, "bob", Example("quorumseal join - --no-passphrase", screen)).finish()
    [reply] = re.findall(r"bob/\S+", joined)
    answers = f"Call bob, and paste the line that they send you: {reply}\n[...]\n"
    answers += 'Type "yes" to sign, or press Enter to cancel: yes'
    for name, command in ("alice", "team reset bob"), ("carol", "policy sign"):
        RunningExample(team, name, Example(f"quorumseal {command}", answers)).finish()
    team.release("1.0")
    assert team.state("1.0") == "approved"


def test_join_does_not_wait_for_someone_who_signed_during_the_prompt(team: ProcessOrg) -> None:
    people = "--signer alice=engineering --signer bob=security"
    place = f"--address {team.address} --listen {team.address}"
    created = team.run(OPERATOR, f"coordinator init acme --product widget {people} {place} --json").json
    team.serve()
    for name, invitation in created["invitations"].items():
        team.run(name, f"join {invitation} {NEW_KEY} --yes --no-wait")
    code = eventually(lambda: team.run("alice", "join --yes --no-wait --json").json["code"])

    bob = RunningExample(team, "bob", Example("quorumseal join"))
    eventually(lambda: "press Enter to cancel" in bob.printed)
    team.run("alice", f"join --yes --no-wait --code '{code}'")
    bob.type("yes")
    screen = bob.finish()

    assert "The organization acme is set up" in screen
    assert "Waiting for" not in screen


def test_the_setup_continues_without_someone_who_is_away(team: ProcessOrg) -> None:
    people = " ".join(f"--signer {name}=engineering" for name in ("alice", "bob", "carol", "dave"))
    place = f"--address {team.address} --listen {team.address}"
    lines = team.run(OPERATOR, f"coordinator init acme --product widget {people} {place} --json").json
    present = {name: line for name, line in lines["invitations"].items() if name != "alice"}
    team.serve()
    bob = RunningExample(team, "bob", Example(f"quorumseal join {present['bob']} {NEW_KEY}"))
    eventually(lambda: bob.printed.endswith("invite NAME --withdraw\n"))
    before = bob.printed
    team.run("carol", f"join {present['carol']} {NEW_KEY} --yes --no-wait")
    eventually(lambda: bob.printed == f"{before}○ Waiting for alice and dave to join.\n")
    bob.process.send_signal(signal.SIGINT)
    assert bob.finish(exit_code=130).endswith("join.\n\n✗ Interrupted.\n")
    waiting = team.run("dave", f"join {present['dave']} {NEW_KEY} --yes --no-wait").text
    assert "acme is waiting for alice to join." in waiting
    assert "quorumseal coordinator invite alice --withdraw" in waiting
    team.run(OPERATOR, "coordinator invite alice --withdraw")
    team.stop()  # A restart reads policy.toml again.
    team.serve()
    team.join_initial_signers(present, "")
    signers = team.run("bob", "policy show --json").json["policy"]["signers"]
    assert [signer["name"] for signer in signers if not signer["keys"]] == ["alice"]
    late = team.run("alice", f"join {lines['invitations']['alice']} {NEW_KEY} --yes", exit_code=3)
    assert late.code == "invitation.expired"


def test_the_setup_cannot_continue_with_one_person(team: ProcessOrg) -> None:
    plan = f"--product widget --signer alice=a --signer bob=b --address {team.address}"
    lines = team.run(OPERATOR, f"coordinator init acme {plan} --listen {team.address} --json").json
    refused = team.run(OPERATOR, "coordinator invite bob --withdraw", exit_code=None)
    assert "the setup cannot continue without bob" in refused.text
    team.serve()
    joined = team.run("bob", f"join {lines['invitations']['bob']} {NEW_KEY} --yes --no-wait --json")
    assert joined.json["awaited"] == ["alice"]


def test_one_stolen_key_gets_no_invitation_by_repeating_a_block(team: ProcessOrg) -> None:
    team.create_organization(
        {"alice": "engineering", "bob": "security", "carol": "release", "dan": "release"}
    )
    for blocker in "alice", "bob":
        team.run(blocker, "key block carol --yes")

    blocked = team.run("dan", "key block carol --yes")  # A thief has Dan's key.
    assert "carol@acme@" not in blocked.text


@pytest.mark.parametrize("option", ["", "--auditor", "--locked-out"])
def test_a_removed_member_cannot_join_with_an_unused_invitation(team: ProcessOrg, option: str) -> None:
    joined = team.create_organization().join("dan", team.invite("add dan release"))
    team.run("alice", f"team add dan release --key {joined.reply} --yes")
    team.sign_proposal("bob")

    line = team.run(OPERATOR, f"coordinator invite carol {option} --json").json["invitation"]
    team.run("alice", "team remove carol --successor dan --yes")
    team.sign_proposal("bob")

    joined = team.run("carol-new", f"join {line} --no-passphrase {team.code_option()} --yes", exit_code=3)
    assert joined.code == ("invitation.expired" if option else "invitation.unknown")


@pytest.mark.parametrize("option", ["", "--locked-out"])
def test_the_operator_cannot_invite_a_new_signer_after_the_setup(team: ProcessOrg, option: str) -> None:
    refused = team.create_organization().run(OPERATOR, f"coordinator invite dave {option}", exit_code=3)
    assert refused.code == "invitation.not_allowed"
    assert refused.text.endswith("quorumseal team add dave ROLE")


def test_two_administrators_who_lost_both_laptops_recover_with_their_signing_keys(team: ProcessOrg) -> None:
    team.create_organization({"alice": "engineering", "bob": "security"})
    revocations = ""
    replies = ""
    for name in "alice", "bob":
        old_agent_key = team.run(name, "join --json").json["agent_key"]
        revocations += f" --revoke-key {old_agent_key}"
        saved_key = team.computer(name) / ".quorumseal/signing.key"
        line = team.run(OPERATOR, f"coordinator invite {name} --locked-out --json").json["invitation"]
        joined = team.join(f"{name}-new", line, f"--key {saved_key}")
        replies += f" --key {joined.reply}"

    proposal = team.run("alice-new", f"policy edit {revocations} {replies} --yes --json").json["proposal"]
    team.run("bob-new", f"policy sign {proposal} {replies} --yes")
    assert team.run("alice-new", "join --json").json["listed"]


def test_the_command_that_continues_a_reset_keeps_the_page_and_the_time_of_the_theft(
    team: ProcessOrg,
) -> None:
    team.create_organization({"alice": "engineering", "bob": "security"})
    command = "team reset bob --phone https://approve.acme.example --since 2020-01-01T00:00:00+00:00"
    invited = team.run("alice", f"{command} --yes", exit_code=5)
    assert "https://approve.acme.example/#join/acme/bob/" in invited.text
    assert invited.text.endswith(command)
