# SPDX-License-Identifier: Apache-2.0
"""The procedures of docs/how-to/offline-keys.md, with a real coordinator and real commands.

Alice and Bob keep their offline keys on removable drives, and Carol keeps hers on an offline computer.
"""

import re
import shutil
from collections.abc import Iterator
from contextlib import contextmanager
from datetime import UTC, datetime
from pathlib import Path
from typing import Any

import pytest

from signer_agent.agent import SIGNED_ELSEWHERE
from tests.harness.policy_files import suggest_policy_file
from tests.harness.process_org import OPERATOR, CommandResult, ProcessOrg, open_process_org

pytestmark = pytest.mark.slow


@contextmanager
def drive(team: ProcessOrg, name: str) -> Iterator[Path]:
    """Connect a person's removable drive, and yield the directory at which it is mounted."""
    stored = team.computer(f"safe-of-{name}")
    mounted = team.directory / f"drive-of-{name}"
    stored.rename(mounted)
    try:
        yield mounted
    finally:
        mounted.rename(stored)


def on_offline_computer(team: ProcessOrg, line: str, *, courier: str = "carol") -> CommandResult:
    """Run a command on Carol's offline computer, and carry the transfer files there and back."""
    result = team.run("vault", f"{line} --from {team.carry_log(courier, 'vault')} --out signed.transfer")
    signed = team.computer("vault") / "signed.transfer"
    team.run(courier, f"submit {team.copy_to(courier, signed)}")
    signed.unlink()
    return result


def policy_of(team: ProcessOrg, machine: str = "alice") -> Any:
    return team.run(machine, "policy show --json").json


@pytest.fixture
def team(tmp_path: Path) -> Iterator[ProcessOrg]:
    """A default team of three that has moved to offline keys."""
    with open_process_org(tmp_path) as team:
        team.create_organization()
        vault_home = team.computer("vault") / ".quorumseal"
        vault_home.mkdir()
        for file in "agent.toml", "agent-trust.json", "signing.key":
            shutil.copy(team.computer("carol") / ".quorumseal" / file, vault_home)
        created = [team.run("vault", "key offline carol.key --no-passphrase --json").json]
        for name in "alice", "bob":
            with drive(team, name) as mounted:
                created.append(team.run(name, f"key offline {mounted}/1.key --no-passphrase --json").json)
        assert all("mldsa44=" in key["toml"] for key in created)
        table = "\n".join(["[root.offline_keys]", *(key["toml"] for key in created)])
        edited = policy_of(team)["toml"].replace("# [root.offline_keys]", table)
        (team.computer("alice") / "policy.toml").write_text(edited)

        compared = " ".join(f"--key {key['toml'].split()[0]}/{key['key']}" for key in created)
        edit = f"policy edit policy.toml {compared} --yes"
        assert team.run("alice", edit, exit_code=None).code == "key.offline"
        with drive(team, "alice"):
            name = team.run("alice", f"{edit} --json").json["proposal"]
        log = team.carry_log("carol", "vault")
        shown = team.run("vault", f"policy show --from {log}").text
        assert f"quorumseal policy sign {name} --from {log} --out signed.transfer" in shown
        assert "classical" not in on_offline_computer(team, f"policy sign {name} {compared} --yes").text
        (vault_home / "signing.key").unlink()
        assert "alice (offline)" in dict(policy_of(team)["keys"])
        yield team


@pytest.mark.deep("extended")
def test_neither_computer_warns_after_the_last_step_of_setting_up_an_offline_computer(
    team: ProcessOrg,
) -> None:
    vault_home = team.computer("vault") / ".quorumseal"
    shutil.rmtree(vault_home / "signatures")
    (vault_home / "replica.sqlite").unlink()
    assert SIGNED_ELSEWHERE in team.run("carol", "list").text
    team.confirm("carol", "key dismiss")

    # Now any command that warns fails the test. The second round follows an offline signature.
    team.may_share_keys = False
    for version in "1.0", "1.1":
        team.release(version, approvers="bob carol")
        with drive(team, "alice"):
            name = team.run("alice", "policy edit --renew --yes --json").json["proposal"]
        on_offline_computer(team, f"policy sign {name} --yes")

    assert len(policy_of(team, "carol")["policy"]["history"]) == 3
    team.run("vault", f"policy show --from {team.carry_log('carol', 'vault')}")


@pytest.mark.deep("extended")
def test_the_suggested_command_blocks_a_copied_offline_key(team: ProcessOrg) -> None:
    stolen = dict(policy_of(team)["keys"])["alice (offline)"]
    shutil.copytree(team.computer("alice"), team.computer("thief"), dirs_exist_ok=True)
    with drive(team, "alice"):
        team.run("thief", "policy edit --renew --yes")
    with drive(team, "bob"):
        team.sign_proposal("bob")

    warned = team.run("alice", "list")
    assert f"{SIGNED_ELSEWHERE}: policy 3" in warned.text
    (command,) = re.findall(r"quorumseal (key block .*)", warned.err)
    assert stolen in command

    command = command.replace("TEXT", "'I did not sign that policy.'")
    assert "needs a second person" in team.confirm("alice", command).text
    team.confirm("bob", command)

    assert policy_of(team, "bob")["blocked"] == ["alice"]
    team.release("1.0")  # Alice's everyday key still works.


@pytest.mark.deep("extended")
def test_thieves_of_two_laptops_cannot_change_the_policy_and_the_owners_recover(team: ProcessOrg) -> None:
    team.release("1.0")
    before = policy_of(team)  # Alice's agent now has evidence that the release predates the theft.
    since = datetime.now(UTC).replace(tzinfo=None).isoformat()

    # The thieves have the laptops of Bob and Carol. They can block keys, even offline keys, but no more.
    for thief in "bob", "carol":
        assert team.run(thief, "team remove alice --yes", exit_code=None).code == "key.offline"
    alices_key = dict(before["keys"])["alice (offline)"]
    for selected in f"--key {alices_key}", "":
        for thief in "bob", "carol":
            team.run(thief, f"key block alice {selected} --yes")
    assert policy_of(team)["policy"] == before["policy"]

    compared = ""
    for name in "bob", "carol":
        invitation = team.run(OPERATOR, f"coordinator invite {name} --locked-out --json").json["invitation"]
        joined = team.join(f"{name}-new", invitation, "--new-key --no-passphrase --json").json
        compared += f" --key {joined['reply']}"
    revocation = f"--unblock alice --revoke-key bob --revoke-key carol --since {since}{compared}"
    with drive(team, "alice"):
        careless = team.run("alice", f"policy sign --since {since}{compared} --yes", exit_code=None)
        assert policy_of(team)["proposals"] == []
        assert "An offline key of alice is blocked" in careless.text
        name = team.run("alice", f"policy edit {revocation} --yes --json").json["proposal"]
    with drive(team, "bob") as mounted:
        team.run("bob-new", f"key offline {mounted}/1.key")
        assert team.run("bob-new", f"policy sign {name}{compared} --yes --json").json["adopted"]

    after = policy_of(team)
    assert after["root"] == before["root"]
    assert len(after["policy"]["revoked_keys"]) == 4
    team.release("1.1", approvers="bob-new carol-new")
    team.run("alice", f"policy show --trust {team.computer('consumer')}/trust.json")
    for version in "1.0", "1.1":  # The saved status lets a new user verify the release from the old policy.
        team.publish(f"widget@{version}")
        (team.computer("consumer") / "status.json").unlink(missing_ok=True)
        assert team.verify(version, "--json").json["post_quantum"]
    assert "no rule violations" in team.run("alice", "audit check", exit_code=3).text


@pytest.mark.deep("extended")
def test_offline_keys_are_blocked_revoked_and_replaced(team: ProcessOrg) -> None:
    stolen = dict(policy_of(team)["keys"])["bob (offline)"]
    for name in "bob", "alice":
        team.run(name, f"key block bob --key {stolen} --yes")
    assert policy_of(team)["blocked"] == ["bob"]

    with drive(team, "bob") as mounted:
        (mounted / "1.key").unlink()
        new = team.run("bob", f"key offline {mounted}/2.key --no-passphrase --json").json
    lines = policy_of(team)["toml"].splitlines()
    edited = (new["toml"] if line.startswith('bob = ["ssh-') else line for line in lines)
    (team.computer("vault") / "policy.toml").write_text("\n".join(edited))
    on_offline_computer(team, f"policy edit policy.toml --revoke-key {stolen} --key bob/{new['key']} --yes")
    with drive(team, "alice"):
        assert "The new policy is now active" in team.sign_proposal("alice", f"--key bob/{new['key']}").text

    keys = dict(policy_of(team)["keys"])
    assert keys["bob (offline)"] == new["key"]
    assert keys["revoked"] == f"{stolen} of bob"
    team.release("1.0")
    audit = team.run("alice", "audit check", exit_code=3).text
    assert "no rule violations" in audit
    assert "This offline key could sign only policy changes" in audit


@pytest.mark.deep("extended")
def test_a_large_new_team_gets_seven_administrators_and_no_warning_about_its_keys(tmp_path: Path) -> None:
    with open_process_org(tmp_path) as team:
        team.create_organization({f"p{number}": "abc"[number % 3] for number in range(8)})
        assert [signer["name"] for signer in policy_of(team, "p7")["root"]["signers"]] == [
            f"p{n}" for n in range(7)
        ]

        roles_of = {f"p{number}": {"a", "abc"[number % 3]} for number in range(8)}
        file = suggest_policy_file("acme", ["widget"], roles_of)
        (team.computer("p0") / "policy.toml").write_text(file)
        proposed = team.run("p0", "policy edit policy.toml --yes --json").json
        assert "root" not in {difference["about"] for difference in proposed["differences"]}

        team.run("p7", "policy show --trust trust.json")
        assert "post_quantum_required" not in (team.computer("p7") / "trust.json").read_text()
        assert (team.computer("p7") / "trust.status.json").exists()
