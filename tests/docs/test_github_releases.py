# SPDX-License-Identifier: Apache-2.0
"""Runs the guide for GitHub Releases with a real publisher, ``gh``, and GoReleaser."""

import shutil
import subprocess
from pathlib import Path

import pytest

from tests.docs.guide import Guide
from tests.harness.process_org import ProcessOrg
from tests.signer_agent.publisher.fake_github import running_github
from tests.signer_agent.publisher.harness import PASSWORD, PublisherProcess, check

pytestmark = pytest.mark.deep("guides")


def create_go_project(team: ProcessOrg, guide: Guide) -> None:
    """Make Alice's directory a clone of a Go project, whose origin is on the computer ``origin``."""
    files = {
        "go.mod": "module acme.example/widget\n\ngo 1.22\n",
        "main.go": 'package main\n\nfunc main() { println("widget") }\n',
        ".goreleaser.yaml": guide.block("yaml"),
        ".gitignore": "*\n",  # The clone is also her home directory.
    }
    for name, text in files.items():
        (team.computer("alice") / name).write_text(text)
    check(team, "origin", "git init --bare")
    check(team, "alice", f"git init; git remote add origin {team.computer('origin')}")
    check(team, "alice", f"git add --force {' '.join(files)}")
    check(team, "alice", "git -c user.name=Alice -c user.email=alice@acme.example commit -m Start")


def test_goreleasers_files_are_published_after_approval_verified_and_withdrawn(
    team: ProcessOrg, tmp_path: Path
) -> None:
    for program in "go", "goreleaser":
        if not shutil.which(program):
            pytest.skip(f"the guide for GitHub Releases, for lack of {program}")
    guide = Guide("how-to/github-releases.md", team.create_organization())
    team.add_publisher(guide.block("toml"))
    create_go_project(team, guide)
    home = team.computer("publisher")
    with (home / ".quorumseal/agent.toml").open("a") as settings:
        settings.write(f"\n{guide.block('toml', 1)}")

    with running_github(tmp_path) as github:
        team.environment |= github.environment
        team.environment["GOCACHE"] = subprocess.check_output(["go", "env", "GOCACHE"], text=True).strip()
        team.environment["TERM"] = "dumb"  # Otherwise, the tools wait for the terminal to report its colors.
        (home / "token.txt").write_text(PASSWORD)
        guide.run("publisher", "gh auth login")
        publisher = PublisherProcess(team)

        for command in "git tag", "goreleaser", "rm -rf assets", "git rev-parse":
            guide.run("alice", command)
        github.tags = {"v1.0.0": check(team, "origin", "git rev-parse v1.0.0")}
        guide.run("alice", "quorumseal request", add="--yes")
        team.run("bob", "approve widget@1.0.0 --yes")
        assert not github.releases
        team.run("carol", "approve widget@1.0.0 --yes")
        publisher.wait_for("Delivered widget 1.0.0 to widget-github")
        assert guide.block("text") in (home / ".quorumseal/publish/widget-github/output.log").read_text()
        assert set(github.public_files() or ()) == {
            "git-commit.txt",
            "widget@1.0.0.quorumseal.json",
            "widget_1.0.0_checksums.txt",
            "widget_1.0.0_darwin_arm64.tar.gz",
            "widget_1.0.0_linux_amd64.tar.gz",
        }

        shutil.copytree(home / ".config/gh", team.computer("consumer") / ".config/gh")
        guide.run("consumer", "gh release download")
        guide.run("consumer", "quorumseal verify")
        guide.check_all_ran()

        for name in "alice", "bob":
            team.run(name, "revoke widget@1.0.0 --reason Backdoor. --yes")
        publisher.wait_for("The revoked widget 1.0.0 is withdrawn from widget-github")
        assert not github.releases
