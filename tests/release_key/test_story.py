# SPDX-License-Identifier: Apache-2.0
"""From one command to a consumer's gpg, and to the withdrawal, with real processes (D5)."""

import shutil
import subprocess

import pytest

from tests.stage.desk import eventually
from tests.stage.team import OPERATOR, Team


@pytest.mark.slow
@pytest.mark.skipif(not shutil.which("gpgv"), reason="stock tools, for want of gpgv")
def test_what_create_prints_is_all_that_it_takes_and_a_revocation_withdraws_the_signatures(
    team: Team,
) -> None:
    team.found(options="--publish-to web")
    team.give("keeper", team.machine("consumer") / "trust.json")
    shown = team.run("keeper", "release-key create --product widget --trust trust.json").out
    _, settings, policy, checks, compare = (part.splitlines() for part in shown.split("\n\n"))
    with (team.machine(OPERATOR) / "quorumseal-coordinator" / "coordinator.toml").open("a") as file:
        file.write("\n".join(["", *settings[-2:]]))
    present = team.run("alice", "policy show --toml").out
    (team.machine("alice") / "policy.toml").write_text("\n".join([present, *policy[-3:]]))
    team.run("alice", "policy edit policy.toml --yes")
    assert "signs widget for other tools" in team.sign_proposal("bob").text

    team.release("1.0")
    downloads, published = team.machine("consumer"), team.machine(OPERATOR) / "web" / "widget@1.0.signatures"
    eventually(published.exists)
    team.publish("widget@1.0")
    shutil.copytree(downloads / published.name, downloads, dirs_exist_ok=True)
    for each in (team.machine("keeper") / "quorumseal-release-key").glob("acme.*"):
        team.give("consumer", each)
    script = "\n".join([*checks[-3:], compare[-1]])
    environment = {"PATH": "/usr/bin:/bin", "GNUPGHOME": str(downloads)}
    subprocess.run(["sh", "-ec", script], cwd=downloads, env=environment, check=True)

    team.run("alice", "revoke widget@1.0 --why Backdoor. --yes")
    team.run("bob", "approve widget@1.0 --yes")
    eventually(lambda: not published.exists())
