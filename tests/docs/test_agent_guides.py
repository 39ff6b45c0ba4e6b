# SPDX-License-Identifier: Apache-2.0
"""Runs the guides about signing keys, running an agent, air-gapped approval, evidence, and rebuilders."""

import re
import shutil
from collections.abc import Iterator
from pathlib import Path

import pytest

from tests.docs.guide import Guide, RunningExample
from tests.harness.process_org import ProcessOrg, open_process_org
from tests.harness.signed_elsewhere import FALSE_ALARM
from tests.harness.waiting import eventually
from tests.keys import ssh

pytestmark = pytest.mark.slow


@pytest.fixture
def team(tmp_path: Path) -> Iterator[ProcessOrg]:
    with open_process_org(tmp_path) as opened:
        yield opened.create_organization()


def stop_after(running: RunningExample, text: str) -> None:
    """Stop a running agent once it has printed ``text``, and compare its output with the page."""
    eventually(lambda: text in running.printed or running.process.poll() is not None, repr(text))
    running.process.terminate()
    running.finish()


def test_a_running_agent_reports_what_is_waiting(team: ProcessOrg) -> None:
    guide = Guide("how-to/run-agent.md", team)
    team.release("1.0", approvers="")
    guide.run("bob", "quorumseal doctor")
    stop_after(guide.start("bob", "quorumseal agent run"), "quorumseal approve widget@1.0")
    guide.check_all_ran("as-agent witness quorumseal join")  # This needs systemd.


def test_an_air_gapped_signer_approves_with_transfer_files(team: ProcessOrg) -> None:
    guide = Guide("how-to/approve-offline.md", team)
    team.release("1.0", approvers="bob")
    guide.run("alice", "quorumseal fetch")
    team.copy_to("carol", team.computer("alice") / "log.transfer")
    guide.run("carol", "quorumseal approve")
    team.copy_to("alice", team.computer("carol") / "signed.transfer")
    guide.run("alice", "quorumseal submit")
    team.run("alice", "fetch --log log.transfer")
    team.copy_to("carol", team.computer("alice") / "log.transfer")
    guide.run("carol", "quorumseal show")
    guide.check_all_ran()


def test_a_guide_fails_if_an_agent_has_not_recorded_its_signature(team: ProcessOrg) -> None:
    guide = Guide("how-to/run-agent.md", team)
    team.release("1.0", approvers="bob")
    shutil.rmtree(team.computer("bob") / ".quorumseal/signatures/known")

    with pytest.raises(AssertionError, match=FALSE_ALARM):
        guide.start("bob", "quorumseal doctor").finish(exit_code=None)
    with pytest.raises(AssertionError, match=FALSE_ALARM):
        team.run("bob", "list")


def test_approvers_see_and_save_attached_evidence(team: ProcessOrg) -> None:
    guide = Guide("how-to/evidence.md", team)
    team.build("1.1")
    report = '<testsuite tests="2"><testcase name="a"/><testcase name="b"/></testsuite>'
    (team.computer("alice") / "reports").mkdir()
    (team.computer("alice") / "reports/tests.xml").write_text(report)
    guide.run("alice", "quorumseal request")
    guide.run("bob", "quorumseal review")
    guide.check_all_ran()
    assert [file.read_text() for file in (team.computer("bob") / "evidence").iterdir()] == [report]


def test_a_rebuilder_approves_a_release_that_matches_its_build(team: ProcessOrg) -> None:
    guide = Guide("how-to/rebuild.md", team)
    invited = guide.run("alice", "quorumseal team add", add="--yes", exit_code=5)
    invitation = re.findall(r"\S+@acme@\S+", invited)[0]
    guide.run("rebuilder", "quorumseal join", add=f"{invitation} {team.code_option()} --yes")
    guide.run("alice", "quorumseal team add", add="--key REPLY --yes")
    team.sign_proposal("bob", f"--key {guide.values['REPLY']}")
    guide.run("alice", "quorumseal policy show")
    policy = team.computer("alice") / "policy.toml"
    quorum = "quorum = { engineering = 1, release = 1, security = 1 }\n"
    policy.write_text(policy.read_text().replace(quorum, guide.block("toml")))
    guide.run("alice", "quorumseal policy edit", add="--yes")
    team.sign_proposal("bob")

    builds = team.computer("rebuilder") / "builds"
    settings = team.computer("rebuilder") / ".quorumseal/agent.toml"
    settings.write_text(guide.block("toml", 1).replace("/srv/rebuilds", str(builds)) + settings.read_text())
    team.release("1.1")
    assert team.state("1.1") == "waiting"
    (builds / "widget@1.1").mkdir(parents=True)
    (team.computer("rebuilder") / "widget-1.1.tar.gz").rename(builds / "widget@1.1/widget-1.1.tar.gz")
    stop_after(guide.start("rebuilder", "quorumseal agent run"), "the local build.")
    guide.check_all_ran()
    assert team.state("1.1") != "waiting"


def test_a_signer_moves_to_a_security_key(team: ProcessOrg, monkeypatch: pytest.MonkeyPatch) -> None:
    guide = Guide("how-to/signing-keys.md", team)
    guide.skip_section("Rotate a team's keys on a schedule")  # test_key_rotation.py runs it.
    authenticator = ssh.find_authenticator()
    with ssh.running_agent(monkeypatch) as directory:
        team.environment["SSH_AUTH_SOCK"] = str(directory / "socket")
        for name in ("bob", "dan"):
            file = team.computer(name) / ".ssh/id_ed25519_sk"
            file.parent.mkdir()
            ssh.make_key(file, "ed25519-sk", "", "-w", authenticator)
            ssh.run("ssh-add", "-q", "-S", authenticator, file)
        guide.run("bob", "quorumseal key rotate --key")
        invitation = team.invite("add dan security")
        guide.run("dan", "quorumseal join", add=f"{invitation} {team.code_option()} --yes")
    # test_organization.py runs the commands that rotate a key file.
    guide.check_all_ran(*["quorumseal key rotate", "quorumseal policy sign"] * 2)
