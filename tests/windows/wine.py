# SPDX-License-Identifier: Apache-2.0
"""Runs a Windows build of CPython under Wine, from the directory that ``scripts/wine`` has prepared.

Wine is not Windows. In particular, it derives a file's ACL from the Unix permission bits, has one user, and
has no working ``icacls``. The scripts in ``guest`` run inside Wine.
"""

import os
import re
import socket
import subprocess
import threading
from collections.abc import Iterator
from contextlib import contextmanager
from pathlib import Path
from typing import Any, Final

from tests.harness.process_org import MAX_COMMAND_SECONDS, ProcessOrg
from tests.harness.waiting import join_thread

ROOT: Final = Path(__file__).resolve().parents[2]
GUEST: Final = Path(__file__).with_name("guest")


def windows_path(path: Path) -> str:
    return "Z:" + str(path).replace("/", "\\")


class Wine:
    """A Wine installation with Windows CPython, which imports Quorumseal from this checkout."""

    def __init__(self, directory: Path) -> None:
        self.directory = directory
        self.python = directory / "python/python.exe"
        inherited = {
            name: value
            for name, value in os.environ.items()
            if not re.match("(?i)QUORUMSEAL|SSH|XDG|PYTHON|PAGER|EDITOR|VISUAL|.*_proxy", name)
        }
        self.environment = inherited | {
            "LC_ALL": "C.UTF-8",  # Wine converts file names with this. The code page is still 1252.
            "PYTHONPATH": windows_path(ROOT),
            "WINEDEBUG": "-all",
            "WINEPATH": windows_path(directory / "python/Library/bin"),
            "WINEPREFIX": str(directory / "prefix"),
        }

    def spawn(
        self, *arguments: str, env: dict[str, str] | None = None, **options: Any
    ) -> subprocess.Popen[str]:
        """Start Python. Its streams are pipes by default, because Wine cannot pass on files."""
        pipes = dict.fromkeys(("stdin", "stdout", "stderr"), subprocess.PIPE)
        return subprocess.Popen(
            ["wine", str(self.python), "-P", *arguments],
            env=self.environment | (env or {}),
            encoding="utf-8",
            **{**pipes, **options},
        )

    def run(self, *arguments: str, **options: Any) -> str:
        """Run Python, which must succeed, and return its output."""
        with self.spawn(*arguments, **options) as process:
            out, err = process.communicate(timeout=3 * MAX_COMMAND_SECONDS)
        assert process.returncode == 0, out + err
        return out


def org_with_windows_user(directory: Path, wine: Wine) -> ProcessOrg:
    """Return a ``ProcessOrg`` in which the computers whose names start with ``bob`` run Windows."""

    def start(*arguments: str, cwd: Path, env: dict[str, str], **options: Any) -> subprocess.Popen[str]:
        variables = {"QUORUMSEAL_HOME": windows_path(cwd / ".quorumseal"), **env}
        return wine.spawn(*arguments, cwd=cwd, env=variables, **options)

    org = ProcessOrg(directory)
    org.forks = True
    org.interpreters["bob"] = start
    return org


@contextmanager
def agent_pipe(wine: Wine, *, owner: str = "", is_silent: bool = False) -> Iterator[list[bytes]]:
    """Stand in for the Windows ssh-agent service, and yield the requests that it has received.

    The named pipe is real, and has the name that OpenSSH uses. Behind it is the Linux ssh-agent that
    ``SSH_AUTH_SOCK`` names, because the Windows build of OpenSSH is not available to the tests.
    """
    requests: list[bytes] = []

    def relay() -> None:
        assert server.stdin is not None
        for line in server.stdout or ():
            requests.append(bytes.fromhex(line))
            if not is_silent:
                with socket.socket(socket.AF_UNIX) as agent:
                    agent.connect(os.environ["SSH_AUTH_SOCK"])
                    agent.sendall(requests[-1])
                    size = agent.recv(4, socket.MSG_WAITALL)
                    answer = size + agent.recv(int.from_bytes(size), socket.MSG_WAITALL)
                print(answer.hex(), file=server.stdin, flush=True)

    with wine.spawn(windows_path(GUEST / "agent_pipe.py"), owner, stderr=subprocess.STDOUT) as server:
        assert server.stdout is not None
        assert server.stdout.readline() == "listening\n", server.stdout.read()
        (thread := threading.Thread(target=relay)).start()
        try:
            yield requests
        finally:
            server.kill()
            join_thread(thread)
