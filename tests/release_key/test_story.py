# SPDX-License-Identifier: Apache-2.0
"""End-to-end tests with real processes, from creating a key to withdrawing its signatures."""

import json
import shutil
import subprocess

import pytest

from quorumseal.kernel.documents import read_file
from quorumseal.kernel.status_file import StatusFile
from quorumseal.proofs.strict_json.values import digest_of
from tests.harness.process_org import OPERATOR, OPERATOR_DOCTOR, CommandResult, ProcessOrg
from tests.harness.waiting import eventually
from tests.release_key.harness import set_up_release_key


@pytest.mark.slow
@pytest.mark.skipif(not shutil.which("gpgv"), reason="standard tools, for lack of gpgv")
def test_the_setup_steps_that_create_prints_work_and_a_revocation_withdraws_the_signatures(
    team: ProcessOrg,
) -> None:
    checks, compare = set_up_release_key(team)

    team.release("1.0")
    downloads = team.computer("consumer")
    published = team.computer(OPERATOR) / "web" / "widget@1.0.signatures"
    eventually(published.exists)
    team.publish("widget@1.0")
    shutil.copytree(downloads / published.name, downloads, dirs_exist_ok=True)
    (downloads / "keys/widget").mkdir(parents=True)
    for path in (team.computer("keeper") / "quorumseal-release-key").glob("acme.*"):
        shutil.copy(path, downloads / "keys/widget")
    script = "\n".join([*checks[-3:], compare[-1]])
    environment = {"PATH": "/usr/bin:/bin", "HOME": str(downloads), "FILE": "widget-1.0.tar.gz"}
    subprocess.run(["sh", "-ec", script], cwd=downloads, env=environment, check=True)

    team.run("alice", "revoke widget@1.0 --reason Backdoor. --yes")
    team.run("bob", "revoke widget@1.0 --reason Backdoor. --yes")
    eventually(lambda: not published.exists())


@pytest.mark.deep("extended")
@pytest.mark.slow
def test_a_new_policy_reaches_the_signing_host_without_a_release_with_a_warning_until_it_does(
    team: ProcessOrg,
) -> None:
    set_up_release_key(team)
    directory = team.computer("keeper") / "quorumseal-release-key"
    warning = "has not confirmed the active policy"

    def renew_policy() -> CommandResult:
        name = team.run("alice", "policy edit --renew --yes --json").json["proposal"]
        return team.run("bob", f"policy sign {name} --yes", exit_code=None)

    def machine_has_active_policy() -> bool:
        remembered = json.loads((directory / "memory.json").read_text())["trust"].get("oldest_policy")
        status = read_file((team.computer("bob") / ".quorumseal" / "status.json").read_bytes(), StatusFile)
        return bool(remembered == digest_of(status.signed.policy.payload))

    renew_policy()
    eventually(machine_has_active_policy)
    eventually(lambda: warning not in team.run("carol", "doctor").text)

    unreachable = directory.rename(directory.with_name("unreachable"))
    result = renew_policy()
    assert result.exit == 5
    assert "the signing host for widget has not received" in result.text
    assert warning in team.run("carol", "doctor").text
    assert warning in team.run(OPERATOR, OPERATOR_DOCTOR, exit_code=None).text

    unreachable.rename(directory)
    eventually(machine_has_active_policy)
    eventually(lambda: warning not in team.run("carol", "doctor").text)
