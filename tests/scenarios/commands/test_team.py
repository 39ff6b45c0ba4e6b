# SPDX-License-Identifier: Apache-2.0
"""Staff changes with the ``team`` commands, and attacks on them with one administrator's laptop."""

import re
from typing import Any

import pytest

from tests.docs.guide import Example, RunningExample
from tests.harness.process_org import NEW_KEY, OPERATOR, CommandResult, ProcessOrg
from tests.harness.waiting import eventually

pytestmark = pytest.mark.slow


def join(team: ProcessOrg, machine: str, invitation: str) -> str:
    """Join with an administrator's invitation, and return the reply."""
    return team.confirm(machine, f"join {invitation} {NEW_KEY}").reply


def proposals_of(team: ProcessOrg) -> list[Any]:
    return list(team.run("alice", "policy show --json").json["proposals"])


def answer(running: RunningExample, prompt: str, line: str) -> None:
    eventually(lambda: running.printed.endswith(prompt))
    running.type(line)


def at_terminal(team: ProcessOrg, machine: str, command: str, answers: str, exit_code: int = 0) -> str:
    """Run a command, type the answers of the prompts in ``answers``, and return the output as one line."""
    running = RunningExample(team, machine, Example(f"quorumseal {command}", answers))
    return " ".join(running.finish(exit_code=exit_code).split())


def test_a_team_of_two_gains_a_spare_administrator_while_the_command_waits(team: ProcessOrg) -> None:
    team.create_organization({"alice": "engineering", "bob": "security"})
    refused = team.run("alice", "team reset bob --yes", exit_code=3)
    assert "could never be approved" in refused.text
    assert "@acme@" not in refused.text

    lost = team.invite("add carol security")
    again = team.run("alice", "team add carol security", exit_code=5)
    assert "quorumseal team add carol security --new-invitation" in again.text
    waiting = RunningExample(team, "alice", Example("quorumseal team add carol security --new-invitation"))
    eventually(lambda: "Waiting for carol" in waiting.printed)
    [line] = re.findall(r"carol@\S+", waiting.printed)
    assert team.run("thief", f"join {lost} {NEW_KEY}", exit_code=3).code == "invitation.unknown"
    reply = join(team, "carol", line)
    answer(waiting, "send you: ", reply)
    answer(waiting, "cancel: ", "yes")
    assert "to any 2 of alice, bob, and carol" in " ".join(waiting.finish().split())

    # Bob repeats Alice's command instead of running "policy sign".
    signed = team.run("bob", f"team add carol security --key {reply} --yes")
    assert "alice has already signed it" in signed.text
    assert "The new policy is now active" in signed.text


def test_each_signer_must_type_no_spare_and_the_removed_person_is_told(team: ProcessOrg) -> None:
    team.create_organization({"alice": "engineering", "bob": "security", "carol": "security"})

    def assert_refused(result: CommandResult) -> None:
        assert result.code_and_cause == "proposal.needs_review no_spare"

    assert "your own removal" in team.run("carol", "team remove carol --yes", exit_code=3).text
    assert_refused(team.run("alice", "team remove carol --yes --json", exit_code=3))
    assert proposals_of(team) == []
    prompt = 'Type "no spare" to sign, or press Enter to cancel: '
    successor = "Type the successor's name, or press Enter to continue without one: "
    shown = at_terminal(
        team, "alice", "team remove carol", f"{successor}\n[...]\n{prompt}yes\n[...]\n{prompt}no spare"
    )
    assert 'To sign, type "no spare"' in shown
    [proposal] = proposals_of(team)
    assert_refused(team.run("bob", f"policy sign {proposal['proposal']} --yes --json", exit_code=3))
    assert "is now active" in at_terminal(team, "bob", "policy sign", f"{prompt}no spare")
    assert "you are no longer a member" in team.run("carol", "list", exit_code=None).text


def test_yes_accepts_no_spare_administrator_in_order_to_revoke_a_key(team: ProcessOrg) -> None:
    team.create_organization().run("alice", "policy edit --revoke-key carol --yes")
    assert "The new policy is now active" in team.sign_proposal("bob").text


def test_a_wrong_passphrase_leads_to_a_reset_whose_reply_goes_to_the_other_administrators(
    team: ProcessOrg,
) -> None:
    passphrase = team.create_organization().computer("bob") / "passphrase"
    passphrase.touch(0o600)
    passphrase.write_text("correct horse\n")
    joined = team.confirm("bob", f"join {team.invite('reset bob')} --passphrase-file {passphrase}")
    assert "any 2 of alice, bob, and carol. Send each of the others this line" in joined.text
    team.run("alice", f"team reset bob --key {joined.reply} --yes")
    team.sign_proposal("carol")

    passphrase.write_text("wrong horse\n")
    refused = team.run("bob", f"request widget@1.0 {team.build('1.0')} --yes", exit_code=3)
    assert refused.code == "key.passphrase"
    assert "If you have forgotten it, ask an administrator to run: quorumseal team reset bob" in refused.text


def test_a_reset_administrator_is_not_asked_for_the_lost_key(team: ProcessOrg) -> None:
    team.create_organization()
    assert "your own keys" in team.run("bob", "team reset bob --yes", exit_code=3).text
    reply = join(team, "bob-new", team.invite("reset bob"))
    assert "It is waiting for carol." in team.run("alice", f"team reset bob --key {reply} --yes").text
    [proposal] = proposals_of(team)
    sign = f"policy sign {proposal['proposal']} --yes"
    assert "It is waiting for carol." in team.run("bob-new", sign).text
    assert "Sign this change" not in team.run("bob-new", sign).text
    assert "The new policy is now active" in team.run("carol", f"{sign} --key {reply}").text
    team.release("1.0", approvers="alice bob-new carol")
    assert team.state("1.0") == "approved"


def test_a_thief_with_one_laptop_gets_no_change_signed_by_another_administrators_yes(
    team: ProcessOrg,
) -> None:
    team.create_organization(
        {"alice": "engineering", "bob": "security", "carol": "security", "dan": "release"}
    )
    # The thief has Carol's laptop, enrolls keys as Bob, rotates her key, and makes two proposals.
    reply = join(team, "thief", team.invite("reset bob", by="carol"))
    team.run("carol", "key rotate --no-passphrase --yes")
    unconfirmed = "enrollment.unconfirmed fingerprint"
    assert team.run("alice", "policy sign --yes", exit_code=3).code_and_cause == unconfirmed
    team.run("carol", f"team reset bob --key {reply} --yes")
    assert team.run("alice", "policy sign --yes", exit_code=3).code_and_cause == "proposal.name missing"
    assert team.run("alice", "team reset bob --yes", exit_code=3).code_and_cause == unconfirmed
    team.run("carol", "team remove bob --yes", exit_code=3)  # This would leave no spare administrator.
    team.run("carol", "team roles carol security,release --yes")

    several = team.run("alice", "policy sign", exit_code=3)
    assert several.code_and_cause == "proposal.name several"
    reset, roles = (f"quorumseal policy sign {proposal['proposal']}" for proposal in proposals_of(team))
    assert re.search(
        f"From carol: Change the keys of bob.* {reset} . From carol: Change carol .* {roles}", several.text
    )
    assert reply.split("/")[1] not in several.text

    file = team.write_policy_with_product("alice", "gadget")
    for command in "team roles dan release,security", f"policy edit {file}":
        unrelated = team.run("alice", f"{command} --yes --json")
        assert len(unrelated.json["differences"]) == (1 if "team" in command else 4)
        assert not any("key" in difference["text"] for difference in unrelated.json["differences"])
        assert "Other proposals are already open" in unrelated.text


def test_a_team_of_three_must_type_no_spare_to_start_without_one_person(team: ProcessOrg) -> None:
    people = " ".join(f"--signer {name}=engineering" for name in ("alice", "bob", "dave"))
    place = f"--address {team.address} --listen {team.address}"
    lines = team.run(OPERATOR, f"coordinator init acme --product widget {people} {place} --json").json
    team.run(OPERATOR, "coordinator invite dave --withdraw")
    team.serve()
    for name in "alice", "bob":
        team.run(name, f"join {lines['invitations'][name]} {NEW_KEY} --yes --no-wait")
    code = eventually(lambda: team.run("alice", "join --yes --no-wait --json").json["code"])
    refused = team.run("alice", f"join --yes --code '{code}' --json", exit_code=3)
    assert refused.code_and_cause == "proposal.needs_review no_spare"
    command = Example("quorumseal join")
    joining = [RunningExample(team, name, command) for name in ("alice", "bob")]
    for running in joining:
        answer(running, "cancel: ", "yes")
        answer(running, 'Type "no spare" to sign, or press Enter to cancel: ', "no spare")
    for running in joining:
        running.finish()

    reply = join(team, "dave", team.invite("add dave", by="bob"))
    team.run("bob", f"team add dave --key {reply} --yes")
    team.sign_proposal("alice")
    team.release("1.0", approvers="bob dave")
    assert team.state("1.0") == "approved"


def test_the_ci_job_keeps_an_account_or_everyone_is_warned(team: ProcessOrg) -> None:
    people = {"alice": "engineering", "bob": "security", "carol": "security", "dan": "security"}
    team.create_organization(people, options="--job github.com/acme/widget=1 --account dan=7")
    adding = RunningExample(team, "alice", Example("quorumseal team add eve"))
    answer(adding, "skip: ", "eve")
    eventually(lambda: "not a user name" in adding.printed)
    answer(adding, "skip: ", "8")
    eventually(lambda: "quorumseal team add eve --account github.com=8" in adding.printed)

    removing = RunningExample(team, "alice", Example("quorumseal team remove dan"))
    for prompt, line in ("without one: ", "bob"), ("skip: ", "9"), ("cancel: ", ""):
        answer(removing, prompt, line)
    warning = "No one can start the CI job for widget"
    shown = " ".join(removing.finish(exit_code=3).split())
    assert "Add a trusted CI account: bob" in shown
    assert warning not in shown

    assert warning in team.run("alice", "team remove dan --yes").text
    assert warning in team.sign_proposal("bob").text
    team.sign_proposal("carol")
    assert warning in team.run("bob", "doctor", exit_code=None).text
    assert team.run("bob", "team roles bob security --account other.example=9 --yes", exit_code=2).code
    team.run("bob", "team roles bob security --account 9 --yes")
    team.sign_proposal("alice")
    assert warning not in team.run("bob", "doctor", exit_code=None).text


def test_a_blocked_key_that_does_not_count_is_not_reported_as_having_signed(team: ProcessOrg) -> None:
    team.create_organization().run("alice", "key block carol --yes")
    team.run("bob", "key block carol --yes")
    reply = join(team, "carol-new", team.invite("reset carol"))
    name = team.run("alice", f"team reset carol --key {reply} --yes --json").json["proposal"]
    refused = team.run("carol", f"policy sign {name} --key {reply} --yes", exit_code=3)
    assert "Nothing was signed, because your key is blocked" in refused.text
