# SPDX-License-Identifier: Apache-2.0
"""Runs the guide's scheduled rotation for seven people, a publisher, and three holders."""

import re
from collections import Counter

import pytest

from tests.docs.guide import Example, Guide, RunningExample, answer
from tests.harness.process_org import OPERATOR, ProcessOrg
from tests.harness.team_of_seven import SEVEN
from tests.harness.threshold_org import HOLDERS, ThresholdOrg
from tests.signer_agent.publisher.harness import build_sdist, build_wheel

pytestmark = [pytest.mark.slow, pytest.mark.deep("guides")]

PAGE = "how-to/signing-keys.md#Rotate a team's keys on a schedule"
SIGNERS = (*SEVEN, "publisher")
COSIGNERS = ("bob", "dan", "frank")
"""With alice, these are four administrators who cover every protected role."""


def create_organization(team: ProcessOrg) -> ThresholdOrg:
    holders = " ".join(f"--holder {name}" for name in HOLDERS)
    publisher = "--publisher 'pypi:widget https://pypi.acme.example/simple'"
    org = ThresholdOrg(team.create_organization(SEVEN, options=f"{publisher} {holders}"))
    assert "\n[root.roles]" in team.run("alice", "policy show --toml").out
    org.start("publisher")
    for name in HOLDERS:
        (team.computer(name) / "passphrase").write_text(f"the passphrase of {name}\n")
        org.start(name)

    shares = " ".join(f"--share {org.share(name)}" for name in HOLDERS)
    team.run("alice", f"release-key create --product widget {shares} --yes")
    for name in COSIGNERS:
        team.sign_proposal(name)
    for name in HOLDERS:
        org.accept(name)
    return org


def test_a_team_rotates_its_keys_with_21_commands_and_two_policy_changes(team: ProcessOrg) -> None:
    org = create_organization(team)
    public_key = (org.public_keys() / "acme.pem").read_bytes()
    policies = team.run("alice", "audit query policies --json", exit_code=None).json["count"]

    screens = [team.run(OPERATOR, "coordinator rotate-key").text]
    for name in ("alice", *COSIGNERS):
        screens.append(answer(RunningExample(team, name, Example("quorumseal policy sign")), "yes"))
    screens.append(team.run(OPERATOR, "coordinator rotate-key").text)

    key_options = []
    for name in SIGNERS:
        guide = Guide(PAGE, team)
        screens.append(answer(guide.start(name, "quorumseal key rotate", add="--no-passphrase"), "yes"))
        assert "Your agent key stays" in screens[-1]
        key_options.append("--key " + re.findall(rf"{name}/\d\S+", screens[-1])[0])

    for name in ("alice", *COSIGNERS):
        guide = Guide(PAGE, team)
        guide.values["--key alice/... --key bob/..."] = " ".join(key_options)
        command = "edit" if name == "alice" else "sign"
        screens.append(answer(guide.start(name, f"quorumseal policy {command}"), "yes"))
    for name in HOLDERS:
        screens.append(answer(Guide(PAGE, team).start(name, "quorumseal release-key accept"), "yes"))
    assert len(screens) == 21
    assert team.run("alice", "audit query policies --json", exit_code=None).json["count"] == policies + 2

    for name in SIGNERS:
        report = Guide(PAGE, team).start(name, "quorumseal doctor").finish(exit_code=None)
        assert re.findall(r"\brm (\S+)", report) == [f"/home/{name}/.quorumseal/signing.key"]
        (team.computer(name) / ".quorumseal/signing.key").unlink()
    assert "no longer lists" not in team.run("alice", "doctor").text

    rows = team.run("alice", "audit query key-history --json", exit_code=None).json["rows"]
    assert Counter(row["use"] for row in rows if row["until"]) == {"log": 1, "root": 7, "signing": 8}
    assert [row["owner"] for row in rows if row["use"] == "release"] == ["widget"]

    files = f"{build_wheel(team.directory, '1.0')} {build_sdist(team.directory, '1.0')}"
    team.run("alice", f"request widget@1.0 {files} --yes")
    for name in ("carol", *COSIGNERS):
        team.run(name, f"approve widget@1.0 {files} --yes")
    assert (org.signatures("1.0") / "SHA256SUMS.asc").exists()
    assert (org.public_keys() / "acme.pem").read_bytes() == public_key
