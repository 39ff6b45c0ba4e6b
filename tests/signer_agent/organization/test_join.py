# SPDX-License-Identifier: Apache-2.0

import json

import pytest

from quorumseal.keys.key_loader import read_public_key
from quorumseal.policy.fingerprints import read_fingerprint
from tests.harness.process_org import OPERATOR, ProcessOrg, demo_policy
from tests.keys.ssh import add_to_agent, make_key, run, running_agent

pytestmark = pytest.mark.slow

PLAIN = "--no-passphrase --yes"


DEMO_POLICY = demo_policy({"alice": "engineering", "bob": "security"})
CAROL_IS_NO_ADMINISTRATOR = """
organization = "acme"
people = { alice = ["engineering"], bob = ["security"], carol = ["security"] }
root = { members = ["alice", "bob"], threshold = 2 }
rule = [
    { action = "release", products = ["widget"], quorum = { everyone = 2 } },
    { action = "revoke", products = ["widget"], quorum = { everyone = 2 } },
]
"""


def invite_signers(team: ProcessOrg, policy: str = "") -> dict[str, str]:
    plan = "acme --product widget --signer alice=engineering --signer bob=security"
    if policy:
        (team.computer(OPERATOR) / "policy.toml").write_text(policy)
        plan = "acme --policy policy.toml"
    answer = team.run(
        OPERATOR, f"coordinator init {plan} --address {team.address} --listen {team.address} --json"
    )
    team.serve()
    return dict(answer.json["invitations"])


def test_initial_signers_join_with_existing_keys_and_can_resume_an_unfinished_join(team: ProcessOrg) -> None:
    lines = invite_signers(team)
    own = team.computer("alice") / ".ssh" / "id_ed25519"
    own.parent.mkdir()
    make_key(own)
    waiting = team.run("alice", f"join {lines['alice']} --key {own} --yes --no-wait --json").json
    assert waiting["done"] is False
    assert waiting["awaited"] == ["bob"]
    (second_key_file,) = (team.computer("alice") / ".quorumseal").glob("*.second.key")
    public = read_public_key(str(second_key_file))
    assert waiting["key"] == read_fingerprint(public.fingerprint) != read_fingerprint(public.ssh_fingerprint)
    assert public.ssh_fingerprint in run("ssh-keygen", "-l", "-f", own)

    assert team.run("thief", f"join {lines['alice']} {PLAIN}", exit_code=3).code == "invitation.used"
    assert team.run("bob", f"join {lines['bob']} --yes", exit_code=2).code == "usage.no_terminal"
    assert team.run("bob", f"join {lines['bob']} --key {own} --yes", exit_code=3).code == "key.taken"
    assert not [*team.computer("thief").iterdir(), *team.computer("bob").glob(".quorumseal/*")]
    (team.computer("bob") / "secret").write_text("correct horse\n")
    (team.computer("bob") / "secret").chmod(0o600)
    (team.computer("bob") / "line").write_text(f"  {lines['bob']}\n")
    with (team.computer("bob") / "line").open() as line:
        bob = team.spawn("bob", "join - --new-key --passphrase-file secret --yes --no-wait", stdin=line)
    assert "Nothing was signed" in team.finish(bob).text
    code = team.run("alice", "join --yes --no-wait --json").json["code"]
    bob = team.spawn("bob", f"join --yes --code '{code}'")
    assert bob.stdout is not None
    assert any("Waiting for alice to sign" in line for line in bob.stdout)
    founded = team.run("alice", f"join {lines['alice']} --yes --code '{code}'").text
    team.finish(bob)
    assert "2 people, so it involves no fewer people than a regular release" in founded
    assert "quorumseal verify FILE --trust ~/keys/acme/trust.json --product widget" in founded
    assert team.run("bob", "policy show --trust").out == team.run("alice", "policy show --trust").out


def test_an_initial_signer_joins_with_an_ssh_agent_key(
    team: ProcessOrg, monkeypatch: pytest.MonkeyPatch
) -> None:
    lines = invite_signers(team)
    with running_agent(monkeypatch) as directory:
        add_to_agent(directory, "secret", make_key(directory / "key", "ed25519", "secret"))
        team.environment["SSH_AUTH_SOCK"] = str(directory / "socket")
        team.run("alice", f"join {lines['alice']} --key {run('ssh-add', '-l').split()[1]} --yes --no-wait")
        code = team.run("bob", f"join {lines['bob']} --new-key {PLAIN} --no-wait --json").json["code"]
        bob = team.spawn("bob", f"join --yes --code '{code}'")
        joined = team.run("alice", f"join --yes --code '{code}'").text
        team.finish(bob)
    assert joined.endswith("quorumseal request widget@1.0 FILE")
    gone = team.run("alice", f"request widget@1.0 {team.build('1.0')} --yes", exit_code=None)
    assert "is not loaded in an ssh-agent" in gone.text


@pytest.mark.parametrize("policy", ["", DEMO_POLICY], ids=["real", "demo"])
def test_an_unattended_join_does_not_trust_an_invented_organization_behind_a_tunnel(
    team: ProcessOrg, policy: str
) -> None:
    team.create_organization(policy=policy)  # The attacker has every key, and serves it on loopback.
    invitation = team.invite("add victim security")
    joined = team.run("victim", f"join {invitation} {PLAIN} --no-wait --json", exit_code=None)
    assert not (team.computer("victim") / ".quorumseal/agent-trust.json").exists()
    assert joined.exit == 3
    assert joined.json["code"] == "join.code"


@pytest.mark.parametrize("policy", ["", DEMO_POLICY], ids=["real", "demo"])
def test_an_unattended_initial_signer_signs_nothing_without_a_code(team: ProcessOrg, policy: str) -> None:
    lines = invite_signers(team, policy)
    assert team.run("alice", f"join {lines['alice']} {PLAIN} --no-wait --json").json.get("code") is None
    bob = team.run("bob", f"join {lines['bob']} {PLAIN} --no-wait --json").json
    assert bob["awaited"] == ["alice", "bob"]
    assert team.run("alice", "join --yes", exit_code=3).code == "join.code"
    alice = team.run("alice", "join --yes --no-wait --json").json
    assert alice["awaited"] == ["alice", "bob"]
    assert alice["code"] == bob["code"]
    assert len(alice["code"].split()) == 16


def test_no_screen_prints_an_invitation_as_part_of_a_command(team: ProcessOrg) -> None:
    team.create_organization()
    export = team.carry_log("alice", "next")
    for computer, line in (
        ("other", "coordinator init acme --product widget --signer alice=a --signer bob=b"),
        (OPERATOR, "coordinator invite dave --auditor"),
        (OPERATOR, "coordinator invite carol"),
        ("bob", "team reset carol --yes"),
        ("next", f"coordinator restore {export} --new-log --no-status --address 127.0.0.1:1"),
    ):
        shown = team.run(computer, line, exit_code=5 if line.startswith("team") else 0)
        printed = [text.split() for text in shown.out.splitlines() if "@acme@" in text]
        assert {len(words) for words in printed} == {1}, printed


def test_an_initial_signer_joins_across_an_air_gap(team: ProcessOrg) -> None:
    lines = invite_signers(team)
    stick = team.computer("stick")
    team.run("alice", f"join {lines['alice']} {PLAIN} --no-wait")
    team.run("bob", f"join {lines['bob']} {PLAIN} --out {stick}/keys")
    team.run("alice", f"submit {stick}/keys")
    team.run("alice", f"fetch --log {stick}/proposed")
    signing = f"join --yes --from {stick}/proposed --out {stick}/signed"
    code = team.run("alice", "join --yes --no-wait --json").json["code"]
    assert code in team.run("bob", signing).text
    team.run("bob", f"{signing} --code '{code}'")
    team.run("alice", f"submit {stick}/signed")
    team.run("alice", f"join --yes --code '{code}'")
    team.run("alice", f"fetch --log {stick}/log")
    assert team.run("bob", f"join --from {stick}/log --json").json["listed"]


def test_new_members_join_with_the_verification_code_and_are_listed_after_a_policy_change(
    team: ProcessOrg,
) -> None:
    team.create_organization()
    code = team.run("alice", "policy show --json").json["code"]
    invitations = {
        "ida": team.run(OPERATOR, "coordinator invite ida --auditor --json").json["invitation"],
        "ci": team.invite("add ci builders --machine"),
    }
    for name, line in invitations.items():
        joined = team.run(name, f"join {line} {PLAIN} --code '{code}' --json").json
        assert joined["listed"] is False
        assert (joined["key"] is None) == (name == "ida")
    keys = team.run("ci", "join --json").json
    assert team.run("ci", "team add ci --yes", exit_code=3).code == "proposal.not_allowed"
    assert team.run("bob", "policy sign --yes --json").json["proposal"] is None

    adding = "team add ci builders --machine --yes"
    assert team.run("alice", adding, exit_code=3).code_and_cause == "enrollment.unconfirmed fingerprint"
    proposed = team.run("alice", f"{adding} --key {keys['reply']}").text
    assert "It is waiting for bob or carol" in proposed
    assert "It is waiting for bob or carol" in team.run("alice", "policy sign").text
    assert team.sign_proposal("carol", f"--key {keys['reply']} --json").json["adopted"]
    assert team.run("ci", "join --json").json["listed"]
    assert "ci (builders)" in team.run("ida", "policy show").text


def test_an_existing_member_joins_a_new_log_and_keeps_the_pinned_root(team: ProcessOrg) -> None:
    team.create_organization().release("1.0")
    trust = team.run("alice", "policy show --trust").out
    team.run("alice", f"fetch --log {team.computer('next')}/log")
    team.stop()
    assert "Every part of this policy can be changed" in team.run("bob", "policy show").text
    place = f"--address {team.address} --listen {team.address}"
    lines = team.run("next", f"coordinator restore log --new-log --no-status {place} --json").json[
        "invitations"
    ]
    team.serve("next")
    assert "The current log ends" in team.run("alice", f"join {lines['alice']} --yes").text
    assert team.run("bob", f"join {lines['bob']} --yes --json").json["adopted"]
    assert team.run("carol", f"join {lines['carol']} --new-key", exit_code=2).code == "usage.home"
    team.run("carol", f"join {lines['carol']}")
    team.release("1.1")
    assert json.loads(team.run("alice", "policy show --trust").out)["root"] == json.loads(trust)["root"]


def test_a_new_signer_who_has_not_synced_since_being_added_can_join_a_new_log(team: ProcessOrg) -> None:
    invitation = team.create_organization().invite("add dave engineering")
    reply = team.join("dave", invitation, "--new-key --no-passphrase --json").json["reply"]
    proposed = team.run("alice", f"team add dave engineering --key {reply} --yes --json")
    team.run("bob", f"policy sign {proposed.json['proposal']} --key {reply} --yes")
    team.run("bob", f"fetch --log {team.computer('next')}/log")
    team.stop()
    place = f"--address {team.address} --listen {team.address}"
    lines = team.run("next", f"coordinator restore log --new-log --no-status {place} --json").json[
        "invitations"
    ]
    team.serve("next")

    assert team.run("dave", f"join {lines['dave']} --yes --json").json["listed"]


def test_a_member_signs_a_restored_log_only_once_it_has_all_entries_from_their_replica(
    team: ProcessOrg,
) -> None:
    team.create_organization().run("alice", f"fetch --log {team.computer('next')}/short")
    # A block is not an outcome, so the proposal for the new log does not reveal that the block is missing.
    team.run("bob", "key block carol --yes")
    team.stop()
    place = f"--address {team.address} --listen {team.address}"
    lines = team.run("next", f"coordinator restore short --new-log --no-status {place} --json").json[
        "invitations"
    ]
    team.serve("next")
    pinned = (certificate := team.computer("bob") / ".quorumseal/coordinator.pem").read_bytes()
    refused = team.run("bob", f"join {lines['bob']} --yes", exit_code=3)
    assert refused.text.endswith("your log export: quorumseal fetch --log log.transfer")
    assert certificate.read_bytes() == pinned
    team.run("bob", "fetch --log log.transfer")
    team.copy_to("next", team.computer("bob") / "log.transfer")
    team.stop("next")
    lines = team.run("next", "coordinator restore log.transfer --new-log --no-status --json").json[
        "invitations"
    ]
    team.serve("next")
    team.run("bob", f"join {lines['bob']} --yes")
    assert team.run("alice", f"join {lines['alice']} --yes --json").json["adopted"]


def test_an_initial_signer_can_use_the_first_code_after_the_administrators_have_signed(
    team: ProcessOrg,
) -> None:
    lines = invite_signers(team, CAROL_IS_NO_ADMINISTRATOR)
    for name, line in lines.items():
        team.run(name, f"join {line} {PLAIN} --no-wait")
    code = team.run("alice", "join --yes --no-wait --json").json["code"]
    team.run("alice", f"join --yes --no-wait --code '{code}'")
    assert team.run("bob", f"join --yes --code '{code}' --json").json["done"]

    assert team.run("carol", f"join --yes --code '{code[::-1]}'", exit_code=3).code == "join.code"
    assert not (team.computer("carol") / ".quorumseal/agent-trust.json").exists()
    assert team.run("carol", f"join --yes --code '{code}' --json").json["listed"]

    team.run("alice", "join")
    invitation = team.invite("add dave security")
    assert team.run("dave", f"join {invitation} {PLAIN} --code '{code}'", exit_code=3).code == "join.code"
