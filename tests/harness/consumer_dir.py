# SPDX-License-Identifier: Apache-2.0
"""A directory with the files that a consumer downloads, for testing commands such as ``verify``."""

import io
import shlex
from contextlib import chdir, redirect_stderr, redirect_stdout
from pathlib import Path
from typing import Any, Final

from quorumseal.cli.main import main
from quorumseal.frozen import replace
from quorumseal.kernel.documents import write_file
from tests.harness.documents import ARTIFACT, GOOD
from tests.harness.example_org import ExampleOrg
from tests.harness.process_org import CommandResult

BUNDLE: Final = "widget@1.0.quorumseal.json"


def run(directory: Path, *words: str) -> CommandResult:
    """Run ``quorumseal`` with these arguments in the test process, and capture its output."""
    with chdir(directory), redirect_stdout(io.StringIO()) as out, redirect_stderr(io.StringIO()) as err:
        code = main(words)
    return CommandResult(code, out.getvalue(), err.getvalue())


class ConsumerDir:
    """A directory that initially contains widget 1.0, its bundle, and the trust file of an ``ExampleOrg``.

    Commands run with ``--at`` set to the organization's simulated time.
    """

    def __init__(self, directory: Path) -> None:
        self.directory = directory
        self.acme = ExampleOrg()
        self.bundle = self.acme.release()
        self.put(BUNDLE, self.bundle)
        self.put(ARTIFACT, GOOD)
        self.trust_path = "trust.json"
        self.trust()

    def put(self, name: str, data: bytes) -> Path:
        path = self.directory / name
        path.parent.mkdir(parents=True, exist_ok=True)
        path.write_bytes(data)
        return path

    def trust(self, **changes: Any) -> None:
        """Write the organization's trust file to ``trust_path``, with ``changes`` overriding its fields."""
        self.put(self.trust_path, write_file(replace(self.acme.trust, **changes)))

    def keep_trust_apart(self) -> None:
        """Move the trust file away from the downloads, so that ``verify`` does not warn about it."""
        beside = self.directory / self.trust_path
        self.trust_path = "keys/trust.json"
        self.put(self.trust_path, beside.read_bytes())
        beside.unlink()

    def run(self, line: str) -> CommandResult:
        return run(self.directory, *shlex.split(line), "--at", self.acme.now.isoformat())

    def verify(self, line: str = ARTIFACT) -> CommandResult:
        return self.run(f"verify {line} --trust {self.trust_path}")

    def answer(self, line: str = ARTIFACT) -> tuple[int, str | None]:
        """Run ``verify --json``, and return the exit code and the error code, if there is one."""
        ran = self.verify(f"{line} --json")
        assert ran.json["verified"] is (ran.exit == 0)
        return ran.exit, ran.code_and_cause
