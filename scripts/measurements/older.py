# SPDX-License-Identifier: Apache-2.0
"""The agents of an earlier commit found an organisation and release, with this tree's coordinator."""

import io
import subprocess
import sys
import tarfile
import tempfile
from argparse import ArgumentParser
from pathlib import Path
from typing import Any, Final

from tests.stage.team import OPERATOR, Team

_PROJECT: Final = Path(__file__).parents[2]
_AGENT: Final = ("quorumseal", "signer_agent", "quorumseal_addons")


class _MixedTeam(Team):
    """The operator and carol run this tree; all others, the older one."""

    def spawn(self, machine: str, line: str, **options: Any) -> subprocess.Popen[str]:
        is_older = machine not in (OPERATOR, "carol")
        self.environment = {"PYTHONPATH": str(self.folder.with_name("older"))} if is_older else {}
        return super().spawn(machine, line, **options)


def main() -> None:
    parser = ArgumentParser(description=__doc__)
    parser.add_argument("commit", nargs="?", default="57cf5fdc", help="default: the last before 1.0.0rc1")
    commit = parser.parse_args().commit
    packed = subprocess.check_output(["git", "archive", commit, *_AGENT], cwd=_PROJECT)
    with tempfile.TemporaryDirectory() as scratch, tarfile.open(fileobj=io.BytesIO(packed)) as archive:
        older, folder = Path(scratch, "older"), Path(scratch, "team")
        for member in (each for each in archive if each.isfile()):
            (older / member.name).parent.mkdir(parents=True, exist_ok=True)
            (older / member.name).write_bytes((archive.extractfile(member) or io.BytesIO()).read())
        with (older / "quorumseal/__main__.py").open("r+") as start:  # shows which tree has run
            text = start.read()
            start.seek(0)
            start.write(f"open('ran-older', 'w').close()\n{text}")
        folder.mkdir()
        team = _MixedTeam(folder)
        try:
            _play(team)
        finally:
            team.close()
        if {each.parent.name for each in folder.glob("*/ran-older")} != {"alice", "bob", "consumer"}:
            sys.exit("The older tree did not run where it should.")
    print(f"Agents of {commit} join, ask, approve, witness, revoke and verify beside this tree's.")


def _play(team: Team) -> None:
    team.found().release("1.0", approvers="carol bob")
    team.publish("widget@1.0")
    _expect(team, 0)
    team.run("bob", "revoke widget@1.0 --why mistake --yes")
    for name in ("carol", "alice"):
        if team.state("1.0") != "revoked":
            team.run(name, "approve widget@1.0 --yes")
    team.publish("--status")
    _expect(team, 4)


def _expect(team: Team, exit_code: int) -> None:
    if (answer := team.verify("1.0")).exit != exit_code:
        sys.exit(f"verify ended with {answer.exit}, not {exit_code}: {answer.text}")


if __name__ == "__main__":
    main()
