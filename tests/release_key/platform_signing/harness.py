# SPDX-License-Identifier: Apache-2.0
"""Runs the example signing script and the standard verifiers for any ``PackageFormat``."""

import os
import re
import shutil
import subprocess
import sys
import tempfile
from collections.abc import Iterator, Mapping, Sequence
from contextlib import contextmanager
from pathlib import Path

from tests.docs.guide import read_examples
from tests.harness.process_org import CommandResult
from tests.release_key.platform_signing.formats import PackageFormat

EXAMPLE = Path(__file__).resolve().parents[3] / "docs/examples/sign"
PAGE = "how-to/platform-signing.md"


def commands_of(text: str) -> list[str]:
    """Return the commands of a text's ``sh`` blocks, with continued lines and pipelines joined."""
    return [example.command for example in read_examples(re.sub(r"\|\n +", "| ", text))]


def find_missing(formats: Sequence[PackageFormat]) -> list[str]:
    return sorted(
        {
            name
            for package_format in formats
            for name in package_format.programs.split()
            if not shutil.which(name)
        }
    )


class SigningHarness:
    """A workspace with the directories ``signing``, ``build``, ``dist``, and eventually ``signed``."""

    def __init__(self, directory: Path, environment: Mapping[str, str]) -> None:
        self.directory = directory
        for name in ("signing", "build", "dist", "signed", "home"):
            (directory / name).mkdir()
        shutil.copy(EXAMPLE, directory / "signing")
        self.environment = {
            "PATH": f"{Path(sys.executable).parent}:{os.environ['PATH']}",
            "HOME": str(directory / "home"),
            "TMPDIR": str(directory / "home"),
            "LC_ALL": "C.UTF-8",
            "SOFTHSM2_CONF": str(directory / "signing/softhsm.conf"),
            **environment,
        }

    def attempt(self, lines: str, where: str = ".") -> CommandResult:
        done = subprocess.run(
            ["sh", "-ec", lines],
            cwd=self.directory / where,
            env=self.environment,
            stdin=subprocess.DEVNULL,
            capture_output=True,
            text=True,
            errors="replace",
            check=False,
        )
        return CommandResult(done.returncode, done.stdout, done.stderr)

    def run(self, lines: str, where: str = ".") -> CommandResult:
        answer = self.attempt(lines, where)
        assert answer.exit == 0, f"{lines}\n{answer.out}{answer.err}"
        return answer

    def prepare(self, formats: Sequence[PackageFormat]) -> None:
        for lines in dict.fromkeys(lines for package_format in formats for lines in package_format.keys):
            self.run(lines, "signing")
        for kind in formats:
            self.run(kind.build, "build")

    def check_verifier(self, kind: PackageFormat) -> None:
        """Check that the verifier accepts the files in ``signed``, and rejects the unsigned ``dist``."""
        self.run(kind.verify, "signed")
        self.check_unsigned(kind)

    def check_unsigned(self, kind: PackageFormat) -> None:
        refused = self.attempt(kind.verify, "dist")
        assert refused.exit != 0, f"{kind.name} passes unsigned: {refused.text}"
        assert re.search(kind.unsigned, refused.text), f"{kind.name}: {refused.text}"


@contextmanager
def open_workshop(**environment: str) -> Iterator[SigningHarness]:
    """Yield an empty workspace, and stop any gpg-agent that was started in it."""
    # .ci/run uses this variable to find processes that were left running.
    mark = {name: value for name, value in os.environ.items() if name == "QUORUMSEAL_CI_RUN"}
    with tempfile.TemporaryDirectory() as directory:  # short: gpg's socket has room for a hundred letters
        try:
            yield SigningHarness(Path(directory), mark | environment)
        finally:
            for keyring in Path(directory).rglob("pubring.kbx"):
                home = os.environ | {"GNUPGHOME": str(keyring.parent)}
                subprocess.run(["gpgconf", "--kill", "all"], env=home, check=False)
