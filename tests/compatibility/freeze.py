# SPDX-License-Identifier: Apache-2.0
"""Save the files that this version writes, as compatibility fixtures that all later versions must read.

Run this script once for each version, except for release candidates:

    scripts/with-postgresql .venv/bin/python -m tests.compatibility.freeze

The files are created by real commands. No private key is saved, because the tests derive each key from a
public label.
"""

import io
import json
import os
import re
import shutil
import subprocess
import sys
import tempfile
from contextlib import chdir, redirect_stdout
from pathlib import Path
from typing import Final
from unittest.mock import patch

from quorumseal.cli.main import main as run_command
from quorumseal.version import VERSION
from tests.compatibility.frozen import write_agent_keys, write_test_key
from tests.harness.postgresql import empty_database
from tests.harness.process_org import OPERATOR, THREE, ProcessOrg, open_process_org

_PROJECT: Final = Path(__file__).parents[2]
_SAVED_FILES: Final = {
    "consumer": ("consumer", "*"),
    "coordinator": (f"{OPERATOR}/quorumseal-coordinator", "*.toml coordinator.db high-water-mark"),
    "home": ("carol/.quorumseal", "agent.toml agent-trust.json replica.sqlite* cosigned"),
}


def main() -> None:
    if "rc" in VERSION:
        print(f"Saved no fixtures, because {VERSION} is a release candidate.")
        return

    target = _PROJECT / "tests/compatibility" / VERSION
    if target.exists():
        sys.exit(f"The fixtures for {VERSION} already exist, and existing fixtures must not change.")
    freeze(target, os.environ["QUORUMSEAL_TEST_POSTGRESQL"])
    print(f"Saved the fixtures in {target}")


def freeze(target: Path, server: str | None) -> None:
    """Create the directory ``target`` with the fixtures. Without a PostgreSQL server, it has no dump."""
    with tempfile.TemporaryDirectory() as computers, tempfile.TemporaryDirectory() as scratch:
        frozen = Path(scratch)
        with open_process_org(Path(computers)) as team:
            _create_organization(team)
            _release(team)
            (frozen / "record.json").write_text(json.dumps(team.record("1.1", "carol"), indent=1) + "\n")
            team.run("carol", f"fetch --log {frozen / 'log.transfer'}")
            team.stop()
            for name, (source, patterns) in _SAVED_FILES.items():
                (frozen / name).mkdir()
                for file in (
                    path for part in patterns.split() for path in team.directory.glob(f"{source}/{part}")
                ):
                    shutil.copyfile(file, frozen / name / file.name)
            if server:
                (frozen / "postgresql.sql").write_text(_dump(team, server))
        calls = ["build", "--exclude-source-info", "-o", str(frozen / "calls.binpb")]
        subprocess.run([Path(sys.executable).with_name("buf"), *calls], cwd=_PROJECT, check=True)
        shutil.copytree(frozen, target, copy_function=shutil.copyfile)


def _create_organization(team: ProcessOrg) -> None:
    signers = " ".join(f"--signer {name}={role}" for name, role in THREE.items())
    line = f"coordinator init acme --product widget {signers} --address {team.address} --json"
    with (
        chdir(team.computer(OPERATOR)),
        patch(
            "coordinator.commands.new_data_dir.create_key_file", lambda to, _: write_test_key(Path(to), "log")
        ),
        redirect_stdout(io.StringIO()) as answer,
    ):
        run_command(line.split())
    team.serve()
    invitations = json.loads(answer.getvalue())["invitations"]
    for name in invitations:
        write_agent_keys(team.computer(name) / ".quorumseal", name)
    team.join_initial_signers(invitations, "--key .quorumseal/signing.key")
    team.copy_trust("consumer", by="alice")


def _release(team: ProcessOrg) -> None:
    """Create three releases: 1.0 is valid, 1.1 is revoked, and 1.2 is waiting for carol's approval."""
    for version in ("1.0", "1.1"):
        team.release(version)
        team.publish(f"widget@{version}")
    team.run("alice", "revoke widget@1.1 --reason 'It loses data.' --yes")
    for name in ("bob", "carol"):
        if team.state("1.1") != "revoked":
            team.run(name, "revoke widget@1.1 --reason 'It loses data.' --yes")
    team.release("1.2", approvers="bob")
    team.publish("--status")


def _dump(team: ProcessOrg, server: str) -> str:
    with empty_database(server) as url:
        team.run(OPERATOR, "coordinator backup move.backup")
        team.run(OPERATOR, f"coordinator restore move.backup --database {url}")
        dump = subprocess.check_output(["pg_dump", "--inserts", "--no-owner", url], text=True)
    # Remove comments, psql meta-commands, and SET statements, which some server versions do not accept.
    return re.sub(r"(?m)^(--.*|\\.*|SET .*|)\n", "", dump)


if __name__ == "__main__":
    main()
