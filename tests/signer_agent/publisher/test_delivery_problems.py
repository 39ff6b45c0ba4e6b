# SPDX-License-Identifier: Apache-2.0
"""Tests that a delivery problem reaches the publisher's operator, with real processes, twine, and email."""

from pathlib import Path

import pytest

from tests.coordinator.notifications.harness import MailReceiver, mail_receiver
from tests.harness.process_org import OPERATOR, TARGET, ProcessOrg, open_process_org
from tests.harness.waiting import eventually
from tests.signer_agent.publisher.harness import build_sdist, check, metadata, running_pypiserver

COMMANDS = """
[publish.widget-pypi]
command = ["quorumseal-target", "pypi", "widget"]
withdraw = ["quorumseal-target", "pypi", "--withdraw", "widget"]
"""


def release(team: ProcessOrg, version: str, pkg_info: str = "") -> None:
    sdist = build_sdist(team.computer("alice"), version, pkg_info)
    team.run("alice", f"request widget@{version} {sdist.name} --yes --accept-warnings controlling-file")
    for name in "bob", "carol":
        team.run(name, f"approve widget@{version} --yes --accept-warnings controlling-file")


def subjects_for_operator(mail_server: MailReceiver) -> list[str]:
    return [str(mail["Subject"]) for mail in mail_server.mails if mail["To"] == "ops@acme.example"]


def read_cause(team: ProcessOrg) -> str:
    """Run the command with which the publisher's ``doctor`` offers the output."""
    (warning,) = (
        result
        for result in team.run("publisher", "doctor --json", exit_code=None).json["agent"]
        if "deliver widget 1.0 to widget-pypi" in result["message"]
    )
    return check(team, "publisher", warning["command"])


def revoke(team: ProcessOrg, version: str) -> None:
    for name in "alice", "bob":
        team.run(name, f"revoke widget@{version} --reason broken --yes", exit_code=None)


@pytest.mark.deep("guides")
def test_the_operator_learns_of_each_problem_and_a_revocation_ends_a_hopeless_delivery(
    tmp_path: Path,
) -> None:
    with (
        open_process_org(tmp_path) as team,
        running_pypiserver(team.computer("index")) as index,
        mail_receiver() as mail_server,
    ):
        team.create_organization(options=f"--smtp localhost:{mail_server.port} --email bob=bob@acme.example")
        team.add_publisher(TARGET.replace("https://pypi.acme.example", index.url))
        team.run(OPERATOR, "coordinator email publisher=ops@acme.example")
        index.log_in(team.computer("publisher"))
        with (team.computer("publisher") / "output").open("w") as output:
            team.spawn("publisher", "agent run", stdout=output, stderr=output)

        release(team, "1.0", metadata("widget", "1.0") + "Requires-Dist: not a requirement\n")
        eventually(lambda: len(subjects_for_operator(mail_server)) == 1)
        assert "The target has no command" in read_cause(team)

        with (team.computer("publisher") / ".quorumseal/agent.toml").open("a") as settings:
            settings.write(COMMANDS)
        eventually(lambda: "has a command" in team.run("publisher", "doctor", exit_code=None).text)
        team.run("bob", "publish widget@1.0 --yes")
        eventually(lambda: len(subjects_for_operator(mail_server)) == 2)
        assert "A retry cannot help, so revoke this version" in read_cause(team)

        release(team, "1.1")
        eventually(lambda: "reported delivered" in team.run("bob", "list").text)
        (duty,) = team.run("bob", "list --json").json["duties"]
        assert duty["command"] == "quorumseal show widget@1.0"

        revoke(team, "1.0")
        assert team.run("bob", "list --json").json["duties"] == []
        assert "widget 1.0" not in team.run("publisher", "doctor").text

        revoke(team, "1.1")
        eventually(lambda: len(subjects_for_operator(mail_server)) == 3)
        assert subjects_for_operator(mail_server) == [
            "Delivery to widget-pypi refused: widget 1.0",
            "Delivery to widget-pypi refused: widget 1.0",
            "Revoked, but not withdrawn from widget-pypi: widget 1.1",
        ]
        assert "The revoked widget 1.1 is not withdrawn" in team.run("publisher", "doctor").text
