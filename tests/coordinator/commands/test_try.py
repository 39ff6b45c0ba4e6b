# SPDX-License-Identifier: Apache-2.0
"""Tests ``quorumseal try``. tests/docs/test_demo.py compares its default story with the tutorial."""

import os
import pty
import signal
import subprocess
from contextlib import suppress
from pathlib import Path
from zipfile import ZipFile

import pytest

from coordinator.commands.try_command import name_release
from tests.harness.operator_cli import run_operator_command
from tests.harness.process_org import ProcessOrg


@pytest.fixture
def temporary(team: ProcessOrg) -> Path:
    team.environment["TMPDIR"] = str(team.computer("tmp"))
    return team.computer("tmp")


def assert_no_process_is_left(process: subprocess.Popen[str]) -> None:
    with pytest.raises(ProcessLookupError):
        os.killpg(process.pid, 0)


@pytest.mark.slow
def test_without_a_terminal_the_demo_plays_all_roles_verifies_and_leaves_no_key_or_process(
    team: ProcessOrg, temporary: Path
) -> None:
    with ZipFile(team.computer("you") / "my tool-2.1.zip", "w") as archive:  # The inspectors open this file.
        archive.writestr("tool.txt", "a build")
    process = team.spawn("you", "try 'my tool-2.1.zip'", stdin=subprocess.DEVNULL, start_new_session=True)
    output = team.finish(process).out
    _, good, altered = " ".join(output.split()).split("$ quorumseal verify")
    assert "is my-tool 2.1" in good
    assert "does not match the file that acme approved" in altered
    verify = output.splitlines()[-1].strip().removeprefix("quorumseal ")
    assert_no_process_is_left(process)
    left = {path.name for path in temporary.glob("*/*")}
    assert left == {"my-tool@2.1.quorumseal.json", "status.json", "trust.json"}
    assert "is my-tool 2.1" in team.run("elsewhere", verify).text
    team.run("elsewhere", verify.removesuffix("--allow-demo"), exit_code=3)


@pytest.mark.slow
def test_at_a_terminal_the_user_gives_the_last_approval_and_the_rejection(
    team: ProcessOrg, temporary: Path
) -> None:
    ours, theirs = pty.openpty()
    process = team.spawn("you", "try", stdin=theirs, stderr=theirs)
    os.close(theirs)
    shown, asked = b"", 0
    # On Linux, reading from a closed terminal raises an error instead of returning EOF.
    with os.fdopen(ours, "r+b", buffering=0) as terminal, suppress(OSError):
        while piece := terminal.read(1 << 16):
            if (shown := shown + piece).endswith(b"press Enter to cancel: "):
                asked += terminal.write(b"yes\n") > 0
            elif shown.endswith(b"Press Enter to continue: "):
                terminal.write(b"\n")
    assert (team.finish(process, exit_code=None).exit, asked) == (0, 2), shown.decode()
    assert b"was rejected by bob" in shown
    left = {path.name for path in temporary.glob("*/*")}
    assert left == {"widget-1.0.0.tgz", "widget@1.0.0.quorumseal.json", "status.json", "trust.json"}


@pytest.mark.slow
def test_closing_the_terminal_during_the_demo_leaves_no_files_or_processes(
    team: ProcessOrg, temporary: Path
) -> None:
    process = team.spawn("you", "try --yes", start_new_session=True)
    assert process.stdout is not None
    assert any("join" in line for line in process.stdout)
    process.send_signal(signal.SIGHUP)
    team.finish(process, exit_code=130)
    assert_no_process_is_left(process)
    assert [*temporary.iterdir()] == []


def test_a_missing_file_is_refused() -> None:
    assert run_operator_command("try missing", exit_code=2).code == "usage.file"


@pytest.mark.parametrize(
    ("file", "release"),
    [
        ("widget-2.1.tar.gz", ("widget", "2.1")),
        ("My_Tool v3.exe", ("my-tool", "3")),
        ("notes.txt", ("notes", "1.0")),
        (".日本", ("widget", "1.0")),
    ],
)
def test_the_release_is_named_after_its_file(file: str, release: tuple[str, str]) -> None:
    assert name_release(file) == release
