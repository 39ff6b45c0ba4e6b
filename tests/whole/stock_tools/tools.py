# SPDX-License-Identifier: Apache-2.0
"""How other people's tools are run, and what is said where one is missing."""

import os
import shutil
import subprocess
import sys
from pathlib import Path

import pytest

from tests.stage.published import ROOT

MODULES = [Path(each) for each in os.environ.get("NODE_PATH", "").split(":") if each]

_MANUAL = (ROOT / "docs/manuals/other-tools.md").read_text().replace("\\\n", "")


def find_manual_command(*begins: str) -> str:
    """Return the command of the manual that begins so."""
    (line,) = (line for line in _MANUAL.splitlines() if line.startswith(begins))
    return line


def needs(*programs: str) -> pytest.MarkDecorator:
    """Leave a test out where a program is missing, and say so at the end of the run."""
    missing = [program for program in programs if shutil.which(program) is None]
    return pytest.mark.skipif(bool(missing), reason=f"stock tools, for want of {' and '.join(missing)}")


def run(*words: str | Path, folder: Path, **environment: str) -> "subprocess.CompletedProcess[str]":
    """Run a program in a folder, which is its home as well; ours is among the programs."""
    programs = f"{Path(sys.executable).parent}:{os.environ['PATH']}"
    try:
        return subprocess.run(
            [str(word) for word in words],
            cwd=folder,
            capture_output=True,
            text=True,
            timeout=60,
            check=False,
            env={**os.environ, "HOME": str(folder), "PATH": programs, **environment},
        )
    finally:
        _forget_gpg(folder / ".gnupg")


def _forget_gpg(home: Path) -> None:
    """Stop the agent that gpg starts unasked, and remove its home, where its sockets may lie."""
    if home.exists():
        subprocess.run(["gpgconf", "--homedir", str(home), "--kill", "all"], check=True)
        shutil.rmtree(home, ignore_errors=True)  # the agent removes its sockets meanwhile


def accepts(*words: str | Path, folder: Path, **environment: str) -> None:
    """Expect that a program is content."""
    done = run(*words, folder=folder, **environment)
    assert done.returncode == 0, done.stdout + done.stderr


def refuses(*words: str | Path, folder: Path, says: str, **environment: str) -> None:
    """Expect that a program refuses, for the reason that is meant and no other."""
    done = run(*words, folder=folder, **environment)
    assert done.returncode != 0
    assert says in done.stdout + done.stderr
