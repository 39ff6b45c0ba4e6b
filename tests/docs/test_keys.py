# SPDX-License-Identifier: Apache-2.0
"""Runs the guides about release keys, threshold keys, and key management services."""

import re

import pytest

from tests.docs.guide import Guide
from tests.harness.process_org import OPERATOR, ProcessOrg
from tests.harness.vault import VaultServer
from tests.harness.waiting import eventually

pytestmark = pytest.mark.slow


def test_a_release_key_is_created_and_signs_a_release(team: ProcessOrg) -> None:
    guide = Guide("how-to/release-key.md", team.create_organization(options="--publish-to web"))
    guide.values["/srv/release-key"] = "release-key"
    guide.run("alice", "quorumseal policy show")
    team.copy_to("keeper", team.computer("alice") / "trust.json")
    printed = guide.run("keeper", "quorumseal release-key create")
    settings, policy = re.findall(r"(?ms)^ *\[+release_key\].*?\n\n", printed)
    with (team.computer(OPERATOR) / "quorumseal-coordinator/coordinator.toml").open("a") as file:
        file.write("\n" + settings.replace("/home/keeper", str(team.computer("keeper"))))
    editor = team.computer("alice") / "editor"
    editor.write_text(f"#!/bin/sh\ncat >>\"$1\" <<'END'\n{policy}END\n")
    editor.chmod(0o700)
    team.environment["EDITOR"] = str(editor)
    guide.run("alice", "quorumseal policy edit", add="--yes")
    team.sign_proposal("bob")
    team.release("1.0")
    eventually((team.computer(OPERATOR) / "web/widget@1.0.signatures").exists)
    guide.run("alice", "quorumseal fetch")
    assert (team.computer("alice") / "widget@1.0.signatures/SHA256SUMS.asc").exists()
    guide.check_all_ran("quorumseal policy sign")  # sign_proposal ran it with the verification code.


def test_a_threshold_key_is_created_and_reshared(team: ProcessOrg) -> None:
    guide = Guide("how-to/threshold-key.md", team.create_organization())
    for name in ("alice", "bob", "carol"):
        team.spawn(name, "agent run")
    guide.run("alice", "quorumseal release-key create", add="--yes")
    assert "that they generated the key together" in team.sign_proposal("bob").text
    # Bob's agent receives its share in the background, and he cannot agree to a reshare without the share.
    eventually((team.computer("bob") / ".quorumseal/key-shares.json").exists, "Bob's key share")
    team.release("1.0")
    eventually(lambda: team.run("alice", "fetch widget@1.0 --json").json["beside"], pause=0.5)
    guide.run("alice", "quorumseal fetch")
    guide.run("alice", "quorumseal release-key reshare --holders", add="--yes")
    team.sign_proposal("bob")
    guide.run("bob", "quorumseal release-key reshare", add="--yes")
    guide.check_all_ran("quorumseal policy sign")  # sign_proposal ran it with the verification code.


def test_a_release_key_is_created_in_vault(team: ProcessOrg, vault: VaultServer) -> None:
    team.environment |= vault.environment
    guide = Guide("how-to/kms.md", team.create_organization())
    guide.values["hv:release/"] = "hv:guide-release/"
    (team.computer("consumer") / "release-1.pem").write_text(vault.make_key("guide-release"))
    guide.run("consumer", "quorumseal release-key create")
    # tests/keys/test_service_story.py runs these commands for a machine signer.
    guide.check_all_ran("quorumseal join", "quorumseal doctor", "quorumseal key rotate")
