# SPDX-License-Identifier: Apache-2.0
"""Runs the guides about release keys and key management services."""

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


def test_a_release_key_is_created_in_vault(team: ProcessOrg, vault: VaultServer) -> None:
    team.environment |= vault.environment
    guide = Guide("how-to/kms.md", team.create_organization())
    guide.values["hv:release/"] = "hv:guide-release/"
    (team.computer("consumer") / "release-1.pem").write_text(vault.make_key("guide-release"))
    guide.run("consumer", "quorumseal release-key create")
    # tests/keys/test_service_story.py runs these commands for a machine signer.
    guide.check_all_ran("quorumseal join", "quorumseal doctor", "quorumseal key rotate")


def test_doctor_names_every_retired_key_file_but_no_waiting_or_spare_key(team: ProcessOrg) -> None:
    def retired_files() -> set[str]:
        return set(re.findall(r"\brm (\S+)", team.run("carol", "doctor").text))

    team.create_organization()
    current = str(team.computer("carol") / ".quorumseal/signing.key")
    retired = set[str]()
    for _ in range(2):
        enrolled = team.run("carol", "key rotate --no-passphrase --yes --json").json
        assert retired_files() == retired
        team.run("alice", f"policy edit --renew --key {enrolled['reply']} --yes")
        team.sign_proposal("bob")
        retired.add(current)
        current = enrolled["source"]

    team.run("carol", "key rotate --spare --no-passphrase --yes")
    assert retired_files() == retired
    # Three signing keys, three agent keys, and the log key each have a date.
    assert len(re.findall(r"since \d+ \w+ \d{4}", team.run("carol", "policy show --keys").text)) == 7
