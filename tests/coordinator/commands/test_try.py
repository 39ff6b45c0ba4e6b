# SPDX-License-Identifier: Apache-2.0
"""Tests ``quorumseal try``. tests/docs/test_demo.py plays its default story at a terminal."""

import os
import re
import shutil
import signal
import subprocess
import sys
from pathlib import Path
from urllib.request import urlopen
from zipfile import ZipFile

import pytest

from coordinator.commands.demo.samples import name_release
from coordinator.commands.demo.story import choose_standard_tool
from tests.harness.operator_cli import run_operator_command
from tests.harness.process_org import CommandResult, ProcessOrg
from tests.harness.seccomp import REFUSE, under_outer_filter
from tests.harness.waiting import eventually

AS_ON_MACOS = """
from coordinator.commands.demo import processes
processes._REUSES_INTERPRETER = False
"""
TAKE_THE_PORT = """
import socket
from coordinator.commands.demo.computers import Computers
from coordinator.server.settings import DataDirectory, port_of, read_settings

def take_the_port_and_serve(self, name, *arguments, serve=Computers.serve):
    port = port_of(read_settings(DataDirectory(path=self.directory / name)).listen)
    self.squatter = socket.create_server(("127.0.0.1", port))
    return serve(self, name, *arguments)

Computers.serve = take_the_port_and_serve
"""
MISS_THE_DEADLINE = """
import sys, time
from signer_agent.requests import submission

def delayed(*arguments, step=submission.{step}):
    if "8s" in sys.argv:
        time.sleep(9)
    return step(*arguments)

submission.{step} = delayed
"""


@pytest.fixture
def temporary(team: ProcessOrg) -> Path:
    team.environment["TMPDIR"] = str(team.computer("tmp"))
    return team.computer("tmp")


def assert_no_process_is_left(process: subprocess.Popen[str]) -> None:
    with pytest.raises(ProcessLookupError):
        os.killpg(process.pid, 0)


@pytest.mark.deep("extended")
@pytest.mark.slow
def test_without_a_terminal_or_other_programs_the_demo_releases_a_file_and_can_be_explored(
    team: ProcessOrg, temporary: Path, monkeypatch: pytest.MonkeyPatch
) -> None:
    with ZipFile(team.computer("you") / "my tool-2.1.zip", "w") as archive:  # The inspectors open this file.
        archive.writestr("tool.txt", "a build")
    team.environment["PATH"] = str(team.computer("programs"))
    line = "try 'my tool-2.1.zip' --explore"
    process = team.spawn("you", line, stdin=subprocess.DEVNULL, start_new_session=True)
    assert process.stdout is not None
    story = ""
    for printed in process.stdout:
        story += printed
        if "quorumseal list" in printed:
            break
    story = " ".join(story.split())
    for result in (
        "has published the bundle my-tool@2.1.quorumseal.json",
        "the approvals of alice (engineering), bob (engineering), dan (security), and frank (release).",
        "is my-tool 2.1",
        "does not match the file that acme approved",
        "widget 1.2.0 was rejected by dan",
        "the demo checks the signature itself. ✓ The signature on SHA256SUMS is valid",
        "widget 1.1.0 expired",
        "To explain: 1 emergency",
    ):
        assert result in story
    with urlopen(re.findall(r"http://\S+", story)[0] + "releases") as page:  # noqa: S310 - a loopback URL
        assert b"my-tool" in page.read()
    assert "my-tool@2.1" in team.run("elsewhere", re.findall(r"quorumseal (list .*)", story)[0]).text

    process.send_signal(signal.SIGINT)
    verify = process.stdout.readlines()[-1].strip().removeprefix("quorumseal ")
    team.finish(process)
    assert_no_process_is_left(process)
    left = {path.name for path in temporary.glob("*/*")}
    assert left == {"download", "keys", "review.html", "audit-report.html"}
    downloaded = {path.name for path in temporary.glob("*/download/*")}
    assert downloaded == {"my-tool@2.1.quorumseal.json", "my-tool@2.1.signatures", "status.json"}
    for name, content in (("review.html", "postinstall"), ("audit-report.html", "Logins fail.")):
        (file,) = temporary.glob(f"*/{name}")
        assert str(file) in story
        assert content in file.read_text()

    # A name that needs quotes is not repeated in a hint.
    assert verify.startswith("verify FILE ")
    verify = verify.replace("FILE", f"'{team.computer('you')}/my tool-2.1.zip'", 1)
    assert "is my-tool 2.1" in team.run("elsewhere", verify).text
    team.run("elsewhere", verify.removesuffix("--allow-demo"), exit_code=3)
    check_openssl_is_used_without_gpgv(next(temporary.glob("*/download/*.signatures")), team, monkeypatch)


def check_openssl_is_used_without_gpgv(
    signatures: Path, team: ProcessOrg, monkeypatch: pytest.MonkeyPatch
) -> None:
    if (openssl := shutil.which("openssl")) is None:
        pytest.skip("the demo's check with OpenSSL, for lack of openssl")
    (team.computer("programs") / "openssl").symlink_to(openssl)
    monkeypatch.setenv("PATH", str(team.computer("programs")))
    command = choose_standard_tool()
    assert command is not None
    assert b"Verified Successfully" in subprocess.check_output(command, cwd=signatures)


@pytest.mark.slow
@pytest.mark.parametrize("stop_signal", [signal.SIGINT, signal.SIGHUP])
def test_an_interrupted_demo_says_so_and_leaves_no_files_or_processes(
    team: ProcessOrg, temporary: Path, stop_signal: int
) -> None:
    process = team.spawn("you", "try --yes", start_new_session=True)
    eventually(lambda: list(temporary.glob("*/*/alice/signing.key")), "a signer's key")
    process.send_signal(stop_signal)
    assert "The demo ended early" in team.finish(process, exit_code=130).text
    assert_no_process_is_left(process)
    assert [*temporary.iterdir()] == []


def run_patched_demo(patch: str, temporary: Path) -> CommandResult:
    """Run the demo after some Python code. It forks, so it cannot run in the test's own process."""
    program = f"{patch}\nfrom quorumseal.__main__ import main\nmain()"
    ended = subprocess.run(
        [sys.executable, "-c", program, "try", "--yes"],
        env={**os.environ, "TMPDIR": str(temporary)},
        capture_output=True,
        text=True,
        check=False,
    )
    return CommandResult(ended.returncode, ended.stdout, ended.stderr)


@pytest.mark.slow
@pytest.mark.parametrize("system", [pytest.param("", id="Linux"), pytest.param(AS_ON_MACOS, id="macOS")])
def test_a_taken_port_ends_the_demo_with_its_cause_and_leaves_no_files(system: str, tmp_path: Path) -> None:
    result = run_patched_demo(system + TAKE_THE_PORT, tmp_path)

    assert result.exit == 3
    assert "another program already uses that port" in result.text
    assert "The demo ended early" in result.text
    assert list(tmp_path.iterdir()) == []


@pytest.mark.slow
@pytest.mark.deep("installs")
@pytest.mark.parametrize("step", ["send_request", "finish_request"])
def test_the_demo_completes_if_its_short_deadline_passes_during_the_request(
    step: str, tmp_path: Path
) -> None:
    result = run_patched_demo(MISS_THE_DEADLINE.format(step=step), tmp_path)

    assert result.exit == 0, result.text
    assert "widget 1.1.0 expired" in result.text
    if step == "send_request":
        assert "That deadline was too short" in result.text


@pytest.mark.deep("extended")
@pytest.mark.slow
def test_the_demo_shows_that_the_sandbox_is_missing_and_completes(tmp_path: Path) -> None:
    command = [*under_outer_filter(REFUSE), "quorumseal", "try", "--yes"]

    story = subprocess.check_output(command, env={**os.environ, "TMPDIR": str(tmp_path)}, text=True)

    assert "! The sandbox could not be set up" in story
    assert "The demo is complete" in story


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
