# SPDX-License-Identifier: Apache-2.0
"""Real processes create, use, and reshare a threshold key, and OpenSSH verifies the signatures."""

import shutil
import subprocess
from pathlib import Path

import pytest

from tests.harness.process_org import ProcessOrg, open_process_org
from tests.harness.waiting import eventually


def fetch_signed(team: ProcessOrg, version: str) -> bytes:
    """Return the key that signed."""
    directory = team.computer("consumer") / f"widget@{version}.signatures"

    def fetch_signatures() -> bool:
        team.run("alice", f"fetch widget@{version} --to {directory.parent}", exit_code=None)
        return directory.exists()

    eventually(fetch_signatures, pause=0.5)
    team.run("alice", f"fetch widget@{version} --public-key --to {directory.parent}/keys")
    line = "ssh-keygen -Y verify -f ../keys/acme.ssh -I acme -n file -s SHA256SUMS.ssh.sig"
    subprocess.run(line.split(), input=(directory / "SHA256SUMS").read_bytes(), cwd=directory, check=True)
    return (directory.parent / "keys/acme.pem").read_bytes()


@pytest.mark.slow
@pytest.mark.skipif(not shutil.which("ssh-keygen"), reason="for lack of ssh-keygen")
def test_a_threshold_key_signs_releases_before_and_after_resharing(tmp_path: Path) -> None:
    with open_process_org(tmp_path) as team:
        team.create_organization()
        agents = {name: team.spawn(name, "agent run") for name in ("alice", "bob", "carol")}
        team.run("alice", "release-key create --product widget --holders alice,bob --threshold 2 --yes")
        assert "that they generated the key together" in team.sign_proposal("bob").text
        team.release("1.0")
        key = fetch_signed(team, "1.0")

        team.run("alice", "release-key reshare --holders bob,carol --yes")
        team.sign_proposal("bob")
        assert (
            team.run("carol", "release-key reshare --yes", exit_code=3).code_and_cause
            == "shares.unusable missing"
        )
        assert team.run("alice", "release-key reshare", exit_code=2).code == "usage.no_terminal"
        for name in ("alice", "bob"):
            assert "New holders: carol (agent " in team.run(name, "release-key reshare --yes").text
        eventually(lambda: not (team.computer("alice") / ".quorumseal" / "key-shares.json").exists())
        agents["alice"].terminate()
        team.finish(agents["alice"])
        team.release("2.0")
        assert fetch_signed(team, "2.0") == key
