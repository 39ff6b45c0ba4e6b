# SPDX-License-Identifier: Apache-2.0
"""Only the ``coordinator`` commands take settings or a database from the current directory unasked."""

import ctypes
import os
import shutil
import sys
from collections.abc import Callable, Iterable, Iterator
from contextlib import contextmanager
from pathlib import Path

import pytest

from quorumseal.cli.command_table import COMMANDS, find_command
from quorumseal.errors import UserFacingError
from quorumseal.system.settings import default_agent_home
from tests.harness.process_org import OPERATOR, ProcessOrg
from tests.harness.waiting import eventually

IN_OPEN = 0x20
LINES = (
    "doctor",
    "list",
    "show widget@1.0",
    "wait widget@1.0",
    "fetch widget@1.0",
    "verify widget-1.0.tar.gz --trust trust.json",
    "trust update --status status.json",
    "compare widget-1.0.tar.gz widget-1.1.tar.gz",
    "review widget@1.1",
    "approve widget@1.1 --yes",
    "reject widget@1.1 --reason No. --yes",
    "request widget@1.2 widget-1.2.tar.gz --yes",
    "extend widget@1.2 --yes",
    "cancel widget@1.2 --yes",
    "break-glass widget@1.3 widget-1.3.tar.gz --reason Outage. --yes",
    "report widget@1.3 --reason Fixed. --yes",
    "publish widget@1.0",
    "hold widget@1.0 --reason Suspicious. --yes",
    "revoke widget@1.0 --reason Broken. --yes",
    "submit missing.transfer",
    "monitor",
    "audit check",
    "audit query releases",
    "audit export pack",
    "agent token",
    "policy show",
    "policy edit --renew --yes",
    "policy sign",
    "team add dan engineering --yes",
    "team roles bob security,engineering --yes",
    "team reset carol --yes",
    "team remove carol --yes",
    "approval-page https://audit.acme.example",
    "release-key create --product widget --trust trust.json",
    "release-key sign missing",
    "release-key share --product widget",
    "release-key accept",
    "join",
    "key dismiss",
    "key offline offline.key",
    "key rotate --no-passphrase",
    "key block carol --reason Stolen. --yes",
    "try --yes",
)


@contextmanager
def watching(files: Iterable[Path]) -> Iterator[Callable[[], bool]]:
    """Yield a function that says whether any process has opened one of the files since the last call."""
    libc = ctypes.CDLL(None)
    with os.fdopen(libc.inotify_init1(os.O_NONBLOCK), "rb", buffering=0) as events:
        for file in files:
            assert libc.inotify_add_watch(events.fileno(), bytes(file), IN_OPEN) > 0
        yield lambda: bool(events.read(1 << 20))


def plant_settings(team: ProcessOrg) -> list[Path]:
    """Put working directories of every program into the download, also at its top, and return their files."""
    download = team.computer("download")
    team.copy_trust("keeper", by="carol")
    team.run("keeper", "release-key create --product widget --trust trust.json")

    before = set(download.rglob("*"))
    directories = (
        team.computer("carol") / ".quorumseal",
        team.computer(OPERATOR) / "quorumseal-coordinator",
        team.computer("keeper") / "quorumseal-release-key",
    )
    for directory in directories:
        for copy in download, download / directory.name, download / "~" / directory.name:
            shutil.copytree(directory, copy, dirs_exist_ok=True)
    return [path for path in download.rglob("*") if path.is_file() and path not in before]


def test_the_lines_cover_every_command_of_signers_auditors_and_users() -> None:
    covered = {find_command(line.split()) for line in LINES} | {"agent run"}
    assert covered == {name for name in COMMANDS if not name.startswith("coordinator ")}


@pytest.mark.slow
@pytest.mark.skipif(sys.platform != "linux", reason="for lack of inotify")
def test_no_command_opens_settings_that_are_planted_in_the_current_directory(team: ProcessOrg) -> None:
    team.create_organization().copy_trust("download", by="alice")
    team.release("1.0")
    team.run("carol", f"request widget@1.1 {team.build('1.1')} --yes")
    team.build("1.2")
    team.build("1.3")
    planted = plant_settings(team)
    team.environment["HOME"] = str(team.computer("alice"))

    offenders = []
    with watching(planted) as was_opened:
        for line in LINES:
            result = team.run("download", line, exit_code=None)
            assert "--help" not in result.err, f"The parser refused this line: {line}"
            if was_opened():
                offenders.append(line)

        agent = team.spawn("download", "agent run")
        eventually(lambda: "is running" in team.run("alice", "doctor", exit_code=None).text)
        agent.terminate()
        if was_opened():
            offenders.append("agent run")

        team.run("download", "doctor --data-dir quorumseal-coordinator", exit_code=None)
        assert was_opened(), "A directory that the user names must be opened."
    assert offenders == []


def test_a_user_without_a_home_does_not_get_the_directory_named_tilde(
    monkeypatch: pytest.MonkeyPatch,
) -> None:
    monkeypatch.delenv("HOME", raising=False)
    monkeypatch.delenv("QUORUMSEAL_HOME", raising=False)
    monkeypatch.setattr(os, "getuid", lambda: 987_654)
    with pytest.raises(UserFacingError, match="Cannot find the home directory"):
        default_agent_home()
