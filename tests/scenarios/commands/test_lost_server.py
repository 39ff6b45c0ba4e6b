# SPDX-License-Identifier: Apache-2.0
"""Replaces a lost server while a witness is away, with the commands that the screens suggest.

tests/deploy/test_production_servers.py does the same under a real systemd.
"""

import re
import shutil
import subprocess
from typing import Final

import pytest

from tests.coordinator.notifications.harness import MailReceiver, mail_receiver
from tests.deploy.systemd_guides import block
from tests.harness.operator_cli import DIRECTORY
from tests.harness.process_org import OPERATOR, CommandResult, ProcessOrg
from tests.harness.waiting import eventually

BACKUP: Final = "how-to/backup.md"
REPLACEMENT: Final = "replacement"
# Like the shipped scripts, this one runs the command in the data directory.
AS_COORDINATOR: Final = f"""\
as_coordinator() (
    export QUORUMSEAL_DATA_DIR=~/{DIRECTORY} QUORUMSEAL_COMMAND_PREFIX=as-coordinator
    mkdir -p -m 700 "$QUORUMSEAL_DATA_DIR"
    cd "$QUORUMSEAL_DATA_DIR"
    exec "$@"
)
alias as-coordinator=as_coordinator
"""
UPLOAD: Final = """
[publish.widget-pypi]
command = ["sh", "-c", 'cp "$1" "$0"', "{index}"]
withdraw = ["true"]
"""


def paste(team: ProcessOrg, computer: str, script: str, *, exit_code: int = 0) -> CommandResult:
    """Run commands in the shell of a server that has ``as-coordinator``."""
    pipes = {"stdout": subprocess.PIPE, "stderr": subprocess.PIPE}
    result = team.finish(team.spawn_shell(computer, AS_COORDINATOR + script, **pipes), exit_code=exit_code)
    print(f"$ {script}\n{result.out}{result.err}")  # noqa: T201 - pytest's -s option shows the screens
    return result


def find_suggestion(screen: CommandResult, ending: str) -> str:
    (command,) = re.findall(rf"(?m)  (\S+(?: \S+)*? {re.escape(ending)})$", screen.out + screen.err)
    return str(command)


def create_team(team: ProcessOrg, mail: MailReceiver) -> None:
    """Create a team whose addresses come from ``init``, ``coordinator email``, and ``team add``."""
    team.create_organization(options=f"--smtp 127.0.0.1:{mail.port} --email bob=bob@acme.example")
    joined = team.join("dan", team.invite("add dan release --email dan@acme.example"))
    team.run("alice", f"team add dan release --key {joined.reply} --yes")
    for name in "bob", "carol":
        team.sign_proposal(name)
    team.add_publisher(by="alice bob carol")
    with (team.computer("publisher") / ".quorumseal/agent.toml").open("a") as settings:
        settings.write(UPLOAD.format(index=team.computer("index")))
    team.run(OPERATOR, "coordinator email publisher=ops@acme.example")
    eventually(lambda: "dan" in team.run(OPERATOR, "coordinator email --json").json["addresses"])


def lose_server(team: ProcessOrg) -> None:
    """Lose the server and its published files, after a revocation that the backup lacks."""
    team.release("1.0")
    team.publish("widget@1.0")
    files = team.computer(REPLACEMENT) / "restore"
    files.mkdir()
    team.run(OPERATOR, f"coordinator backup {files}")
    paste(team, OPERATOR, block(BACKUP, ">~/saved-keys/keys.tar"))
    shutil.move(team.computer(OPERATOR) / "saved-keys", team.computer(REPLACEMENT))

    for name in "alice", "bob":
        team.run(name, "revoke widget@1.0 --reason Broken. --yes", exit_code=None)
    for name in "dan", "publisher", "alice":
        team.run(name, "list")
    team.run("alice", f"fetch --status --to {team.computer('user')}")
    team.stop()
    shutil.rmtree(team.computer(OPERATOR))
    for name in "alice", "bob", "dan", "publisher":
        team.run(name, f"fetch --log {files}/{name}.transfer")


@pytest.mark.slow
@pytest.mark.deep("recovery")
@pytest.mark.parametrize("has_status_file", [False, True])
def test_a_replaced_server_delivers_sends_email_and_keeps_a_revocation(
    team: ProcessOrg, *, has_status_file: bool
) -> None:
    with mail_receiver() as mail:
        create_team(team, mail)
        lose_server(team)

        paste(team, REPLACEMENT, block(BACKUP, "<~/saved-keys/keys.tar"))
        restored = paste(team, REPLACEMENT, block(BACKUP, "restore restore/*"))
        assert "bob bob@acme.example dan dan@acme.example publisher ops@acme.example" in restored.text
        team.serve(REPLACEMENT)
        for name in "alice", "bob", "dan", "publisher":
            team.run(name, "list")
        waiting = paste(team, REPLACEMENT, "as-coordinator quorumseal coordinator restore")
        assert "have not connected since the restore: carol." in waiting.text
        team.stop(REPLACEMENT)

        command = find_suggestion(waiting, "status.json --new-log")
        if has_status_file:
            team.copy_to(REPLACEMENT, team.computer("user") / "status.json")
        else:
            (team.computer(REPLACEMENT) / DIRECTORY / "status.json").write_text("An earlier copy.")
            missing = paste(team, REPLACEMENT, command, exit_code=2)
            assert "status.json does not exist" in missing.text
            assert "omit that file and add --no-status" in missing.text
            command = find_suggestion(waiting, "--no-status")
        proposed = paste(team, REPLACEMENT, command)
        assert "Save the keys and settings again" in proposed.text

        team.serve(REPLACEMENT)
        invitations = {name: line for line, name in re.findall(r"((\w+)@acme@\S+)", proposed.out)}
        for name in "alice", "bob", "dan", "publisher":
            # Exit code 5 means that not everyone has confirmed the new policy yet.
            assert team.run(name, f"join {invitations[name]} --yes", exit_code=None).exit in (0, 5)
        team.spawn("publisher", "agent run")

        mail.mails.clear()
        team.run("alice", f"request widget@1.1 {team.build('1.1')} --yes")
        expected = {"bob@acme.example", "dan@acme.example"}
        eventually(lambda: expected <= {sent["To"] for sent in mail.mails if "1.1" in sent["Subject"]})
        (team.computer("index") / "widget-1.1.tar.gz").unlink()  # Building wrote it to every computer.
        for name in "bob", "dan":
            team.run(name, "approve widget@1.1 --yes")
        eventually((team.computer("index") / "widget-1.1.tar.gz").exists)

        def is_published() -> bool:
            for file in (team.computer(REPLACEMENT) / DIRECTORY / "published").glob("*.json"):
                team.copy_to("consumer", file)
            return team.verify("1.1").exit == 0

        eventually(is_published)
        assert team.verify("1.0").code == "release.revoked"

        team.confirm("carol", f"join {invitations['carol']}")
        assert team.state("1.1", "carol") == "approved"
