# SPDX-License-Identifier: Apache-2.0
"""Real processes create hybrid keys, move a classical organization to them, and lose a second key."""

import io
import json
import os
import pty
from contextlib import chdir, redirect_stdout
from functools import partial
from pathlib import Path
from typing import Any

import pytest

from quorumseal.cli.main import main as run_command
from quorumseal.keys.key_loader import create_key_file
from quorumseal.policy.fingerprints import read_fingerprint
from tests.harness.process_org import OPERATOR, OPERATOR_DOCTOR, THREE, ProcessOrg
from tests.harness.threshold_org import ThresholdOrg
from tests.keys.ssh import add_to_agent, make_key, run, running_agent

pytestmark = pytest.mark.slow


def init_line(team: ProcessOrg) -> str:
    signers = " ".join(f"--signer {name}={role}" for name, role in THREE.items())
    place = f"--address {team.address} --listen {team.address}"
    return f"coordinator init acme --product widget {signers} {place} --json"


def join_all(team: ProcessOrg, invitations: dict[str, str], options: dict[str, str]) -> dict[str, str]:
    """Have everyone join, and return what each of them saw."""
    team.serve()
    keys = {name: f"{options.get(name, '')} --no-passphrase" for name in invitations}
    screens = {name: result.text for name, result in team.join_initial_signers(invitations, keys).items()}
    team.copy_trust("consumer", by="alice")
    return screens


def create_classical_organization(team: ProcessOrg, monkeypatch: pytest.MonkeyPatch) -> None:
    """Create an organization as an earlier version did, with classical signing, agent, and log keys."""
    create_classical = partial(create_key_file, is_hybrid=False)
    monkeypatch.setattr("coordinator.commands.new_data_dir.create_key_file", create_classical)
    with chdir(team.computer(OPERATOR)), redirect_stdout(io.StringIO()) as answer:
        run_command(init_line(team).split())
    for name in THREE:
        (team.computer(name) / ".quorumseal").mkdir(mode=0o700)
        create_classical(str(team.computer(name) / ".quorumseal/agent.key"), None)
    make_key(team.computer("alice") / "id")
    options = dict.fromkeys(THREE, "--classical") | {"alice": "--key id --classical"}
    join_all(team, json.loads(answer.getvalue())["invitations"], options)


def publish_and_verify(team: ProcessOrg, version: str) -> Any:
    team.publish(f"widget@{version}")
    team.publish("--status")
    return team.verify(version, "--json").json


def is_status_hybrid(team: ProcessOrg) -> bool:
    status_file = json.loads((team.computer("consumer") / "status.json").read_bytes())
    return "mldsa44" in status_file["status"]["signatures"][0]


@pytest.mark.deep("extended")
def test_a_classical_organization_moves_to_hybrid_keys(
    team: ProcessOrg, monkeypatch: pytest.MonkeyPatch
) -> None:
    create_classical_organization(team, monkeypatch)
    for name in THREE:
        team.spawn(name, "agent run")
    shared = ThresholdOrg(team, ("alice", "bob"))
    for name in shared.holders:
        (team.computer(name) / "passphrase").write_text(f"the passphrase of {name}\n")
    shared.create_key([shared.share(name) for name in shared.holders])
    for name in shared.holders:
        shared.accept(name)
    team.release("1.0")
    assert publish_and_verify(team, "1.0")["post_quantum"] is False

    # Alice keeps her SSH key, and the others get new keys. The agents keep cosigning in the meantime.
    options = {"alice": "--key id", "bob": "--no-passphrase", "carol": "--no-passphrase"}
    enrolled = [team.run(name, f"key rotate {option} --yes --json").json for name, option in options.items()]
    team.release("1.1")
    assert publish_and_verify(team, "1.1")["post_quantum"] is False
    assert (
        team.run("alice", "policy sign --yes", exit_code=None).code_and_cause
        == "enrollment.unconfirmed fingerprint"
    )
    team.run("alice", f"policy sign {' '.join('--key ' + keys['reply'] for keys in enrolled)} --yes")
    assert "The new policy is now active" in team.sign_proposal("bob").text
    assert "no key is waiting" in team.run("carol", "policy sign --yes").text

    team.run(OPERATOR, "coordinator rotate-key")
    for name in ("alice", "bob"):
        team.sign_proposal(name)
    team.run(OPERATOR, "coordinator rotate-key")

    # The old trust file still works, but it pins a classical root until the consumer updates it.
    team.release("2.0")
    assert publish_and_verify(team, "2.0")["post_quantum"] is False
    team.run("consumer", "trust update --status status.json")
    assert team.verify("2.0", "--json").json["post_quantum"] is True
    assert team.verify("1.0", "--json").json["verified"] is True
    assert is_status_hybrid(team)

    team.run("consumer", "trust update --status status.json --require-post-quantum")
    assert team.verify("2.0").exit == 0
    assert team.verify("1.0").code == "release.not_post_quantum"

    # The same threshold key signs again once its holders have accepted the approvers' new keys.
    for name in shared.holders:
        assert "Accept these changes" in shared.accept(name).text
    assert (shared.signatures("2.0") / "SHA256SUMS.ssh.sig").exists()


@pytest.mark.deep("extended")
def test_a_signer_with_an_ssh_key_loses_the_second_key_and_enrolls_again(team: ProcessOrg) -> None:
    make_key(team.computer("bob") / "id")
    screens = join_all(team, team.run(OPERATOR, init_line(team)).json["invitations"], {"bob": "--key id"})
    (second,) = (team.computer("bob") / ".quorumseal").glob("*.second.key")
    assert f"Back up this file: {second}" in screens["bob"]
    team.release("1.0")
    assert publish_and_verify(team, "1.0")["post_quantum"] is True

    def assert_bob_cannot_sign() -> None:
        for line in ("approve widget@2.0 --yes", "policy edit --renew --yes"):
            refused = team.run("bob", line, exit_code=None)
            assert refused.exit == 3
            assert refused.code == "key.second_key"
        doctor = team.run("bob", "doctor", exit_code=None)
        assert doctor.exit != 0
        assert doctor.text.count("Restore the file from your backup") == 1

    team.release("2.0", approvers="carol")
    second.unlink()
    assert_bob_cannot_sign()

    invitation = team.invite("reset bob")
    code = team.run("alice", "policy show --json").json["code"]
    again = team.run("bob", f"join {invitation} --key id --code '{code}' --home new --yes --json").json
    second.hardlink_to(team.computer("bob") / "new" / second.name)
    assert_bob_cannot_sign()  # The file now has a second key that the policy does not list.

    team.run("alice", f"team reset bob --key {again['reply']} --yes")
    team.sign_proposal("carol")
    team.run("alice", f"request widget@3.0 {team.build('3.0')} --yes")
    team.run("bob", "approve widget@3.0 --home new --yes")
    team.run("carol", "approve widget@3.0 --yes")
    assert publish_and_verify(team, "3.0")["post_quantum"] is True


@pytest.mark.parametrize(("answer", "is_hybrid"), [("", True), ("2", False)])
def test_join_explains_both_choices_for_a_hardware_key(
    team: ProcessOrg, monkeypatch: pytest.MonkeyPatch, answer: str, *, is_hybrid: bool
) -> None:
    invitation = team.run(OPERATOR, init_line(team)).json["invitations"]["alice"]
    team.serve()
    keyboard, terminal = pty.openpty()
    with (
        running_agent(monkeypatch) as directory,
        os.fdopen(keyboard, "w") as typing,
        os.fdopen(terminal) as stdin,
    ):
        add_to_agent(directory, "secret", make_key(directory / "key", "ed25519", "secret"))
        ssh_fingerprint = run("ssh-add", "-l").split()[1]
        team.environment["SSH_AUTH_SOCK"] = str(directory / "socket")
        team.forks = False
        alice = team.spawn(
            "alice", f"join {invitation} --key {ssh_fingerprint} --no-wait --json", stdin=stdin
        )
        screen = ""
        while alice.stderr and not screen.endswith("hybrid key: ") and (character := alice.stderr.read(1)):
            screen += character
        print(answer, file=typing, flush=True)
        joined = team.finish(alice).json
    assert "You need both the device and a file" in " ".join(screen.split())
    assert "is not post-quantum" in " ".join(screen.split())
    assert (joined["key"] != read_fingerprint(ssh_fingerprint)) == is_hybrid


def test_an_existing_log_key_gets_a_second_key_that_doctor_checks(team: ProcessOrg) -> None:
    team.create_organization()
    make_key(team.computer(OPERATOR) / "id")
    second = team.run(OPERATOR, "coordinator rotate-key --key id --json").json["key"]
    assert team.run(OPERATOR, "coordinator rotate-key --json").json["key"] == second
    for name in ("alice", "bob"):
        team.sign_proposal(name)
    team.run(OPERATOR, "coordinator rotate-key")
    team.release("1.0")
    assert publish_and_verify(team, "1.0")["post_quantum"] is True
    assert is_status_hybrid(team)

    team.stop()
    Path(second).write_bytes(Path(second).read_bytes()[:-40])
    assert "is damaged" in team.run(OPERATOR, OPERATOR_DOCTOR, exit_code=None).text
    refused = team.run(OPERATOR, "coordinator run", exit_code=3)
    assert "key.second_key" in refused.text
    assert "propose a new log" in refused.text
