# SPDX-License-Identifier: Apache-2.0
"""Follows the production guide as a rehearsal on one computer, and compares the screens with the page.

tests/deploy/test_production_servers.py follows the same page on servers with systemd.
"""

import re
import shlex
import shutil
import subprocess
from typing import Final

import pytest

from quorumseal.policy.policy_file_reader import read_policy_config
from tests.docs.guide import DOCS, Guide, answer, read_examples, read_page
from tests.harness.ports import free_port
from tests.harness.process_org import NEW_KEY, ProcessOrg
from tests.harness.waiting import eventually

PAGE: Final = "tutorials/production.md"
REHEARSAL: Final = f"{PAGE}#Rehearse on one computer"


def test_the_guides_policy_is_the_readmes() -> None:
    toml_block = re.compile(r"(?s)```toml\n(.*?)```")
    (policy,) = toml_block.findall((DOCS.parent / "README.md").read_text())
    assert toml_block.findall(read_page(PAGE))[0] == policy


def test_the_guide_stays_short_and_introduces_few_terms() -> None:
    page = read_page(PAGE)
    assert len(page.split()) <= 3000
    assert set(re.findall(r"(?<!\*)\*(\w[\w -]+)\*(?!\*)", page)) == {
        *("coordinator", "publisher", "signers", "policy", "quorum", "invitations"),
        *("bundle", "status file", "witness", "log", "trust file"),
    }


@pytest.mark.slow
def test_the_command_for_a_project_with_only_wheels_leaves_only_the_wheel_pattern(team: ProcessOrg) -> None:
    guide = Guide(PAGE, team)
    computer = team.computer("coordinator")
    (computer / "acme.toml").write_text(guide.block("toml"))
    publisher = "--publisher 'pypi:widget https://pypi.acme.example/simple'"
    team.run("coordinator", f"coordinator init acme --policy acme.toml {publisher}")

    (command,) = re.findall(r"`as-coordinator (sed [^`]+)`", read_page(PAGE))
    directory = computer / "quorumseal-coordinator"
    subprocess.run(shlex.split(command), cwd=directory, check=True)

    (target,) = read_policy_config((directory / "policy.toml").read_text()).settings.targets or ()
    assert target.files == ("widget-{version}-*.whl",)


class Rehearsal:
    """Runs the page's commands with free ports, and with the differences that it lists for a rehearsal."""

    def __init__(self, team: ProcessOrg) -> None:
        self.team = team
        index_port = free_port()
        self.values = {
            "127.0.0.1:7443": team.address,
            "-p 8080": f"-p {index_port}",
            ":8080": f":{index_port}",
            ":8025": f":{free_port()}",
            "https://pypi.acme.example": f"http://127.0.0.1:{index_port}",
            "as-agent publisher ": "",
            " --fetch": "",
        }
        self.guide = self.open_page()

    def open_page(self) -> Guide:
        """Return another copy of the page, for a command that runs more than once."""
        guide = Guide(PAGE, self.team)
        guide.values.update(self.values)
        return guide

    def start_server(self, beginning: str) -> None:
        """Start a background command in place of its shell, so that the team can stop it."""
        commands = [example.command for example in read_examples(read_page(REHEARSAL))]
        (command,) = (command for command in commands if command.startswith(beginning))
        for example, value in self.values.items():
            command = command.replace(example, value)
        self.team.spawn_shell("coordinator", f"exec {command.removesuffix('&')}")

    def wait_for_text(self, name: str, text: str) -> None:
        """Wait until a file on the coordinator's computer contains the text."""
        file = self.team.computer("coordinator") / name
        eventually(lambda: file.exists() and text in file.read_text(), f"{text} in {name}")

    def set_up(self) -> None:
        (self.team.computer("coordinator") / "acme.toml").write_text(self.guide.block("toml"))
        self.guide.run("coordinator", "mkdir packages")
        self.start_server("pypi-server")
        self.start_server("python3 -u -m aiosmtpd")
        created = self.guide.run("coordinator", "quorumseal coordinator init")
        self.start_server("quorumseal coordinator run")
        self.wait_for_text("coordinator.log", "can now join")

        invitations = {name: line for line, name in re.findall(r"((\w+)@acme@\S+)", created)}
        publisher = self.guide.start("publisher", "as-agent publisher quorumseal join")
        publisher_invitation = invitations.pop("publisher")
        signers = []
        for name, invitation in invitations.items():
            page = self.open_page()
            page.values.update({"INVITATION": invitation, "as alice": f"as {name}"})
            signers.append(page.start(name, "quorumseal join", add=NEW_KEY))
        answer(publisher, publisher_invitation, "yes")
        for signer in signers:
            signer.finish()

        index = "https://pypi.acme.example"
        home = self.team.computer("publisher")
        (home / ".pypirc").write_text(self.guide.block("ini").replace(index, self.values[index]))
        (home / "publish.toml").write_text(self.guide.block("toml", 1))
        self.guide.run("publisher", "cat publish.toml >>")
        self.guide.start("publisher", "quorumseal agent run")


@pytest.mark.deep("guides")
@pytest.mark.slow
@pytest.mark.timeout(600)
def test_the_team_of_seven_rehearses_a_release_a_revocation_and_an_audit(team: ProcessOrg) -> None:
    rehearsal = Rehearsal(team)
    rehearsal.set_up()
    guide = rehearsal.guide

    for command in "mkdir widget", "printf", "(cd widget", "quorumseal request":
        guide.run("frank", command)
    rehearsal.wait_for_text("mail.log", "quorumseal approve widget@1.0")
    for name in "alice", "bob", "dan":
        rehearsal.open_page().run(name, "quorumseal approve")
    assert not list(team.computer("coordinator/packages").iterdir())
    guide.run("grace", "quorumseal approve")
    eventually(lambda: "reported its delivery" in team.run("frank", "show widget@1.0", exit_code=None).text)
    guide.run("frank", "quorumseal show")

    guide.run("frank", "quorumseal policy show")
    for file in team.computer("frank").glob("trust*.json"):
        shutil.copy(file, team.computer("user"))
    for command in "pip download", "cp ../coordinator", "quorumseal verify download/":
        guide.run("user", command)

    guide.run("alice", "quorumseal revoke")
    rehearsal.open_page().run("dan", "quorumseal revoke")

    def is_refused() -> bool:
        rehearsal.open_page().run("user", "cp ../coordinator")
        (wheel,) = team.computer("user/download").glob("*.whl")
        verify = f"verify {wheel} --trust keys/acme/trust.json --version 1.0"
        return team.run("user", verify, exit_code=None).code == "release.revoked"

    eventually(is_refused, "the status file with the revocation")
    guide.run("user", "quorumseal verify download/", exit_code=4)

    guide.run("coordinator", "quorumseal coordinator backup")
    guide.run("erin", "quorumseal audit check", exit_code=3)
    assert "widget" in (team.computer("erin") / "report.html").read_text()
    # The first two ran during the setup. test_production_servers.py runs the third, which is for npm.
    guide.check_all_ran("quorumseal coordinator run", "quorumseal join", "quorumseal verify acme-widget")
