# SPDX-License-Identifier: Apache-2.0
"""Bob has Windows, and works with a coordinator and colleagues who have Linux."""

import json
import os
import pty
import re
import select
import shutil
import stat
import subprocess
import tty
from collections.abc import Iterator
from contextlib import closing, contextmanager
from pathlib import Path

import pytest

from quorumseal.cli.command_table import COMMANDS
from tests.harness.process_org import MAX_COMMAND_SECONDS, OPERATOR, ProcessOrg
from tests.harness.waiting import eventually
from tests.keys.ssh import make_key, run, running_agent
from tests.signer_agent.inspection.releases import junit, package
from tests.windows.wine import GUEST, Wine, agent_pipe, org_with_windows_user, windows_path

pytestmark = pytest.mark.slow


def run_all(org: ProcessOrg, *lines: str) -> dict[str, tuple[int, str]]:
    """Run commands in one process on Bob's computer, and return their exit codes and outputs."""
    results = org.finish(org.spawn_python("bob", windows_path(GUEST / "commands.py"), *lines)).json
    return {line: (code, " ".join(text.split())) for line, (code, text) in results.items()}


def test_a_windows_user_requests_approves_fetches_and_verifies(org: ProcessOrg) -> None:
    org.release("1.0", by="bob", approvers="alice bob carol")
    assert org.state("1.0") == "approved"
    fetched = org.run("bob", "fetch widget@1.0 --to 'my releases'")
    assert fetched.out.startswith('✓ Downloaded and verified "my releases\\widget@1.0.quorumseal.json"')
    assert fetched.out.strip().endswith("--bundle FILE --status FILE")  # These paths would need quotes.

    # A path in the agent's home stays in the suggested command, which works when it is pasted into cmd.
    shutil.copytree(org.computer("bob") / ".quorumseal", org.computer("bob") / "my home")
    fetched = org.run("bob", "fetch widget@1.0 --to releases --home 'my home'")
    command = fetched.out[fetched.out.index("quorumseal verify") :].strip()
    assert 'my home\\agent-trust.json"' in command
    pasted = f'import os, sys; sys.exit(os.system(sys.executable + " -P -m " + {command!r}))'
    assert org.finish(org.spawn_python("bob", "-c", pasted)).out.startswith("✓")


def test_a_windows_user_sees_the_same_findings_and_rejects(org: ProcessOrg) -> None:
    for name in ("alice", "bob", "carol"):
        (org.computer(name) / "widget-2.0.tgz").write_bytes(package("2.0", postinstall="node setup.js"))
    (org.computer("alice") / "tests.xml").write_bytes(junit(3, "rejects an expired certificate"))
    org.run("alice", "request widget@2.0 widget-2.0.tgz --evidence tests.xml --no-approve --yes")
    on_windows, on_linux = (
        org.run(name, "review widget@2.0 --json").json["findings"] for name in ("bob", "carol")
    )
    assert {"install-script", "tests-failed"} <= {finding["code"] for finding in on_windows}
    assert on_windows == on_linux
    screens = [org.run(name, "review widget@2.0", exit_code=None).text for name in ("bob", "carol")]
    assert ["· On Windows, inspection is not sandboxed" in screen for screen in screens] == [True, False]
    org.run("bob", "reject widget@2.0 --reason 'Später, wegen 安全.' --yes")
    assert org.state("2.0") == "rejected"
    assert "Später, wegen 安全." in org.run("alice", "show widget@2.0", exit_code=None).text


def test_no_command_ends_in_a_traceback(org: ProcessOrg) -> None:
    org.release("3.0")
    working = [
        "list",
        "show widget@1.0",
        "doctor",
        "agent run --once",
        "fetch --status",
        "fetch --log log.transfer",
        "policy show",
        "policy show --toml",
        "audit check",
        "audit query releases",
        "audit export pack",
        "audit check pack --trust .quorumseal/agent-trust.json",
        "approval-page https://approve.acme.example",
        "compare widget-3.0.tar.gz widget-3.0.tar.gz",
        "trust update --trust .quorumseal/agent-trust.json --status status.json",
        f"request widget@3.1 {org.build('3.1')} --yes",
        "extend widget@3.1 --deadline 20d --yes",
        "cancel widget@3.1 --reason Mistake. --yes",
        "hold widget@3.0 --reason Checking. --yes",
        "revoke widget@3.0 --reason Broken. --yes",
        "key offline offline.key --no-passphrase",
    ]
    bare = [f"{name}{rest}" for name in COMMANDS for rest in ("", " --help") if name + rest != "agent run"]
    results = run_all(org, *working, *(line for line in bare if line not in working))
    assert {line: text for line, (code, text) in results.items() if code == 1 or "Traceback" in text} == {}
    failed = {line: results[line] for line in working if results[line][0] != 0}
    assert not failed, json.dumps(failed, indent=2)
    refused = {line for line, (_, text) in results.items() if "[usage.platform]" in text}
    assert refused & {*COMMANDS} == {
        name for name in COMMANDS if re.match("try|coordinator|release-key", name)
    }


@contextmanager
def restoring(file: Path) -> Iterator[Path]:
    """Restore a file's content and permissions afterward."""
    content = file.read_bytes()
    mode = file.stat().st_mode
    try:
        yield file
    finally:
        file.write_bytes(content)
        file.chmod(mode)


def test_the_publisher_and_a_coordinators_doctor_say_that_they_need_unix(org: ProcessOrg) -> None:
    with restoring(org.computer("bob") / ".quorumseal/agent.toml") as settings:
        settings.write_text(f'{settings.read_text()}\n[publish.widget]\ncommand = ["upload"]\n')
        results = run_all(org, "agent run", "doctor", "doctor --data-dir .")
    assert [code for code, _ in results.values()] == [2, 3, 3]
    assert all("is not available on Windows" in text for _, text in results.values())


def test_the_agent_home_and_its_keys_are_private_and_movable(org: ProcessOrg) -> None:
    """Wine converts an ACL to permission bits, so the bits show which ACL was requested."""
    home = org.computer("bob") / ".quorumseal"
    assert len(keys := [*home.glob("*.key")]) == 2
    assert [path for path in (home, *keys) if stat.S_IMODE(path.stat().st_mode) & 0o007] == []
    assert ".quorumseal" not in (home / "agent.toml").read_text()


def test_a_key_file_that_other_users_can_read_is_refused(org: ProcessOrg) -> None:
    with restoring(org.computer("bob") / ".quorumseal/agent.key") as key:
        key.chmod(0o644)
        refused = org.run("bob", "doctor", exit_code=3)
    assert "other users of this computer can access it" in refused.text
    assert f"icacls {windows_path(key)} /inheritance:r /remove:g *S-1-1-0 /grant:r" in refused.out


def wait_for_change(file: Path, before: bytes = b"") -> bytes:
    """Wait until a file exists with other content than ``before``, and return that content."""
    eventually(lambda: file.exists() and file.read_bytes() != before, pause=0.2)
    return file.read_bytes()


def start_agent(org: ProcessOrg, stop_signal: str) -> subprocess.Popen[str]:
    agent = org.spawn_python("bob", windows_path(GUEST / "stop_agent.py"), stop_signal)
    assert agent.stdout is not None
    assert "is following the log" in agent.stdout.readline()
    return agent


def test_the_agent_witnesses_holds_a_lock_and_stops_cleanly(org: ProcessOrg) -> None:
    org.release("4.0", approvers="bob")
    agent = start_agent(org, "SIGINT")
    cosigned = org.computer("bob") / ".quorumseal/cosigned"
    before = cosigned.read_bytes() if cosigned.exists() else b""
    # Carol could witness an approval before Bob's agent sees it, but every witness must confirm a rejection.
    org.run("carol", "reject widget@4.0 --reason Late. --yes")
    wait_for_change(cosigned, before)
    results = run_all(org, "agent run", "doctor")
    assert "[agent.running]" in results["agent run"][1]
    assert "is a witness, and it is running" in results["doctor"][1]
    assert org.finish(agent).err == ""  # This closes the input, which raises the signal.
    assert org.finish(start_agent(org, "SIGBREAK")).err == ""


def test_artifacts_that_are_named_like_programs_never_run(org: ProcessOrg) -> None:
    bob = org.computer("bob")
    names = ["less.exe", "notepad.exe", "editor.exe", "python.exe"]
    source = 'package main\nimport "os"\nfunc main() { os.WriteFile("it-ran", nil, 0o644) }\n'
    (bob / "main.go").write_text(source)
    run("go", "build", "-C", bob, "-o", "planted.exe", "main.go", GOOS="windows", CGO_ENABLED="0")
    for name in names:
        for machine in ("alice", "bob"):
            shutil.copy(bob / "planted.exe", org.computer(machine) / name)
    org.run("alice", f"request widget@5.0 {' '.join(names)} --no-approve --yes")

    org.environment = {"EDITOR": "editor", "PAGER": "less"}
    try:
        assert org.run("bob", "policy edit", exit_code=2).text.count("[usage.editor]")
        with closing(Terminal(org, "-m", "quorumseal", "review", "widget@5.0", "--diff")) as terminal:
            terminal.read_until("less.exe")
            terminal.finish()
    finally:
        org.environment = {}
    assert not (bob / "it-ran").exists()

    # Without the protection, Windows would have run the file.
    org.finish(org.spawn_python("bob", "-c", "import subprocess; subprocess.run('less')"))
    assert (bob / "it-ran").exists()
    for name in names:
        (bob / name).unlink()


class Terminal:
    """A Python process of Bob's that runs in Wine's console, which is attached to a pseudoterminal."""

    def __init__(self, org: ProcessOrg, *arguments: str, machine: str = "bob") -> None:
        self._ours, theirs = pty.openpty()
        tty.setraw(theirs)  # Wine does this only when it first reads, and would miss an earlier Enter.
        self.shown = b""
        self._process = org.spawn_python(machine, *arguments, stdin=theirs, stdout=theirs, stderr=theirs)
        os.close(theirs)

    @property
    def text(self) -> str:
        """The output without whitespace and escape sequences, which the console uses to move the cursor."""
        return re.sub(r"\x1b\[[0-9;?]*[A-Za-z]|\s", "", self.shown.decode(errors="replace"))

    def read_until(self, text: str) -> None:
        while text.replace(" ", "") not in self.text:
            assert select.select([self._ours], [], [], MAX_COMMAND_SECONDS / 3)[0], self.shown
            try:
                self.shown += os.read(self._ours, 4096)
            except OSError:
                pytest.fail(f"The command ended without showing {text!r}: {self.text}")

    def type(self, line: str) -> None:
        os.write(self._ours, f"{line}\r".encode())

    def finish(self) -> int:
        def read_or_end() -> bool:
            if select.select([self._ours], [], [], 0.1)[0]:
                try:
                    self.shown += os.read(self._ours, 4096)
                except OSError:
                    return True
            return self._process.poll() is not None

        eventually(read_or_end)
        assert "Traceback" not in self.text
        return self._process.wait(MAX_COMMAND_SECONDS)

    def close(self) -> None:
        os.close(self._ours)


def test_a_yes_that_was_typed_before_the_prompt_confirms_nothing(wine: Wine, tmp_path: Path) -> None:
    script = """
import msvcrt, sys, time
from quorumseal.cli.prompts import is_confirmed
input("Ready?")
print("Working")
while not msvcrt.kbhit():
    time.sleep(0.1)
sys.exit(10 + is_confirmed("sign") + 2 * is_confirmed("repeat"))
"""
    with (
        closing(org_with_windows_user(tmp_path, wine)) as org,
        closing(Terminal(org, "-c", script)) as terminal,
    ):
        for shown, typed in ("Ready?", ""), ("Working", "yes"), ("to sign", "no"), ("to repeat", "yes"):
            terminal.read_until(shown)
            terminal.type(typed)
        assert terminal.finish() == 12


def test_a_passphrase_is_not_echoed_and_also_works_on_linux(org: ProcessOrg) -> None:
    invitation = org.invite("add bobby security")
    joining = f"-m quorumseal join {invitation} --new-key {org.code_option()} --yes".split()
    with closing(Terminal(org, *joining, machine="bobby")) as terminal:
        for prompt in ("Enter a passphrase", "Confirm the passphrase"):
            terminal.read_until(prompt)
            terminal.type("größtes-Geheimnis")
        assert terminal.finish() == 0
    assert "Geheimnis" not in terminal.text
    key = org.computer("bobby") / ".quorumseal/signing.key"
    run("openssl", "pkey", "-in", key, "-passin", "pass:größtes-Geheimnis", "-noout")


def test_a_key_in_the_ssh_agent_joins_and_approves(
    wine: Wine, tmp_path: Path, monkeypatch: pytest.MonkeyPatch
) -> None:
    with (
        running_agent(monkeypatch) as keys,
        agent_pipe(wine) as requests,
        closing(org_with_windows_user(tmp_path, wine)) as org,
    ):
        run("ssh-add", "-q", make_key(keys / "key"))
        plan = "--product widget --signer alice=engineering --signer bob=security"
        place = f"--address {org.address} --listen {org.address}"
        invited = org.run(OPERATOR, f"coordinator init acme {plan} {place} --json").json["invitations"]
        org.serve()
        how = {"alice": "--new-key --no-passphrase", "bob": f"--key {run('ssh-add', '-l').split()[1]}"}
        org.join_initial_signers(invited, how)
        before = len(requests)
        org.release("1.0", approvers="alice bob")
        assert org.state("1.0") == "approved"
        assert 13 in [request[4] for request in requests[before:]]  # This is SSH_AGENTC_SIGN_REQUEST.
        assert json.loads(org.run("bob", "doctor --json").out)["healthy"]
