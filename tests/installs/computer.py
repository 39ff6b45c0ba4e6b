# SPDX-License-Identifier: Apache-2.0
"""A new user's computer, which has Python, a source archive of Quorumseal, and no Git."""

import os
import pwd
import re
import shutil
import subprocess
from collections.abc import Iterator
from contextlib import contextmanager
from pathlib import Path
from tempfile import TemporaryDirectory
from typing import Final

import pytest

ROOT: Final = Path(__file__).parents[2]
TMPDIR_CHARS: Final = 100

_USER: Final = "nobody"
_NETWORK_SETTINGS: Final = re.compile(r"(?i)PIP_|UV_|SSL_CERT_|REQUESTS_CA_BUNDLE|\w+_PROXY")


class NewComputer:
    """The files of an unprivileged user. Their paths contain a space, and their ``TMPDIR`` is long."""

    def __init__(self, directory: Path) -> None:
        self.home = directory / "alice smith"
        self.source = self.home / "my downloads" / "quorumseal"
        self.programs = directory / "programs"
        self.temporary = Path(f"{directory}/long-".ljust(TMPDIR_CHARS, "x"))

    def add_uv(self) -> None:
        """Install uv, and add the file that makes it look for Python 3.14 in a clone."""
        uv = shutil.which("uv")
        if uv is None:
            pytest.skip("installing with uv, for lack of uv")
        shutil.copy(uv, self.programs)
        shutil.copy(ROOT / ".python-version", self.source)

    def run(self, script: str, *, exit_code: int = 0) -> str:
        """Run a shell script in the source directory, and return what it printed."""
        variables = {name: value for name, value in os.environ.items() if _NETWORK_SETTINGS.match(name)}
        variables["HOME"] = str(self.home)
        variables["LANG"] = "C.UTF-8"
        variables["PATH"] = f"{self.home}/.local/bin:{self.programs}"
        variables["TMPDIR"] = str(self.temporary)
        variables["UV_PYTHON_DOWNLOADS"] = "never"

        ended = subprocess.run(
            ["/bin/bash", "-ec", script],
            cwd=self.source,
            env=variables,
            user=_USER,
            group=pwd.getpwnam(_USER).pw_gid,
            extra_groups=[],
            stdin=subprocess.DEVNULL,
            stdout=subprocess.PIPE,
            stderr=subprocess.STDOUT,
            text=True,
            check=False,
        )
        assert ended.returncode == exit_code, ended.stdout
        return ended.stdout


def _add_python(computer: NewComputer) -> None:
    """Give a computer the newest supported Python and pipx. The tests' own Python may be private to root."""
    prefix = computer.programs.with_name("python")
    create = ["micromamba", "create", "--quiet", "--yes", "--channel", "conda-forge", "--prefix", str(prefix)]
    subprocess.run([*create, "python=3.15", "pip", "pipx"], check=True)
    for name in ("python3", "pipx"):
        (computer.programs / name).symlink_to(prefix / "bin" / name)


@contextmanager
def open_new_computer() -> Iterator[NewComputer]:
    """Yield a computer with the files of the last commit, and empty caches."""
    # Other users cannot enter pytest's own temporary directories.
    with TemporaryDirectory(dir="/tmp") as directory:
        computer = NewComputer(Path(directory))
        computer.temporary.mkdir()
        computer.source.mkdir(parents=True)

        archive = subprocess.check_output(["git", "-c", "tar.umask=022", "archive", "HEAD"], cwd=ROOT)
        subprocess.run(["tar", "--extract"], cwd=computer.source, input=archive, check=True)
        subprocess.run(["chown", "--recursive", f"{_USER}:", directory], check=True)

        computer.programs.mkdir()
        for program in Path("/usr/bin").iterdir():
            if program.name not in ("git", "uv") and not program.name.startswith(("python", "pip")):
                (computer.programs / program.name).symlink_to(program)
        _add_python(computer)
        yield computer
