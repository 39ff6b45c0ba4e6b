# SPDX-License-Identifier: Apache-2.0
"""The agents of an earlier commit found an organization and release, with this tree's coordinator."""

import subprocess
import tempfile
from argparse import ArgumentParser
from pathlib import Path
from typing import Any, Final

from scripts.expectations import expect
from tests.harness.process_org import OPERATOR, ProcessOrg

_PROJECT: Final = Path(__file__).parents[2]
LAST_OF_VERSION_1: Final = "57cf5fdc"
"""The last commit whose database has version 1."""


class _MixedTeam(ProcessOrg):
    """The operator and carol run this tree; all others, the older one."""

    def spawn(self, machine: str, line: str, **options: Any) -> subprocess.Popen[str]:
        is_older = machine not in (OPERATOR, "carol")
        self.environment = {"PYTHONPATH": str(self.directory.with_name("older"))} if is_older else {}
        return super().spawn(machine, line, **options)


def unpack_commit(commit: str, directory: Path) -> Path:
    directory.mkdir()
    archive = subprocess.check_output(["git", "archive", commit], cwd=_PROJECT)
    subprocess.run(["tar", "-x"], input=archive, cwd=directory, check=True)
    return directory


def main() -> None:
    parser = ArgumentParser(prog="scripts/measure older", description=__doc__)
    parser.add_argument("commit", nargs="?", default=LAST_OF_VERSION_1, help="default: %(default)s")
    commit = parser.parse_args().commit
    with tempfile.TemporaryDirectory() as scratch:
        start = unpack_commit(commit, Path(scratch, "older")) / "quorumseal/__main__.py"
        start.write_text(f"open('ran-older', 'w').close()\n{start.read_text()}")  # shows which tree has run
        directory = Path(scratch, "team")
        directory.mkdir()
        team = _MixedTeam(directory)
        try:
            _play(team)
        finally:
            team.close()
        ran_older = {path.parent.name for path in directory.glob("*/ran-older")}
        expect("the older tree ran where it should", ran_older == {"alice", "bob", "consumer"})
    print(f"Agents of {commit} join, ask, approve, witness, revoke and verify beside this tree's.")


def _play(team: ProcessOrg) -> None:
    team.found().release("1.0", approvers="carol bob")
    team.publish("widget@1.0")
    expect("the release verifies", team.verify("1.0").exit == 0)
    team.run("bob", "revoke widget@1.0 --reason mistake --yes")
    for name in ("carol", "alice"):
        if team.state("1.0") != "revoked":
            team.run(name, "approve widget@1.0 --yes")
    team.publish("--status")
    expect("once it is revoked, it is refused", team.verify("1.0").exit == 4)


if __name__ == "__main__":
    main()
