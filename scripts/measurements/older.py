# SPDX-License-Identifier: Apache-2.0
"""Check that agents from an earlier commit can join and release with this tree's coordinator."""

import re
import subprocess
import tempfile
from argparse import ArgumentParser
from pathlib import Path
from typing import Any, Final

from scripts.expectations import expect
from tests.harness.process_org import OPERATOR, ProcessOrg

_PROJECT: Final = Path(__file__).parents[2]


class _MixedTeam(ProcessOrg):
    """An organization in which the operator and carol run this tree, and the others run the older tree."""

    def spawn(self, machine: str, line: str, **options: Any) -> subprocess.Popen[str]:
        older, is_older = self.directory.with_name("older"), machine not in (OPERATOR, "carol")
        self.environment = {"PYTHONPATH": str(older)} if is_older else {}
        return super().spawn(machine, adapt_command(line, older) if is_older else line, **options)


def has_old_names(tree: Path) -> bool:
    """Return whether a source tree predates the renaming of commands, options, and settings before 1.0.0."""
    return not (tree / "quorumseal/errors.py").exists()


def adapt_command(line: str, tree: Path) -> str:
    """Translate one of the scenarios' command lines into the names that ``tree`` accepts."""
    return re.sub("^request ", "start ", line).replace("--reason", "--why") if has_old_names(tree) else line


def unpack_commit(commit: str, directory: Path) -> Path:
    directory.mkdir()
    archive = subprocess.check_output(["git", "archive", commit], cwd=_PROJECT)
    subprocess.run(["tar", "-x"], input=archive, cwd=directory, check=True)
    return directory


def main() -> None:
    parser = ArgumentParser(prog="scripts/measure older", description=__doc__)
    parser.add_argument("commit", help="the earlier commit, such as the tag of the previous release")
    commit = parser.parse_args().commit
    with tempfile.TemporaryDirectory() as scratch:
        start = unpack_commit(commit, Path(scratch, "older")) / "quorumseal/__main__.py"
        # The marker file shows which computers ran the older tree.
        start.write_text(f"open('ran-older', 'w').close()\n{start.read_text()}")
        directory = Path(scratch, "team")
        directory.mkdir()
        team = _MixedTeam(directory)
        try:
            _run_scenario(team)
        finally:
            team.close()
        ran_older = {path.parent.name for path in directory.glob("*/ran-older")}
        expect("the older tree ran where it should", ran_older == {"alice", "bob", "consumer"})
    print(f"Agents from {commit} can join, request, approve, witness, revoke, and verify with this tree.")


def _run_scenario(team: ProcessOrg) -> None:
    team.create_organization().release("1.0", approvers="carol bob")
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
