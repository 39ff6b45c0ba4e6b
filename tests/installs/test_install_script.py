# SPDX-License-Identifier: Apache-2.0
"""``scripts/install`` refuses bad input, and leaves the earlier installation working.

The script and pip are real. To need no network, they install a tiny stand-in for Quorumseal.
"""

import hashlib
import os
import re
import shlex
import shutil
import signal
import subprocess
import sys
from importlib.util import find_spec
from pathlib import Path
from typing import Final

import pytest

from tests.harness.host import SHELLCHECK, needs_shellcheck
from tests.harness.waiting import eventually
from tests.installs.computer import ROOT
from tests.installs.wheels import write_wheel

pytestmark = [
    pytest.mark.slow,
    pytest.mark.skipif(not find_spec("ensurepip"), reason="scripts/install, for lack of python3-venv"),
]

UNCHANGED: Final = "Nothing was installed, and any earlier installation is unchanged.\n"
PROGRAM: Final = """
import sys

def main():
    if "agent" in sys.argv:
        print("started", flush=True)
        sys.stdin.read()
    import segno
    print("quorumseal with", segno.NAME)
"""
BUILD_BACKEND: Final = """
import os, pathlib, shutil, time

def build_wheel(directory, config_settings=None, metadata_directory=None):
    if "STALLED" in os.environ:
        pathlib.Path(os.environ["STALLED"]).touch()
        time.sleep(120)
    return os.path.basename(shutil.copy("quorumseal-1.0-py3-none-any.whl", directory))
"""


class Computer:
    """A home directory, a source directory, and a package index. Their paths contain a space."""

    def __init__(self, directory: Path) -> None:
        self.home = directory / "alice smith"
        self.source = self.home / "source"
        self.index = self.home / "index"
        self.program = self.home / ".local/bin/quorumseal"
        self.variables = {
            "HOME": str(self.home),
            "PATH": f"{self.program.parent}:{os.defpath}",
            "PYTHON": sys.executable,
            "PIP_NO_INDEX": "1",
            "PIP_FIND_LINKS": self.index.as_uri(),
        }

        shutil.copytree(ROOT / "scripts", self.source / "scripts")
        (self.source / "requirements").mkdir()
        self.index.mkdir()
        (self.source / "backend.py").write_text(BUILD_BACKEND)
        (self.source / "pyproject.toml").write_text(
            '[build-system]\nrequires = []\nbuild-backend = "backend"\nbackend-path = ["."]\n'
        )
        entry_points = "[console_scripts]\nquorumseal = program:main\n"
        files = {"program.py": PROGRAM, "quorumseal-1.0.dist-info/entry_points.txt": entry_points}
        write_wheel(self.source, "quorumseal", "1.0", files)

    def offer(self, name: str) -> Path:
        """Put a build of the library on the index, in place of any other."""
        return write_wheel(self.index, "segno", "1.0", {"segno.py": f"NAME = {name!r}"})

    def pin(self, wheel: Path) -> None:
        digest = hashlib.sha256(wheel.read_bytes()).hexdigest()
        (self.source / "requirements/agent.txt").write_text(f"segno==1.0 --hash=sha256:{digest}\n")

    def start(self, *command: str | Path, **variables: str) -> subprocess.Popen[str]:
        return subprocess.Popen(
            command,
            cwd=self.home,
            env=self.variables | variables,
            stdin=subprocess.PIPE,
            stdout=subprocess.PIPE,
            stderr=subprocess.STDOUT,
            text=True,
            start_new_session=True,
        )

    def run(self, *command: str | Path, exit_code: int = 0, **variables: str) -> str:
        process = self.start(*command, **variables)
        output, _ = process.communicate()
        assert process.returncode == exit_code, output
        return output

    def install(self, *lists: str, exit_code: int = 0, **variables: str) -> str:
        return self.run(self.source / "scripts/install", *lists, exit_code=exit_code, **variables)

    def list_environments(self) -> list[Path]:
        return list(self.home.glob(".local/share/quorumseal/env.*"))

    def check_unchanged(self) -> None:
        assert self.run(self.program) == "quorumseal with the first library\n"
        assert len(self.list_environments()) == 1


@pytest.fixture(scope="module")
def installed(tmp_path_factory: pytest.TempPathFactory) -> Computer:
    """Return a computer with a working installation, which no test may change."""
    computer = Computer(tmp_path_factory.mktemp("installed"))
    computer.pin(computer.offer("the first library"))
    assert computer.install("agent").endswith("  quorumseal --help\n")
    return computer


def test_a_wrong_hash_leaves_the_earlier_installation_working(installed: Computer) -> None:
    installed.pin(installed.offer("the second library"))
    installed.offer("a hijacked library")

    output = installed.install(exit_code=1)

    assert "DO NOT MATCH THE HASHES" in output
    assert "pip could not get a wheel with the pinned hash" in output
    assert output.endswith(UNCHANGED)
    installed.check_unchanged()


def test_a_library_without_a_wheel_is_not_built_from_its_source(installed: Computer) -> None:
    wheel = installed.offer("the second library")
    installed.pin(wheel.rename(installed.index / "segno-1.0.zip"))

    output = installed.install(exit_code=2)

    assert "The package index has no wheel of segno==1.0 for Python 3." in output
    assert "ERROR" not in output
    assert output.endswith(UNCHANGED)
    installed.check_unchanged()


def write_python(directory: Path, name: str, minor: int) -> None:
    """Write a program that runs this Python, but claims another version in a command given with ``-c``."""
    pretend = f"import sys; sys.version_info = (3, {minor}, 0)"
    python = shlex.quote(sys.executable)
    directory.mkdir(exist_ok=True)
    script = f'#!/bin/sh\n[ "$1" != -c ] || exec {python} -c "{pretend}; $2"\nexec {python} "$@"\n'
    (directory / name).write_text(script)
    (directory / name).chmod(0o755)


@pytest.mark.parametrize(
    ("versions", "chosen"),
    [
        ({"python3": 13, "python3.15": 15}, "python3.15"),
        ({"python3": 16, "python3.14": 14}, "python3.14"),
        ({"python3": 14, "python3.15": 15}, "python3"),
        ({"python3": 16}, "python3"),
    ],
)
def test_a_python_for_which_the_wheels_are_known_is_preferred(
    versions: dict[str, int], chosen: str, tmp_path: Path
) -> None:
    for name, minor in versions.items():
        write_python(tmp_path, name, minor)
    command = ["/bin/sh", "-c", '. "$0" && find_python', str(ROOT / "scripts/common.sh")]

    assert subprocess.check_output(command, cwd=tmp_path, env={"PATH": tmp_path}, text=True) == f"{chosen}\n"


def test_the_advice_for_a_missing_python_names_the_package_that_its_command_needs(tmp_path: Path) -> None:
    command = ["/bin/sh", "-c", '. "$0" && find_python', str(ROOT / "scripts/common.sh")]

    ended = subprocess.run(
        command, cwd=tmp_path, env={"PATH": tmp_path}, capture_output=True, text=True, check=False
    )

    assert ended.returncode == 2
    assert "python3-pip" in ended.stderr
    assert ended.stderr.splitlines()[-1].startswith("  python3 -m pip install ")


@pytest.mark.parametrize(
    ("minor", "advice"), [(15, "docs/install/go-verifier.md"), (16, "--python 3.14 .venv")]
)
def test_the_demo_explains_a_missing_wheel_even_without_executable_bits(
    minor: int, advice: str, tmp_path: Path
) -> None:
    computer = Computer(tmp_path)
    computer.pin(computer.offer("a library").rename(computer.index / "segno-1.0.zip"))
    (computer.source / "requirements/agent.txt").rename(computer.source / "requirements/programs.txt")
    (computer.source / "requirements/development.txt").touch()
    (computer.source / ".venv").mkdir()
    write_python(computer.source / ".venv/bin", "python", minor)
    for script in (computer.source / "scripts").iterdir():
        script.chmod(0o644)

    output = computer.run("sh", "source/scripts/try", exit_code=2, PYTHON=".venv/bin/python")

    assert "The package index has no wheel of segno==1.0" in output
    assert "ERROR" not in output
    assert output.endswith(f"{advice}\n")


@pytest.mark.parametrize("name", ["agnet", "development", "../requirements/agent", "agent air-gapped", ""])
def test_an_unknown_list_is_refused_with_the_names_of_the_lists(installed: Computer, name: str) -> None:
    output = installed.install("agent", name, exit_code=2)

    assert f'there is no list "{name}"' in output
    assert "  programs provenance kms " in output
    installed.check_unchanged()


@pytest.mark.deep("extended")
def test_ctrl_c_leaves_the_earlier_installation_working(installed: Computer, tmp_path: Path) -> None:
    installed.pin(installed.offer("the second library"))
    stalled = tmp_path / "stalled"
    # A shell cannot handle a signal that its parent ignores, as a test run in the background does.
    handler = signal.signal(signal.SIGINT, signal.default_int_handler)
    process = installed.start(installed.source / "scripts/install", STALLED=str(stalled))
    signal.signal(signal.SIGINT, handler)
    eventually(stalled.exists)

    os.killpg(process.pid, signal.SIGINT)
    output, _ = process.communicate()

    assert process.returncode == 130
    assert output.endswith(f"The installation was interrupted.\n{UNCHANGED}")
    assert "Traceback" not in output
    installed.check_unchanged()


@pytest.mark.parametrize(
    ("environment", "removal"),
    [
        (".local/share/pipx/venvs/quorumseal", "pipx uninstall quorumseal"),
        (".local/share/uv/tools/quorumseal", "uv tool uninstall quorumseal"),
        ("venv", "rm ~/.local/bin/quorumseal"),
    ],
)
def test_another_installations_program_is_not_replaced(
    environment: str, removal: str, tmp_path: Path
) -> None:
    computer = Computer(tmp_path)
    other_program = computer.home / environment / "bin/quorumseal"
    other_program.parent.mkdir(parents=True)
    other_program.touch()
    computer.program.parent.mkdir(parents=True)
    computer.program.symlink_to(other_program)

    output = computer.install(exit_code=2)

    assert output.endswith(f"\n  {removal}\n")
    assert computer.program.readlink() == other_program
    assert computer.list_environments() == []


@pytest.mark.deep("extended")
@pytest.mark.skipif(not shutil.which("ps"), reason="the removal of old environments, for lack of ps")
def test_an_upgrade_spares_a_running_agent_and_uninstalling_leaves_nothing(tmp_path: Path) -> None:
    computer = Computer(tmp_path)
    computer.pin(computer.offer("the first library"))
    output = computer.install("agent", PATH=os.defpath, PIP_USER="1", PIP_REQUIRE_HASHES="1")
    assert output.endswith('  export PATH="$HOME/.local/bin:$PATH"\n')
    unused = computer.home / ".local/share/quorumseal/env.unused"
    unused.mkdir()

    with computer.start(computer.program, "agent") as agent:
        assert agent.stdout is not None
        assert agent.stdout.readline() == "started\n"
        computer.pin(computer.offer("the second library"))

        (computer.source / "requirements/kms.txt").touch()
        output = computer.install("kms")
        assert "pinned libraries (agent kms)" in output
        assert "restart it" in output

        assert agent.communicate()[0] == "quorumseal with the first library\n"
    assert computer.run(computer.program) == "quorumseal with the second library\n"
    assert not unused.exists()

    section = (ROOT / "docs/install/index.md").read_text().partition("## Uninstall")[2]
    (uninstall,) = re.findall(r"(?s)```sh\n(.*?)```", section)
    computer.run("sh", "-ec", uninstall)
    assert [path for path in (computer.home / ".local").rglob("*") if not path.is_dir()] == []


def test_the_man_page_and_every_completion_script_are_linked(installed: Computer) -> None:
    shared_files = [path for path in (ROOT / "deploy/share").rglob("*") if path.is_file()]

    assert shared_files
    for path in shared_files:
        name = path.relative_to(ROOT / "deploy")
        link = installed.home / ".local" / name
        assert link.readlink() == installed.home / ".local/share/quorumseal/current" / name


@needs_shellcheck
def test_the_script_passes_shellcheck() -> None:
    command = [str(SHELLCHECK), "--external-sources", "scripts/install"]
    checked = subprocess.run(command, cwd=ROOT, capture_output=True, text=True, check=False)

    assert checked.returncode == 0, checked.stdout
